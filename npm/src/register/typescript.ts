// Which files are TypeScript, and which loader compiles them. Bundles contain this file, so it loads no compiler.
import { existsSync, statSync } from "node:fs";
import Module from "node:module";
import { join } from "node:path";

export function isTypeScript(file: string): boolean {
  return /\.[cm]?ts$/.test(file);
}

/** Reports whether a file belongs to a package. Those are made for Node.js. */
export function isInPackage(file: string): boolean {
  return /[\\/]node_modules[\\/]/.test(file);
}

export function isOwnTypeScript(file: string): boolean {
  return isTypeScript(file) && !isInPackage(file);
}

/** Returns the TypeScript file that tsc takes for a path in parent. It comes first: a .js file beside it is left from an earlier build. */
export function sourceFor(path: string, parent: string): string | undefined {
  if (!isOwnTypeScript(parent) || isInPackage(path)) return undefined;
  if (/\.[cm]?js$/.test(path)) return [path.replace(/js$/, "ts")].find(isFile);
  if (isFile(path)) return undefined;
  const candidates = [`${path}.ts`, `${path}.js`, `${path}.json`, join(path, "package.json"), join(path, "index.ts")];
  return [candidates.find(isFile) ?? ""].find(isTypeScript);
}

/** Returns the file for a path that names none, as `kith run` does: x.js and x can name x.ts, and a directory its index.ts. */
export function completePath(path: string): string | undefined {
  if (isFile(path)) return undefined;
  const others = [path.replace(/\.([cm]?)js$/, ".$1ts"), `${path}.js`, `${path}.json`, `${path}.ts`];
  return [...others, ...["package.json", "index.js", "index.ts"].map((index) => join(path, index))].find(isFile);
}

export function isFile(path: string): boolean {
  return existsSync(path) && statSync(path).isFile();
}

/** Reports whether the project has its own loader that compiles TypeScript for require, such as tsx or ts-node. */
export function hasRequireLoader(): boolean {
  const { _extensions = {} } = Module as { _extensions?: object };
  return Object.getOwnPropertyDescriptor(_extensions, ".ts")?.value !== undefined; // nyc, which compiles nothing, defines a getter
}

/**
 * Returns the project's own loader that compiles TypeScript for import, with the value of its flag. Node.js does not list the
 * hooks of import, so this knows only the loaders that it has names for.
 */
export function importLoader(): { name: "tsx" | "ts-node"; specifier: string } | undefined {
  const options = (process.env.NODE_OPTIONS ?? "").match(/(?:[^\s"]|"[^"]*")+/g) ?? [];
  const flags = [...options.map((option) => option.replaceAll('"', "")), ...process.execArgv].join("\n");
  for (const [, specifier = ""] of flags.matchAll(/^--(?:import|loader|experimental-loader)[=\n](.*)/gm)) {
    const name = /(?:^|node_modules[\\/])(tsx|ts-node)(?![\\/](?:cjs|register))(?:$|[\\/])/.exec(specifier)?.[1];
    if (name === "tsx" || name === "ts-node") return { name, specifier };
  }
  return undefined;
}

/** A loader of the project that compiles TypeScript for require. */
export type RequireLoader = "ts-node" | "other" | undefined;

/** Names the loader for require. The command ts-node and test runners install it without a flag of Node.js. */
export function requireLoader(): RequireLoader {
  if (Symbol.for("ts-node.register.instance") in process) return "ts-node";
  return hasRequireLoader() ? "other" : undefined;
}

/** The environment data that tells threads that the program has loaded kith-p2p/register. */
export const registeredKey = "kith-p2p register";
