// Finds the nodes that run on this machine, in the same places as the command kith.
import { lstat, readdir, realpath } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { KithError } from "./errors.js";
import { get } from "./local.js";

/** What a node says of itself. */
export interface Status {
  id: string;
  name: string;
  generation: number;
  /** It is open if the node has no cluster. */
  network: "cluster" | "open";
  pid: number;
  listening: string;
  /** The path of its socket. */
  admin: string;
  /** How long it waits for calls when it stops, in milliseconds. It is missing if that is the default. */
  drain_timeout?: number;
  started: string;
  /** The reasons why callers should not use it, such as its stop. */
  not_ready?: string[];
  /** The whole name in its certificate. It is missing if that has none. */
  certificate_name?: string;
  spiffe_id?: string;
  /** The CAs that it accepts. */
  trusts?: { key_sha256: string }[];
  /** The file names of the default sockets that other nodes had when it opened its own. */
  started_beside?: string[];
}

/** Unlike os.userInfo, this needs no entry in /etc/passwd, which containers often lack. It is undefined on Windows. */
const uid = process.getuid?.();

/** How long a node may take to answer, in milliseconds. */
const statusTimeout = 1000;

/** The node that systemd runs. */
const serviceSocket = "/run/kith/node.sock";

/** Returns the path of a node's socket, by the path itself, a name, or an id or the beginning of it. Without it, only one node may run. */
export async function locate(which = process.env.KITH_NODE ?? ""): Promise<string> {
  if (/[\\/]|\.(sock|token)$/.test(which)) return which;
  const problems: string[] = [];
  const all = await running(problems);
  const named = all.filter((s) => s.name === which);
  const hits = named.length > 0 ? named : all.filter((s) => s.id.startsWith(which));
  if (hits.length === 1) return (hits[0] as Status).admin;
  const nodes = (hits.length > 0 ? hits : all).map((s) => `${s.name}  ${s.admin}`);
  const failure = (text: string) => new KithError("ENONODE", [text, ...nodes, ...problems].join("\n  "));
  if (all.length === 0) throw failure(`no running node: nothing answers in ${directories().join(" or ")}`);
  if (hits.length === 0) throw failure(`no running node ${JSON.stringify(which)}; these nodes are running:`);
  throw failure("several nodes are running; pass the name or the path of one:");
}

/** Returns the nodes that answer, and adds to problems why others may be missing. */
export async function running(problems: string[]): Promise<Status[]> {
  const note = (e: NodeJS.ErrnoException): [] => {
    const { code } = (e.cause ?? e) as NodeJS.ErrnoException;
    if (code !== "ENOENT" && code !== "ECONNREFUSED") problems.push(e.message); // these mean that no node is there
    return [];
  };
  const answering = async (paths: string[]) => (await Promise.all(paths.map((path) => statusAt(path).catch(note)))).flat();
  const searched = [...directories(), ...(await linkedDirectories().catch(note))];
  const lists = await Promise.all(searched.map((directory) => socketsIn(directory).catch(note)));
  const found = await answering(lists.flat());
  return found.length > 0 || isSeparate() ? found : answering([serviceSocket]);
}

/** Asks the node at a path. */
export async function statusAt(path: string): Promise<Status> {
  return { ...(await get<Status>(path, "/v1/status", statusTimeout)), admin: path };
}

/** Rejects a directory in which another user could have put a socket, as the command does. */
async function filesIn(directory: string, names: RegExp): Promise<string[]> {
  const { uid: owner, mode } = await lstat(directory);
  if (uid !== undefined && owner !== uid) throw new Error(`${directory} belongs to another user`);
  if (uid !== undefined && (mode & 0o077) !== 0) throw new Error(`other users can access ${directory}; run chmod 700 on it`);
  const files = await readdir(directory);
  return files.filter((f) => names.test(f)).map((f) => join(directory, f));
}

function socketsIn(directory: string): Promise<string[]> {
  return filesIn(directory, /^[^.].*\.(sock|token)$/);
}

/** Returns the directories of nodes with another TMPDIR, which leave links in a fixed one on macOS. */
async function linkedDirectories(): Promise<string[]> {
  if (process.platform !== "darwin" || isSeparate()) return [];
  const shared = `/tmp/kith-${uid}`;
  const known = await realPaths(directories());
  const linked = await realPaths([shared, ...(await filesIn(shared, /\.link$/))]);
  return [...new Set(linked)].filter((directory) => !known.includes(directory));
}

/** Omits the paths that do not exist. */
async function realPaths(paths: string[]): Promise<string[]> {
  return (await Promise.all(paths.map((path) => realpath(path).catch((): [] => [])))).flat();
}

function directories(): string[] {
  const runtime = process.env.XDG_RUNTIME_DIR;
  if (process.platform === "win32") return [join(process.env.LocalAppData ?? tmpdir(), "kith")];
  const temp = join(process.env.TMPDIR || "/tmp", `kith-${uid}`);
  const own = runtime ? join(runtime, "kith") : temp;
  return isSeparate() ? [own] : [...new Set([own, join(loginDirectory(), "kith"), temp])];
}

function loginDirectory(): string {
  return `/run/user/${uid}`;
}

/** Reports whether XDG_RUNTIME_DIR keeps the nodes apart on purpose, for example those of a test. */
function isSeparate(): boolean {
  const runtime = process.env.XDG_RUNTIME_DIR;
  return process.platform === "win32" || (!!runtime && resolve(runtime) !== loginDirectory());
}
