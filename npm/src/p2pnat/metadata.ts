import { invalid, KithError } from "../errors.js";
import type { Member } from "../members.js";
import type { Node } from "../node.js";
import { report } from "../serve.js";
import { natError } from "./errors.js";

/** The node's limits, in bytes and keys. set returns before the node answers, so it must check them itself. */
const maxKey = 64;
const maxValue = 1 << 10;
const maxTotal = 8 << 10;
const maxKeys = 256;

/** Reads metadata without waiting. The list of members lags behind set, so the keys that this thread has set are cached. */
export class Metadata {
  readonly #node: Node;
  readonly #own = new Map<string, { value: Buffer | undefined }>();

  constructor(node: Node) {
    this.#node = node;
    void this.#follow();
  }

  set(key: string, value: Buffer | undefined): void {
    if (value !== undefined) this.#checkLimits(key, value);
    const entry = { value };
    this.#own.set(key, entry);
    this.#node.set(key, value).catch((e) => {
      if (this.#own.get(key) === entry) this.#own.delete(key);
      report(`set ${JSON.stringify(key)}`, natError(e));
    });
  }

  #checkLimits(key: string, value: Buffer): void {
    const check = (what: string, size: number, limit: number) => {
      if (size > limit) throw invalid(`set: ${what} is ${size}, the limit is ${limit}`);
    };
    if (key === "") throw invalid("set: the key is empty");
    check("the length of the key", Buffer.byteLength(key), maxKey);
    check(`the size of the value of ${JSON.stringify(key)}`, value.length, maxValue);
    const all = this.#all().set(key, value);
    const total = [...all].reduce((sum, [name, bytes]) => sum + Buffer.byteLength(name) + bytes.length, 0);
    check("the number of keys", all.size, maxKeys);
    check("the size of all metadata", total, maxTotal);
  }

  /** Returns the metadata of this node, with the changes that the list does not have yet. */
  #all(): Map<string, Buffer> {
    const all = new Map(Object.entries(this.#node.members().find((m) => m.self)?.meta ?? {}));
    for (const [key, { value }] of this.#own) {
      if (value === undefined) all.delete(key);
      else all.set(key, value);
    }
    return all;
  }

  get(key: string, peer: string): Buffer | undefined {
    const isPeer = (m: Member) => (peer === "self" ? m.self : m.name === peer || m.id === peer || m.id.startsWith(`${peer}/`));
    const found = this.#node.members().filter(isPeer);
    const member = found.find((m) => m.state === "alive" || m.state === "suspect") ?? found[0];
    if (member === undefined) throw new KithError("ENOMEMBER", `get: ${JSON.stringify(peer)} is not a member`, { notRun: true });
    const entry = member.self ? this.#own.get(key) : undefined;
    return entry === undefined ? listed(member, key) : entry.value;
  }

  /** A list that contradicts the cache is outdated, or another thread or program has set the key. Only the node knows which. */
  async #follow(): Promise<void> {
    for await (const members of this.#node.watch()) {
      const self = members.find((m) => m.self);
      for (const [key, entry] of [...this.#own]) {
        if (self === undefined || same(entry.value, listed(self, key))) continue;
        entry.value = await this.#node.get(key).catch(() => entry.value); // the next list repeats it
      }
    }
  }
}

function listed({ meta }: Member, key: string): Buffer | undefined {
  return Object.hasOwn(meta, key) ? meta[key] : undefined;
}

function same(a: Buffer | undefined, b: Buffer | undefined): boolean {
  return a && b ? a.equals(b) : a === b;
}
