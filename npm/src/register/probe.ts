// Finds out whether a thread can import a file as it is, with the types removed by Node.js or by a loader that we do not know.
import { readFileSync } from "node:fs";
import Module, { type ResolveHookSync } from "node:module";
import { extname } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { compile, needsTsconfig } from "./compile.js";
import { corrected, ownFileFor } from "./resolve.js";
import { isInPackage, isTypeScript } from "./typescript.js";

const mark = "kith-p2p-probe";

/** Reports whether a file and its static imports can be loaded and linked. It runs none of them. */
export async function canImport(path: string): Promise<boolean> {
  // Modules run in order, and only after all have been linked.
  const imports = [moduleOf(`throw "${mark}"`), marked(pathToFileURL(path).href)];
  const hooks = Module.registerHooks({ resolve });
  const outcome = await import(moduleOf(imports.map((url) => `import ${JSON.stringify(url)};`).join(""))).catch((e) => e);
  hooks.deregister();
  return outcome === mark;
}

function moduleOf(source: string): string {
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

/** Node.js remembers the failure of a URL, so the probe has its own URLs. They end like the files, because loaders test that. */
function marked(url: string): string {
  const copy = new URL(url);
  copy.searchParams.set(mark, extname(copy.pathname));
  return copy.href;
}

const resolve: ResolveHookSync = (name, context, next) => {
  const resolved = next(name, context);
  if (!context.parentURL?.includes(mark) || !resolved.url.startsWith("file:")) return resolved;
  const file = fileURLToPath(resolved.url);
  const parent = context.parentURL.startsWith("file:") ? fileURLToPath(context.parentURL) : "";
  if ((ownFileFor(name, parent) ?? corrected(name, parent, file)) !== file) throw new Error(`${file} has a source in TypeScript`);
  if (isInPackage(file)) return resolved;
  if (isTypeScript(file) && needsTsconfig(file, readFileSync(file, "utf8"))) throw new SyntaxError(`${file} depends on tsconfig.json`);
  // With "type": "commonjs", Node.js would reject import and export only when the file runs.
  if (resolved.format === "commonjs-typescript" && compile(file, readFileSync(file, "utf8"))?.format === "module") {
    throw new SyntaxError(`${file} is not CommonJS`);
  }
  return { ...resolved, url: marked(resolved.url) };
};
