// Recognizes the next process of a node that has stopped. docs/internals/CLIENTS.md gives the reason for each check.
import { lstat, stat } from "node:fs/promises";
import { basename, parse } from "node:path";
import { unreachable } from "./local.js";
import { running, type Status, statusAt } from "./locate.js";

/** The socket or token file of a node. */
export interface NodeFile {
  readonly path: string;
  readonly owner: string;
  /** Differs for each start of the node. */
  readonly version: string;
}

/** A node as a program has found it. */
export interface Found {
  readonly file: NodeFile;
  status: Status;
}

/** Describes the file at a path, and the one to which it leads if it is a symbolic link. */
export async function fileAt(path: string): Promise<NodeFile> {
  const [link, file] = await Promise.all([lstat(path), stat(path)]).catch((e) => Promise.reject(unreachable(path, e)));
  return { path, owner: `${link.uid} ${file.uid}`, version: `${file.ino} ${file.mtimeMs}` };
}

/** Reports whether no other file has taken its place. */
export async function isUnchanged({ path, owner, version }: NodeFile): Promise<boolean> {
  const now = await fileAt(path).catch(() => undefined);
  return now?.owner === owner && now.version === version;
}

/** Looks once for the successor of a node. If another node has its path, it calls rejected with the reason. */
export async function findSuccessor(old: Found, rejected: (why: string) => void): Promise<Found | undefined> {
  const { path } = old.file;
  const atPath = await check(old, path);
  if (typeof atPath === "object") return atPath;
  if (atPath !== undefined) rejected(`${path} ${atPath}`);
  if (!old.status.id.startsWith(parse(path).name)) return undefined; // the user has chosen the path, so it stays
  const others = (await running([])).filter((s) => s.admin !== path && isSameNode(s, old.status) && !isReplica(s, old));
  for (const { admin } of others.sort((a, b) => Date.parse(a.started) - Date.parse(b.started))) {
    const other = await check(old, admin);
    if (typeof other === "object") return other;
  }
  return undefined;
}

/** Resolves to the successor at a path, to why the node there is none, or to undefined if no new one answers. */
async function check(old: Found, path: string): Promise<Found | string | undefined> {
  const file = await fileAt(path).catch(() => undefined);
  if (file === undefined) return undefined;
  if (file.owner !== old.file.owner) return "belongs to another user";
  if (file.version === old.file.version) return undefined;
  const status = await statusAt(path).catch(() => undefined);
  if (status === undefined) return undefined;
  return isSameNode(status, old.status) ? { file, status } : "belongs to another node";
}

function isSameNode(next: Status, old: Status): boolean {
  if (next.network !== old.network) return false;
  if (old.network === "open") return next.id === old.id;
  if (!nameOf(old) || nameOf(next) !== nameOf(old)) return false;
  return (next.trusts ?? []).some((ca) => old.trusts?.some((other) => other.key_sha256 === ca.key_sha256));
}

function nameOf(status: Status): string | undefined {
  return status.certificate_name ?? status.spiffe_id;
}

/** Reports whether two nodes have run side by side. */
function isReplica(next: Status, { file, status }: Found): boolean {
  return !!(next.started_beside?.includes(basename(file.path)) || status.started_beside?.includes(basename(next.admin)));
}
