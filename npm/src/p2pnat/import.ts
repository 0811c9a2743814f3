// Loads the file of a handler into a thread of openPid. A thread inherits the flags of Node.js, but not the loaders that a
// test runner or the program has installed.
import { fileURLToPath, pathToFileURL } from "node:url";
import { getEnvironmentData } from "node:worker_threads";
import { resolveFrom } from "../installation.js";
import { canImport } from "../register/probe.js";
import { hasRequireLoader, importLoader, isTypeScript, type RequireLoader, registeredKey } from "../register/typescript.js";

export type Exports = { [name: string]: unknown };

/** Returns the exports of a file. loader is that of the thread that has called openPid. */
export async function importHandler(path: string, loader: RequireLoader): Promise<Exports & { default?: Exports }> {
  const how = installProjectLoader(path, loader);
  const isRegistered = getEnvironmentData(registeredKey);
  if (isRegistered) require("../register.js");
  if (isTypeScript(path)) {
    process.setSourceMapsEnabled(true);
    const required = how === "require" ? requireUnlessModule(path) : undefined;
    if (required !== undefined) return { default: required };
    // Our compiler is the last resort: unlike Node.js, it drops unused imports and ignores the "type" in package.json.
    if (how !== "import" && !isRegistered && !(await canImport(path))) require("../register/loader.js");
  }
  return await import(pathToFileURL(path).href);
}

function requireUnlessModule(path: string): Exports | undefined {
  if (path.endsWith(".mts")) return undefined;
  try {
    return require(path);
  } catch (e) {
    if (Object(e).code === "ERR_REQUIRE_ESM") return undefined; // its package.json has "type": "module"
    throw e;
  }
}

let hasTsx = false;

/** Installs the project's loader of TypeScript in this thread, and returns what it serves. */
function installProjectLoader(path: string, loader: RequireLoader): "import" | "require" | undefined {
  const flagged = importLoader();
  if (flagged?.name === "ts-node") return "import";
  if (flagged?.name === "tsx") {
    if (!hasTsx) registerTsx(flagged.specifier.startsWith("file:") ? fileURLToPath(flagged.specifier) : path);
    hasTsx = true;
    return "import";
  }
  if (loader !== undefined && !hasRequireLoader()) {
    // Checking the types again could take longer than openPid waits.
    const file = resolveFrom(path, loader === "ts-node" ? "ts-node/register/transpile-only" : "tsx/cjs");
    if (file !== undefined) require(file);
  }
  if ("bun" in process.versions) return "import"; // it compiles TypeScript itself
  return hasRequireLoader() ? "require" : undefined;
}

/** Depending on its version, tsx installs its hooks for import only in the main thread. */
function registerTsx(from: string): void {
  const api = resolveFrom(from, "tsx/esm/api");
  if (api !== undefined) require(api).register();
}
