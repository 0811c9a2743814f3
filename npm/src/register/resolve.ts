import { realpathSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { checkAlias } from "./alias.js";
import { completePath, isInPackage, isTypeScript, sourceFor } from "./typescript.js";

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
  const found = sourceFor(path, parent) ?? completePath(path);
  return found !== undefined && (isTypeScript(found) || (isTypeScript(parent) && found.endsWith(".js"))) ? realpathSync(found) : undefined;
}

/** Returns the file to load for a name that Node.js has resolved to found. It throws if tsconfig.json means another one. */
export function corrected(name: string, parent: string, found: string): string {
  const file = (/^[#.]/.test(name) ? sourceFor(found, parent) : undefined) ?? found;
  checkAlias(name, parent, file);
  return file;
}

/** Returns what Node.js resolves a name to. If that fails and the name is an alias, it throws a better error. */
export function explained<T>(name: string, parent: string, find: () => T): T {
  try {
    return find();
  } catch (e) {
    checkAlias(name, parent, undefined);
    throw e;
  }
}
