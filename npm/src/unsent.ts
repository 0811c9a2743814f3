import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import { type ErrorDocument, KithError } from "./errors.js";
import type { Entries } from "./header.js";
import { type Destination, type Limits, Outbox, type Outcome, type Outgoing, type Queued, type Transmit, Window } from "./outbox.js";
import { Posts } from "./posts.js";
import { printError } from "./print.js";
import { clearInterval, performance, setInterval, sleep } from "./timers.js";
import { type StopReport, Unconfirmed } from "./unconfirmed.js";
import { Uploads } from "./uploads.js";

/** How many milliseconds a flush waits without progress, and how often it looks. */
export const stallTimeout = 6000;
const pollInterval = 10;
const postsInterval = 100;

/** A longer pause between two looks means that this program was busy, which says nothing about the receiver. */
const maxPause = 500;

/** The node ends the wait for a peer that receives nothing, so this only has to be enough for 16 MiB at 50 kbit/s. */
const arrivalTimeout = 3_600_000;

/** Counts what is still unsent of the calls between two flushes, so that a program that keeps sending cannot prolong one. */
interface Remaining {
  messages: number;
  /** Failures are no progress. Each can take a round trip, which is two hours for 100,000 at 80 ms. */
  failed: number;
}

/** A message in an outbox. It has methods instead of closures, because 100,000 can wait. */
class QueuedMessage implements Queued {
  data: string | Uint8Array;
  readonly topic: string | undefined;
  readonly entries: Entries | undefined;
  readonly transmit: Transmit;
  readonly limits: Limits | undefined;
  readonly #remaining: Remaining;
  readonly #outcome: Outcome;

  constructor({ data, topic, entries, limits }: Outgoing, transmit: Transmit, remaining: Remaining, outcome: Outcome) {
    this.data = data;
    this.topic = topic;
    this.entries = entries;
    this.transmit = transmit;
    this.limits = limits;
    this.#remaining = remaining;
    this.#outcome = outcome;
  }

  resolve(): void {
    count(this.#remaining, -1);
    this.#outcome.resolve();
  }

  reject(e: unknown): void {
    count(this.#remaining, -1);
    this.#remaining.failed++;
    this.#outcome.reject(e);
  }
}

/** The result of the operation posted. */
interface Posted {
  waiting: number;
  publications?: ErrorDocument;
}

/** What an Unsent needs of its session. */
interface Operations {
  do<T>(operation: object, signal?: AbortSignal): Promise<T>;
}

/** What a program has sent or written, and its node has not passed on yet. */
export class Unsent {
  readonly uploads: Uploads;
  posts = new Posts(); // of the current connection
  readonly sends = new Unconfirmed("sends");
  readonly publications = new Unconfirmed("publications");
  readonly #session: Operations;
  readonly #peers = new Set<string>();
  readonly #window = new Window();
  readonly #outboxes = new Map<unknown, Outbox>(); // by destination, unless they are empty
  #latest: Remaining = { messages: 0, failed: 0 };
  #earlier: Remaining[] = [];
  #postsPassed = 0; // how many posts have certainly left the node's queue
  #refused: KithError | undefined;
  /** Losses before this time belong to other programs of the node, or have been reported. */
  #checked = 0;
  #loss: KithError | undefined; // that was printed when the node ended, and that neither flush nor close has returned

  constructor(session: Operations) {
    this.#session = session;
    this.uploads = new Uploads((connections) => session.do({ do: "written", connections }));
  }

  /** Records a member, or a service `@NAME`, that a flush has to ask whether the data has arrived. */
  addPeer(peer: string): void {
    if (this.#peers.size === 0) this.#checked = performance.now();
    this.#peers.add(peer);
  }

  /** Sends a message after the earlier ones for the same destination. */
  send(destination: Destination, message: Outgoing): Promise<void> {
    return new Promise((resolve, reject) => this.add(destination, message, { resolve, reject }));
  }

  /** Is like send without a promise. It throws if the message is not accepted. */
  add(destination: Destination, message: Outgoing, outcome: Outcome): void {
    message.limits?.signal?.throwIfAborted();
    const isAlone = this.#outboxes.size === 0 && this.posts.continuesLoop();
    if (!isAlone || !destination.postNow(message, outcome)) this.enqueue(destination.outbox, message, destination.transmit, outcome);
  }

  /** Calls transmit after the earlier messages of an outbox, and counts the message until it has settled. */
  enqueue(outbox: unknown, message: Outgoing, transmit: Transmit, outcome: Outcome): void {
    this.#outbox(outbox).add(new QueuedMessage(message, transmit, this.#latest, outcome));
    count(this.#latest, 1);
  }

  #outbox(destination: unknown): Outbox {
    const known = this.#outboxes.get(destination);
    if (known !== undefined) return known;
    const outbox = new Outbox(this.#window, () => this.#outboxes.delete(destination));
    this.#outboxes.set(destination, outbox);
    return outbox;
  }

  /** Reports whether a message for a destination has not settled. */
  isSending(destination: unknown): boolean {
    return this.#outboxes.has(destination);
  }

  /** Calls next when the messages so far for a destination are in the session. */
  afterQueue(destination: unknown, next: () => void): void {
    const outbox = this.#outboxes.get(destination);
    if (outbox === undefined) next();
    else outbox.afterQueue(next);
  }

  /** Fails the messages that wait, because the node is lost or the session has ended. */
  abandon(reason: Error): void {
    for (const outbox of this.#outboxes.values()) outbox.abandon(reason);
    this.uploads.clear();
    this.#peers.clear();
  }

  /** Lets further messages wait for the next node. */
  pause(): void {
    this.posts = new Posts();
    this.#postsPassed = 0;
    this.#window.pause();
  }

  resume(): void {
    this.#window.resume();
  }

  /** Prints what may have been lost with the node. That cannot wait for close, because the program may now end by itself. */
  reportLoss(why: KithError, report: StopReport | undefined): void {
    const losses = [this.sends, this.publications].flatMap((unconfirmed) => unconfirmed.takeLoss(why, report) ?? []);
    for (const loss of losses) printNotSent(loss);
    const [loss] = losses;
    if (loss !== undefined) this.#loss = this.#loss === undefined ? loss : sumOf(this.#loss, loss);
  }

  /** Returns the error of reportLoss once. */
  takeLoss(): KithError | undefined {
    const loss = this.#loss;
    this.#loss = undefined;
    return loss;
  }

  /** Waits at most for a timeout until the posts so far have left the node's queue, and resolves to how many have not. */
  async awaitPosts(timeout: number, signal?: AbortSignal): Promise<number> {
    const { count } = this.posts;
    if (count === this.#postsPassed) return 0;
    const { waiting, publications } = await this.#session.do<Posted>({ do: "posted", timeout }, signal);
    this.#postsPassed = Math.max(this.#postsPassed, count - waiting);
    if (publications !== undefined) this.#refused = new KithError("EUNCONFIRMED", publications.message);
    return waiting;
  }

  /** Returns the error for refused publications once. The node reports them to whichever operation asks first. */
  takeRefusal(): KithError | undefined {
    const refused = this.#refused;
    this.#refused = undefined;
    return refused;
  }

  /** Returns a count of the posts that wait in the node, which stays current until none does. */
  #followPosts(): Remaining {
    const remaining = { messages: this.posts.count - this.#postsPassed, failed: 0 };
    const follow = async () => {
      // If the session has ended, reportLoss has counted them.
      while (remaining.messages > 0) remaining.messages = await this.awaitPosts(postsInterval).catch(() => 0);
    };
    void follow();
    return remaining;
  }

  /** Begins a stop: waits for the sends and writes so far. If it gives up, it prints what remains and resolves to that error. */
  async flush(): Promise<KithError | undefined> {
    this.posts.stopped = true; // a later post could resolve after the node's last read
    const failure = (await this.#awaitSent()) ?? (await this.#awaitArrival()) ?? this.takeRefusal();
    if (failure === undefined) return this.takeLoss();
    printNotSent(failure);
    return failure;
  }

  /** Resolves when the one-way messages so far have arrived. Otherwise it rejects with their number, at the latest after the timeout. */
  async confirm(timeout: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#peers.size === 0 && this.#outboxes.size === 0) return;
    const end = performance.now() + timeout;
    const unsent = this.#begun();
    while (unsent().messages > 0 && performance.now() < end) {
      await pause();
      signal?.throwIfAborted();
    }
    const waiting = unsent().messages;
    try {
      await this.#confirm(Math.max(1, end - performance.now()), signal);
    } catch (e) {
      if (waiting === 0 || !(e instanceof KithError) || e.unconfirmed === undefined) throw e;
      throw new KithError(e.code, `${e.message}; ${waiting} more wait to be sent`, { unconfirmed: e.unconfirmed + waiting });
    }
    if (waiting > 0) throw new KithError("EUNCONFIRMED", `flush: ${waiting} messages still wait to be sent`, { unconfirmed: waiting });
  }

  async #confirm(timeout: number, signal: AbortSignal | undefined): Promise<void> {
    await this.sends.ask(() => this.#session.do({ do: "confirm", timeout }, signal));
  }

  /** On a slow link, the node has accepted more than it could deliver while it stops. */
  async #awaitArrival(): Promise<KithError | undefined> {
    if (this.#peers.size === 0) return undefined;
    // Unlike arrived, confirm knows which losses belong to this program, and which of those a call has reported.
    const results = await Promise.allSettled([
      this.#watched((signal) => this.#confirm(arrivalTimeout, signal)),
      this.#arrived({ past: performance.now() - this.#checked, except_sends: true }),
    ]);
    this.#checked = performance.now();
    const cause = results.find((result) => result.status === "rejected")?.reason as KithError | undefined;
    if (cause === undefined || this.#peers.size === 0) return undefined; // another call of close may have finished first
    return new KithError("EUNCONFIRMED", `close: ${cause.message}`, { unconfirmed: cause.unconfirmed });
  }

  async #arrived(options: { sending?: true; past?: number; except_sends: true }): Promise<void> {
    if (this.#peers.size === 0) return;
    const operation = { do: "arrived", peers: [...this.#peers].join("\n"), timeout: arrivalTimeout, ...options };
    await this.#watched((signal) => this.#session.do(operation, signal)).catch((e) => {
      if (e?.code !== "EINVAL") throw e; // without a cluster, there is only confirm
    });
  }

  /** Runs an operation that takes long on a slow link. Other operations find out whether the node itself hangs. */
  async #watched(run: (hangs: AbortSignal) => Promise<unknown>): Promise<void> {
    const hangs = new AbortController();
    const probe = setInterval(() => {
      const late = AbortSignal.timeout(stallTimeout);
      this.#session.do({ do: "get", key: "" }, late).catch((e) => late.aborted && hangs.abort(e)); // other errors are answers
    }, stallTimeout);
    await run(hangs.signal).finally(() => clearInterval(probe));
  }

  async #awaitSent(): Promise<KithError | undefined> {
    const messagesLeft = this.#begun(this.#followPosts());
    const uploadsLeft = this.uploads.begun();
    const left = () => {
      const { bytes, ends } = uploadsLeft();
      return messagesLeft().messages + bytes + ends;
    };
    const unaccepted = () => left() + messagesLeft().failed;
    while (left() > 0) {
      const before = unaccepted();
      if (await this.#awaitProgress(() => left() === 0 || unaccepted() < before)) continue;
      const rest = `${messagesLeft().messages} messages and ${uploadsLeft().bytes} bytes of connections remain`;
      const message = `close has given up after ${stallTimeout / 1000} s without progress; ${rest}`;
      return new KithError("EUNCONFIRMED", message, { unconfirmed: messagesLeft().messages });
    }
    return undefined;
  }

  /** Resolves to false if a receiver is stuck. One message can take longer than stallTimeout, so its bytes count too. */
  async #awaitProgress(progressed: () => boolean): Promise<boolean> {
    if (await this.#poll(stallTimeout, progressed)) return true;
    const began = performance.now();
    try {
      await this.#arrived({ sending: true, except_sends: true });
    } catch {
      return progressed(); // the remaining calls get their own errors
    }
    return this.#poll(Math.min(performance.now() - began, stallTimeout), progressed); // the receiver's credit is as slow
  }

  async #poll(limit: number, done: () => boolean): Promise<boolean> {
    for (let waited = 0; waited < limit && !done(); waited += await pause()) void this.uploads.refresh();
    return done();
  }

  /** Returns a function that counts how many of the messages so far are still unsent, or have failed. */
  #begun(...others: Remaining[]): () => Remaining {
    this.#earlier = [...this.#earlier, this.#latest].filter((remaining) => remaining.messages > 0);
    const counts = [...this.#earlier, ...others];
    this.#latest = { messages: 0, failed: 0 };
    const total = (key: keyof Remaining) => counts.reduce((sum, remaining) => sum + remaining[key], 0);
    return () => ({ messages: total("messages"), failed: total("failed") });
  }
}

/** Joins the losses of several restarts. */
function sumOf(earlier: KithError, loss: KithError): KithError {
  const unconfirmed = (earlier.unconfirmed ?? 0) + (loss.unconfirmed ?? 0);
  return new KithError("EUNCONFIRMED", `${loss.message}; more may have ended with an earlier process of the node`, { unconfirmed });
}

function printNotSent(failure: KithError): void {
  printError(`Not sent: ${failure.message}`);
  noteNotSent();
}

/** Waits until the next look, and resolves to the time that counts towards stallTimeout. */
async function pause(): Promise<number> {
  const began = performance.now();
  await sleep(pollInterval);
  return Math.min(performance.now() - began, maxPause);
}

function count(remaining: Remaining, change: number): void {
  remaining.messages += change;
  countUnsent(change);
}

/** Counts a send or write that begins or is settled. Those that are in progress when the program exits are reported. */
export function countUnsent(change: number): void {
  Atomics.add(inProgress, 0, change);
}

/** Records a line `Not sent:`, after which a program that ends by itself exits with 1. */
export function noteNotSent(): void {
  Atomics.store(inProgress, 1, 1);
}

/** Threads inherit both numbers, because they are stopped without an event when the program exits. */
const unsentKey = "kith-p2p unsent";
const inProgress = (getEnvironmentData(unsentKey) as Int32Array | undefined) ?? reportAtExit();

function reportAtExit(): Int32Array {
  const counter = new Int32Array(new SharedArrayBuffer(8));
  setEnvironmentData(unsentKey, counter);
  let endsByItself = false; // process.exit chooses its own code
  process.once("beforeExit", () => {
    endsByItself = true;
  });
  process.on("exit", (code) => {
    const n = Atomics.load(counter, 0);
    if (n > 0) printError(`Not sent: the script has stopped while ${n} sends or writes were in progress`);
    if (endsByItself && code === 0 && (n > 0 || Atomics.load(counter, 1) > 0)) process.exitCode = 1;
  });
  return counter;
}
