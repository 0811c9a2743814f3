import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { isInPackage, isTypeScript } from "./compile.js";

/** The modules that scripts of `kith run` and of other implementations of P2PNat load. */
const modules: readonly [RegExp, string][] = [
  [/^(native|.*pi_js_builtin\/js)\/js_p2p(\.js)?$/, "js_p2p.js"],
  [/^(.*pi_js_builtin\/js\/)?p2p_pid(\.js)?$/, "p2p_pid.js"],
];

/** Returns the file of this package that replaces a module, or undefined. */
export function fileFor(name: string): string | undefined {
  const found = modules.find(([pattern]) => pattern.test(name));
  return found && join(__dirname, found[1]);
}

/**
 * Resolves a relative path to or from TypeScript as `kith run` does: "./x.js" and "./x" can name x.ts, and a directory its
 * index.ts. It returns undefined where the rules of Node.js apply.
 */
export function ownFileFor(name: string, parent: string): string | undefined {
  if (!/^\.\.?(\/|$)/.test(name) || isInPackage(parent)) return undefined;
  const path = resolve(dirname(parent), name);
  if (isFile(path)) return undefined;
  const others = [path.replace(/\.([cm]?)js$/, ".$1ts"), `${path}.js`, `${path}.json`, `${path}.ts`];
  const found = [...others, ...["package.json", "index.js", "index.ts"].map((index) => join(path, index))].find(isFile);
  return found !== undefined && (isTypeScript(found) || (isTypeScript(parent) && found.endsWith(".js"))) ? realpathSync(found) : undefined;
}

function isFile(path: string): boolean {
  return existsSync(path) && statSync(path).isFile();
}
