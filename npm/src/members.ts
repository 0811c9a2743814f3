import type { Mode } from "./client.js";
import { inOwnContext } from "./context.js";
import type { Session } from "./session.js";
import { queueMicrotask } from "./timers.js";

/** A member of the cluster, as this node sees it. */
export interface Member {
  /** Its id with its generation, which is its start time. */
  readonly id: string;
  /** The name in its certificate. */
  readonly name: string;
  /** The SPIFFE ID in its certificate, if it has one. */
  readonly spiffeId?: string;
  readonly state: "alive" | "suspect" | "dead" | "left";
  /** The preferred address, `host:port`; empty if it is unknown. */
  readonly address: string;
  readonly addresses: readonly string[];
  /** True for this node. */
  readonly self: boolean;
  /** True for a light member, which may be offline at any time. */
  readonly light?: boolean;
  readonly version: string;
  readonly ports: readonly { readonly port: number; readonly name: string; readonly mode: Mode }[];
  /** Its metadata. */
  readonly meta: { readonly [key: string]: Buffer };
  /** Time since its last heartbeat as a multiple of the average interval; null if this node does not observe it. */
  readonly phi: number | null;
  /** In milliseconds since 1970; 0 for never. */
  readonly lastSeen: number;
  readonly generation: number;
}

/** The changes of members. `member` and `leave` are sufficient for most programs. */
export type MemberEvent = "member" | "leave" | "joined" | "returned" | "left" | "suspect" | "cleared" | "dead" | "changed";

/** The list of members, which the node sends after each change. */
export class Members {
  all: readonly Member[] = [];
  #reported: readonly Member[] = []; // to emit
  #emit: ((event: MemberEvent, member: Member) => void) | undefined;
  #waiting: (() => void)[] = [];
  #follow: (id: string) => Promise<unknown> | undefined = () => undefined;
  readonly #events: [MemberEvent, Member][] = []; // that are not emitted yet
  #paused = false; // the first of them waits for messages

  /** Resolves when the list has arrived. */
  async watch(session: Session): Promise<void> {
    let updated = false;
    const update = (body: Buffer) => {
      updated = true;
      this.all = (JSON.parse(body.toString()).members as MemberDocument[]).map(memberOf);
      this.#report();
      this.wake();
    };
    const first = await session.open({ do: "members", watch: true }, update).result;
    if (!updated) update(first); // a newer list that has arrived in the same read is handled before this promise resolves
  }

  /** Resolves after the next change. */
  change(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Ends the wait for a change. */
  wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Calls emit for the members that are there, and then for each change. A leave waits for the result of follow. */
  report(emit: (event: MemberEvent, member: Member) => void, follow: (id: string) => Promise<unknown> | undefined): void {
    this.#follow = follow;
    this.#emit = emit;
    this.#report();
  }

  #report(): void {
    if (this.#emit === undefined) return;
    const before = new Map(this.#reported.filter((m) => !m.self).map((m) => [nodeOf(m), m]));
    this.#reported = this.all;
    for (const m of this.all) {
      if (!m.self) this.#events.push(...eventsOf(before.get(nodeOf(m)), m));
      before.delete(nodeOf(m));
    }
    // A short job leaves no row, and neither does a member that has left while this node restarted.
    for (const m of before.values()) this.#events.push(...eventsOf(m, { ...m, state: "left" }));
    this.#release();
  }

  /** Emits the events in order, up to the leave of a member whose one-way messages still wait. */
  #release(): void {
    while (!this.#paused && this.#events.length > 0) {
      const [event, member] = this.#events[0] as [MemberEvent, Member];
      const messages = event === "leave" ? this.#follow(member.id) : undefined;
      if (messages === undefined) this.#emitFirst();
      else void this.#pause(messages);
    }
  }

  async #pause(messages: Promise<unknown>): Promise<void> {
    this.#paused = true;
    await messages;
    this.#paused = false;
    this.#emitFirst();
    this.#release();
  }

  /** In a microtask, an error of a listener neither ends the session nor loses other events. */
  #emitFirst(): void {
    const [event, member] = this.#events.shift() as [MemberEvent, Member];
    queueMicrotask(() => inOwnContext(() => this.#emit?.(event, member), undefined));
  }
}

function isPresent(m: Member | undefined): boolean {
  return m?.state === "alive" || m?.state === "suspect";
}

function nodeOf(m: Member): string {
  return m.id.slice(0, m.id.indexOf("/"));
}

/** Returns what has happened to a member between two lists. */
export function eventsOf(old: Member | undefined, m: Member): [MemberEvent, Member][] {
  if (old === undefined || old.generation === m.generation) return changesOf(old, m).map((event) => [event, m]);
  const replaced: Member = { ...old, state: "left" }; // its next generation has
  return [...changesOf(old, replaced).map((event): [MemberEvent, Member] => [event, replaced]), ...eventsOf(undefined, m)];
}

function changesOf(old: Member | undefined, m: Member): MemberEvent[] {
  const was = old?.state ?? "unknown";
  switch (m.state) {
    case was:
      return old !== undefined && describes(old) !== describes(m) ? ["changed"] : [];
    case "alive":
      return was === "suspect" ? ["cleared"] : ["member", was === "unknown" ? "joined" : "returned"];
    case "suspect":
      return isPresent(old) ? ["suspect"] : ["member", "joined", "suspect"];
    default:
      return isPresent(old) ? ["leave", m.state] : [];
  }
}

function describes(m: Member): string {
  return JSON.stringify([m.addresses, m.version, m.ports, m.meta]);
}

/** A member in the documents of the node. */
interface MemberDocument extends Omit<Member, "meta" | "lastSeen" | "spiffeId"> {
  spiffe_id?: string;
  meta?: { [key: string]: string };
  seen: string | null;
}

function memberOf(doc: MemberDocument): Member {
  const meta = Object.entries(doc.meta ?? {}).map(([key, value]) => [key, Buffer.from(value, "base64")]);
  return {
    id: `${doc.id}/${doc.generation}`,
    name: doc.name,
    ...(doc.spiffe_id && { spiffeId: doc.spiffe_id }),
    state: doc.state,
    address: doc.address,
    addresses: doc.addresses ?? (doc.address ? [doc.address] : []),
    self: doc.self,
    light: doc.light ?? false,
    version: doc.version,
    ports: doc.ports ?? [],
    meta: Object.fromEntries(meta),
    phi: doc.phi,
    lastSeen: doc.seen ? Date.parse(doc.seen) : 0,
    generation: doc.generation,
  };
}
