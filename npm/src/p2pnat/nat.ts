import { isUtf8 } from "node:buffer";
import type { EventEmitter } from "node:events";
import { inspect } from "node:util";
import type { MessagePort } from "node:worker_threads";
import type { CallOptions } from "../client.js";
import type { Connection } from "../connection.js";
import { invalid, KithError } from "../errors.js";
import type { Member } from "../members.js";
import { type Config, Node } from "../node.js";
import { callOptions, checkNoOptions, checkOptions, timeoutOrOptions } from "../options.js";
import { bytesOf, type Payload, typeName } from "../payload.js";
import type { SubscribeOptions } from "../topics.js";
import { P2PClientNat } from "./client.js";
import type { P2PConfig } from "./config.js";
import { P2PConnection } from "./connection.js";
import { Connector } from "./connector.js";
import { natError, translated, translatedNow } from "./errors.js";
import { flushThreads, ownNodes } from "./flush.js";
import { natMember, type P2PMember } from "./members.js";
import { Metadata } from "./metadata.js";
import { modeNumbers } from "./modes.js";
import { noteOpened, noteStarted } from "./notes.js";
import { servePid } from "./pid.js";
import { Ports } from "./ports.js";
import { type ConnectionHandler, checkService, type InlineHandler, type PortOptions, type Service, serveInline } from "./serve.js";
import { P2PServiceNat } from "./service.js";
import { P2PSubscription } from "./subscription.js";

/** A number from openPid. */
export type Pid = number;

/** A timeout in milliseconds (default 5000), or an object with it and a signal. */
export type DialOptions = number | CallOptions;

/** The events of a node, and what listeners receive. */
export type P2PEvents = {
  [event in (typeof events)[number]]: event extends "close" ? { readonly reason: string } : P2PMember;
};

const events = ["member", "leave", "joined", "left", "suspect", "cleared", "dead", "returned", "changed", "close"] as const;

/** The nodes of this program that are open. */
export const running = new Set<P2PNat>();

/** A node of the cluster with the API of P2PNat, which docs/JAVASCRIPT.md of Kith describes. */
export class P2PNat {
  readonly #node: Node;
  readonly #connector: Connector;
  readonly #metadata: Metadata;
  readonly #listeners = new WeakMap<object, (arg: Member | KithError) => void>();
  readonly #ports: Ports;
  #closed = false;

  private constructor(node: Node, parent: MessagePort | null = null) {
    this.#node = node;
    this.#connector = new Connector(node);
    this.#metadata = new Metadata(node);
    this.#ports = new Ports(node, parent);
    node.setMaxListeners(0);
    running.add(this);
    ownNodes.add(node);
    void node.ended.then(() => {
      this.#closed = true;
      running.delete(this);
      ownNodes.delete(node);
    });
  }

  /** Starts a node. The configuration is an object or JSON. */
  static async startP2P(config: string | Partial<P2PConfig>): Promise<P2PNat> {
    const node = await translated(() => Node.start(config as Config)).catch((e) => {
      if (e.code === "ERR_PORT_IN_USE") e.code = "EADDRINUSE"; // local_host is taken
      throw e;
    });
    const p2p = new P2PNat(node);
    await noteStarted(node, config);
    return p2p;
  }

  /** @internal */
  static of(node: Node, parent: MessagePort | null): P2PNat {
    return new P2PNat(node, parent);
  }

  #open(): Node {
    if (this.#closed) throw natError(new KithError("ECLOSED", "the node is closed", { notRun: true }));
    return this.#node;
  }

  /** Opens a port with a free number, and resolves to that. Callers find it by its name, with service. */
  start_port(port: 0, name: string, mode: number, handler: Pid | InlineHandler, options?: PortOptions): Promise<number>;
  /** Opens a port that all members can call. Mode 1 takes messages, 2 answers them, and 3 takes small messages that can be lost. */
  start_port(port: number, name: string, mode: number, handler: Pid | InlineHandler, options?: PortOptions): Promise<void>;
  async start_port(port: number, name: string, mode: number, handler: Pid | InlineHandler, options?: PortOptions): Promise<unknown> {
    translatedNow(() => checkOptions(options ?? {}, "start_port", ["maxAge"]));
    return await this.#serve("start_port", { port, name, mode, maxAge: options?.maxAge }, handler);
  }

  /** Opens a port for connections with a free number, and resolves to that. */
  listen(port: 0, name: string, handler: Pid | ConnectionHandler): Promise<number>;
  /** Opens a port to which members open connections with dial. */
  listen(port: number, name: string, handler: Pid | ConnectionHandler): Promise<void>;
  async listen(port: number, name: string, handler: Pid | ConnectionHandler, options?: never): Promise<unknown> {
    translatedNow(() => checkNoOptions(options, "listen"));
    return await this.#serve("listen", { port, name, mode: modeNumbers.stream }, handler);
  }

  async #serve(
    what: string,
    service: Service & PortOptions,
    handler: Pid | InlineHandler | ConnectionHandler,
  ): Promise<number | undefined> {
    const node = this.#open();
    return await translated(async () => {
      checkService(service, what);
      const served = await this.#ports.start(service.port, () =>
        typeof handler === "number" ? servePid(node, service, handler) : serveInline(node, this, service, handler, what),
      );
      await noteOpened({ ...service, port: served.port }, served.handler);
      return service.port === 0 ? served.port : undefined;
    });
  }

  /** Closes a port, and resolves to whether it was open. Accepted messages are still handled, and close waits for them. */
  async stop_port(port: number): Promise<boolean> {
    return await this.#ports.stop(port);
  }

  /** Connects to a port of a member: its name, its id or "self". The member may join within the timeout, by default 5000 ms. */
  async connect(peer: string, port: number, options?: number | CallOptions): Promise<P2PClientNat> {
    this.#open();
    return new P2PClientNat(await translated(() => this.#connector.connect(peer, port, timeoutOrOptions(options, "connect", callOptions))));
  }

  /** Opens a connection to a port that a member has opened with listen. */
  dial(peer: string, port: number, options: DialOptions = {}): Promise<P2PConnection> {
    return this.#dial((o) => this.#open().dial(peer, port, o), options);
  }

  async #dial(dial: (options: CallOptions) => Promise<Connection>, options: DialOptions): Promise<P2PConnection> {
    const all = typeof options === "number" ? { timeout: options } : (options ?? {});
    return new P2PConnection(await translated(() => dial(all)), this, all.signal);
  }

  /** Returns the service that all members with a port of this name offer together. */
  service(name: string): P2PServiceNat {
    const service = translatedNow(() => this.#open().service(name));
    return new P2PServiceNat(name, service, (options) => this.#dial((o) => service.dial(o), options));
  }

  /** Publishes up to 1 MiB to all subscribers of a topic. Messages keep the order of the calls. */
  publish(topic: string, payload: Payload, options?: CallOptions): Promise<void> {
    return translated(() => this.#open().publish(topic, payload, options));
  }

  /** Resolves when the earlier one-way messages and publications have arrived. The default timeout is 30000 ms. */
  flush(options: CallOptions = {}): Promise<void> {
    return translated(() => this.#open().flush(options ?? {}));
  }

  /** Subscribes to the messages that are published from now on. The pattern is a topic, or the beginning of topics and `*`. */
  async subscribe(pattern: string, options: SubscribeOptions = {}): Promise<P2PSubscription> {
    if ("queue" in Object(options)) {
      const remedy = "to share work, use a service: start_port with one name in each worker";
      throw natError(invalid(`subscribe: unknown option "queue": every subscriber gets every message; ${remedy}`));
    }
    return new P2PSubscription(await translated(() => this.#open().subscribe(pattern, options)));
  }

  /** Resolves to the metrics of the node, in the text format of Prometheus. `kith run` lacks this method, and uses the key dash. */
  metrics(): Promise<string> {
    return translated(() => this.#open().metrics());
  }

  /** The id of this node, with its generation. */
  id(): string {
    return this.#open().id;
  }

  /** All members, including this node and those that left or failed recently. */
  members(): P2PMember[] {
    return this.#open().members().map(natMember);
  }

  /** Publishes metadata of this node. undefined or null removes the key. */
  set(key: string, value?: Payload | null): void {
    this.#open();
    const data =
      value === undefined || value === null ? undefined : Buffer.from(translatedNow(() => bytesOf(value, "set: value")) as Uint8Array);
    if (typeof key !== "string") throw natError(invalid(`set: key: ${typeName(key)}: want a string`));
    translatedNow(() => this.#metadata.set(key, data));
  }

  /** Returns metadata of a member, or of this node. The value is a string if it is valid UTF-8. */
  get(key: string, peer = "self"): string | Uint8Array | undefined {
    this.#open();
    const value = translatedNow(() => this.#metadata.get(key, peer));
    return value && (isUtf8(value) ? value.toString() : new Uint8Array(value));
  }

  on<E extends keyof P2PEvents>(event: E, listener: (this: P2PNat, what: P2PEvents[E]) => void): this {
    return this.#listen("on", event, listener);
  }

  once<E extends keyof P2PEvents>(event: E, listener: (this: P2PNat, what: P2PEvents[E]) => void): this {
    return this.#listen("once", event, listener);
  }

  off<E extends keyof P2PEvents>(event: E, listener: (this: P2PNat, what: P2PEvents[E]) => void): this {
    const called = this.#listeners.get(listener);
    if (called !== undefined) (this.#node as EventEmitter).off(event, called);
    return this;
  }

  #listen<E extends keyof P2PEvents>(how: "on" | "once", event: E, listener: (this: P2PNat, what: P2PEvents[E]) => void): this {
    if (!events.includes(event)) throw mistake(`on ${String(event)}: the events are ${events.join(", ")}`);
    if (typeof listener !== "function") throw mistake("on: the listener must be a function");
    const convert = (arg: Member | KithError) => {
      const what = arg instanceof KithError ? { reason: arg.message } : natMember(arg);
      listener.call(this, what as P2PEvents[E]);
    };
    const called = this.#listeners.get(listener) ?? convert; // off must find it for each event
    this.#listeners.set(listener, called);
    (this.#node as EventEmitter)[how](event, called);
    return this;
  }

  /**
   * Waits for the sends and writes that were begun, completes the accepted calls and messages, leaves the cluster and stops the node.
   * Afterwards it rejects if data is unconfirmed (EUNCONFIRMED) or was not handled in time (ERR_TIMEOUT).
   */
  async close(): Promise<void> {
    await translated(() => this.#node.leave(flushThreads(this.#node.path)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  [inspect.custom](): string {
    return `P2PNat { ${this.#closed ? "closed" : this.#node.id} }`;
  }
}

function mistake(text: string): TypeError {
  return Object.assign(new TypeError(`P2PNat: ${text}`), { code: "ERR_INVALID_ARG_VALUE" });
}
