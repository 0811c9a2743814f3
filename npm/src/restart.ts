// An attached program survives a restart of its node. docs/internals/CLIENTS.md has the rules.
import { isStop, KithError } from "./errors.js";
import type { Status } from "./locate.js";
import { openFrames, type Session } from "./session.js";
import { type Found, findSuccessor, isUnchanged } from "./successor.js";
import { clearInterval, clearTimeout, setInterval, setTimeout, sleep } from "./timers.js";

/** For how many milliseconds a program waits for its node, and how often it looks. */
const returnTimeout = 60_000;
const searchInterval = 200;

/** In milliseconds. It is short compared with the lifetime of a CA, which some issuers replace every day. */
const refreshInterval = 60_000;

/** The part of a program that outlasts a connection with its node. */
export interface Survivor {
  /** Gives up what has belonged to the connection. */
  abandon(): void;
  /** Gives a new node the ports, metadata and subscriptions. */
  restore(status: Status): Promise<void>;
}

/** Connects a session with the successor of its node whenever that has stopped. */
export class Restarts {
  readonly #session: Session;
  readonly #program: Survivor;
  readonly #ended = new AbortController();
  #node: Found;
  #searching = false;

  private constructor(session: Session, node: Found, program: Survivor) {
    this.#session = session;
    this.#node = node;
    this.#program = program;
  }

  /** Continues until the session has ended. */
  static follow(session: Session, node: Found, program: Survivor): void {
    const restarts = new Restarts(session, node, program);
    const refresh = setInterval(() => void restarts.#refresh(), refreshInterval).unref();
    session.onLoss = (why) => restarts.#lost(why);
    void session.ended.then(() => {
      clearInterval(refresh);
      restarts.#ended.abort();
    });
  }

  /** Notices a renewal that changes the name or the CAs. A node that has stopped is remembered as it was. */
  async #refresh(): Promise<void> {
    const node = this.#node;
    node.status = await this.#session.do<Status>({ do: "status" }).catch(() => node.status);
  }

  #lost(why: KithError): void {
    this.#program.abandon();
    if (!this.#searching) void this.#search(why);
  }

  async #search(why: KithError): Promise<void> {
    let detail = "";
    const giveUp = () => this.#session.end(new KithError("ECLOSED", `${why.message}, and has not returned within a minute${detail}`));
    const timer = setTimeout(giveUp, returnTimeout);
    const rejected = (reason: string) => {
      detail = `; ${reason}`;
    };
    this.#searching = true;
    try {
      while (!(await this.#attach(rejected))) await sleep(searchInterval, undefined, { signal: this.#ended.signal });
    } catch (cause) {
      // This has no effect if the end of the session is the cause.
      const code = cause instanceof KithError ? cause.code : "EFAILED";
      this.#session.end(new KithError(code, `the node has restarted, but: ${(cause as Error).message}`, { cause }));
    } finally {
      clearTimeout(timer);
    }
  }

  /** Makes one attempt, and reports whether the program continues. It rejects if that is impossible. */
  async #attach(rejected: (why: string) => void): Promise<boolean> {
    const next = await findSuccessor(this.#node, rejected);
    if (next === undefined || !(await this.#connect(next, rejected))) return false;
    this.#node = next;
    try {
      await this.#program.restore(next.status);
    } catch (e) {
      if (!isStop(e)) throw e;
      this.#session.disconnect(e as KithError);
    }
    if (!this.#session.isOpen) return false;
    this.#searching = false;
    this.#session.resume();
    return true;
  }

  async #connect({ file }: Found, rejected: (why: string) => void): Promise<boolean> {
    const frames = await openFrames(file.path, this.#ended.signal).catch((e: Error) => rejected(e.message));
    if (frames === undefined) return false;
    frames.socket.on("error", () => {}); // the session notices a socket that is closed
    if ((await isUnchanged(file)) && this.#session.absence !== undefined && !frames.socket.destroyed) {
      this.#session.connect(file.path, frames);
      return true;
    }
    frames.socket.destroy();
    return false;
  }
}
