// The settings of tsconfig.json that change what a program does. script/internal/load/tsconfig.go has the same rules for `kith run`.
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { resolveFrom } from "../installation.js";
import { isFile } from "./typescript.js";

export interface EmitOptions {
  useDefineForClassFields: boolean;
  experimentalDecorators: boolean;
  emitDecoratorMetadata: boolean;
  verbatimModuleSyntax: boolean;
  alwaysStrict: boolean;
}

type Json = { [name: string]: unknown };

/** Returns the options of the nearest tsconfig.json. Without one, classes are those of standard JavaScript. */
export function emitOptionsOf(file: string): EmitOptions {
  const path = findAbove(dirname(file), "tsconfig.json");
  const all = path === undefined ? {} : compilerOptions(path, []);
  const flag = (name: keyof EmitOptions | "strict", usual: boolean): boolean => {
    const value = all[name] ?? usual;
    if (typeof value !== "boolean") throw new Error(`${path}: ${name} must be true or false, without quotes`);
    return value;
  };
  const target = String(all.target ?? "esnext");
  if (!/^es([356]|20\d\d|next)$/i.test(target)) throw new Error(`${path}: target must be a version such as "ES2022"`);
  const hasFields = !/^es([356]|201\d|202[01])$/i.test(target); // JavaScript has had class fields since ES2022
  return {
    useDefineForClassFields: flag("useDefineForClassFields", hasFields),
    experimentalDecorators: flag("experimentalDecorators", false),
    emitDecoratorMetadata: flag("emitDecoratorMetadata", false),
    verbatimModuleSyntax: flag("verbatimModuleSyntax", false),
    alwaysStrict: flag("alwaysStrict", flag("strict", false)),
  };
}

export interface PathOptions {
  config: string;
  paths: Json;
  pathsDirectory: string;
  baseUrl: string | undefined;
}

/** Returns the settings of the nearest tsconfig.json that tell tsc where modules are. */
export function pathOptionsOf(file: string): PathOptions | undefined {
  const config = findAbove(dirname(file), "tsconfig.json");
  if (config === undefined) return undefined;
  const { paths, pathsDirectory, baseUrl } = compilerOptions(config, []);
  return {
    config,
    paths: Object(paths),
    pathsDirectory: String(pathsDirectory),
    baseUrl: typeof baseUrl === "string" ? baseUrl : undefined,
  };
}

/** Resolves a path of tsconfig.json, where the variable configDir is the directory of the project's file. */
export function absolute(base: string, path: string, configDir: string): string {
  return resolve(
    base,
    path.replace(/^\$\{configDir\}/, () => configDir),
  );
}

function findAbove(directory: string, name: string): string | undefined {
  if (existsSync(join(directory, name))) return join(directory, name);
  return directory === dirname(directory) ? undefined : findAbove(dirname(directory), name);
}

/** Returns the options of a file, together with those that it inherits. heirs are the files that extend it. */
function compilerOptions(path: string, heirs: readonly string[]): Json {
  if (heirs.includes(path)) throw new Error(`${path} extends itself; remove it from "extends" in ${heirs.at(-1)}`);
  const config = readJson(path);
  const inherited = [config.extends ?? []].flat().map((name) => {
    const base = findBase(dirname(path), String(name).replaceAll("\\", "/"));
    if (base !== undefined) return compilerOptions(base, [...heirs, path]);
    throw new Error(`${path} extends "${name}", which is missing; install or copy it, also in production, or remove it from "extends"`);
  });
  // Paths are relative to the file that has them.
  const own: Json = { ...(config.compilerOptions as Json) };
  if (typeof own.baseUrl === "string") own.baseUrl = absolute(dirname(path), own.baseUrl, dirname(heirs[0] ?? path));
  if (own.paths) own.pathsDirectory = dirname(path);
  return Object.assign({}, ...inherited, own); // null cancels an inherited value
}

/** Reads JSON that may have comments and trailing commas, or be empty. */
function readJson(path: string): Json {
  const bytes = readFileSync(path);
  // Both patterns also match strings, so that nothing inside a string is taken for the other part.
  const text = new TextDecoder(bytes[0] === 0xff ? "utf-16le" : "utf-8") // Windows PowerShell writes UTF-16
    .decode(bytes)
    .replace(/("(?:[^"\\]|\\.)*")|\/\/.*|\/\*[\s\S]*?\*\//g, (match, string) => string ?? match.replace(/./g, " "))
    .replace(/("(?:[^"\\]|\\.)*")|,(?=\s*[}\]])/g, (_, string) => string ?? " ");
  try {
    const json = JSON.parse(text.trimEnd() || "{}");
    if ([json, json?.compilerOptions ?? {}].every((value) => value?.constructor === Object)) return json;
  } catch (cause) {
    throw new SyntaxError(`${path}: ${(cause as Error).message}`, { cause });
  }
  throw new Error(`${path}: the file and its compilerOptions must be JSON objects`);
}

/** Returns the file that a name in "extends" refers to: a path, or a package or a file in it. */
function findBase(directory: string, name: string): string | undefined {
  if (name === "." || name === "..") return [join(directory, name, "tsconfig.json")].find(isFile);
  if (isAbsolute(name) || /^\.\.?\//.test(name)) return [name, `${name}.json`].map((file) => resolve(directory, file)).find(isFile);
  const [, packageName, sub = ""] = /^((?:@[^/]+\/)?[^/]+)\/?(.*)/.exec(name) ?? [];
  const link = packageName && findAbove(directory, join("node_modules", packageName));
  if (!link) return undefined;
  const home = realpathSync(link); // with pnpm, the packages that this one extends are beside the target of its link
  const manifest = isFile(join(home, "package.json")) ? readJson(join(home, "package.json")) : {};
  if (manifest.exports) return exportedFile(directory, name);
  const path = join(home, sub || String(manifest.tsconfig ?? ""));
  return [path, `${path}.json`, join(path, "tsconfig.json")].find(isFile);
}

function exportedFile(directory: string, name: string): string | undefined {
  try {
    return resolveFrom(join(directory, "tsconfig.json"), name);
  } catch (e) {
    if (Object(e).code === "ERR_PACKAGE_PATH_NOT_EXPORTED") return undefined;
    throw e;
  }
}
