// Type declarations for scripts that run with "kith run".
//
//   kith types > kith.d.ts
//
// Put the file where your tsconfig.json finds it ("files" or "include"), or name it
// at the top of a script:
//
//   /// <reference path="./kith.d.ts" />
//
// This requires TypeScript 5.7 and "lib": ["es2023"]. If lib.dom is loaded, its types have precedence.
// Do not load @types/node as well: set "types": []. If a package loads it, also set "skipLibCheck": true.

/// <reference lib="esnext.disposable" />

// ---------------------------------------------------------------------------
// The cluster

declare module "native/js_p2p.js" {
  /** The content of a message. It is copied immediately, so the buffer can be reused. A string is sent as UTF-8. */
  export type Payload = ArrayBuffer | SharedArrayBuffer | ArrayBufferView | string;

  /**
   * Identifies a node by its name, which is its public key, and its generation, which is its start
   * time: `Vmvoec…DeKR/1701161221917`. Without a generation, or with 0, it means the current
   * process of the node.
   */
  export type NodeID = string;

  /** 1: send, for messages without reply. 2: request, with a reply to each. 3: unreliable, for small messages that may be lost. */
  export type Mode = 1 | 2 | 3;

  export interface CallOptions {
    /** In milliseconds. */
    timeout?: number | undefined;
    /** Cancels the call. The promise then rejects with its reason. */
    signal?: AbortSignal | undefined;
  }

  /** Text that travels with a request or a one-way message. Keys consist of a-z, 0-9, "-", "_" and ".", and values of printable ASCII. */
  export type Header = Readonly<Record<string, string>>;

  export interface MessageOptions extends CallOptions {
    /** Text for the handler, at most 8 KiB. It counts as a part of the message. Messages of mode 3 have none. */
    header?: Header | undefined;
  }

  export interface PortOptions {
    /**
     * For mode 3, in milliseconds: a message that has waited for longer in a queue of Kith is dropped if its sender has sent a
     * newer one. The port then handles one message of each sender at a time, and an await ends that turn.
     */
    maxAge?: number | undefined;
  }

  /** `kith config explain` describes the keys. All times are in milliseconds. */
  export interface P2PConfig {
    /** PEM file with the certificate authority of the cluster. Required without an invitation, like the next two. Paths are relative to the working directory. */
    ca_cert_file: string;
    /** PEM file with the certificate of this node. */
    cert_file: string;
    /** PEM file with the private key of this node. */
    key_file: string;
    /** The address to listen on. */
    local_host: string;
    /** Address of a member through which the node joins, `host:port`. Empty for the first node. */
    seed_host: string;
    /** Name of that member, or of its certificate. If empty, any certificate of the CA is accepted. */
    seed_host_name: string;
    /** A node counts as dead after this many average heartbeat intervals without a heartbeat. */
    phi_threshold: number;
    sampling_window_size: number;
    max_interval: number;
    initial_interval: number;
    /** How long a dead node remains in the list of members. */
    unlive_node_grace_period: number;
    connect_timeout: number;
    /** Version of your software. Nodes with a different first number are rejected. */
    version: [number, number, number];
    seed_amount: number;
    not_seed_amount: number;
    sync_timeout: number;
    heartbeat_interval: number;
    collect_interval: number;
    /** The names in certificates that may call each port; `"*"` is for all ports that are not listed. Without it, every member may call every port. */
    allow?: { [port: string]: string[] };
    /** A token of `kith invite`. The node gets a certificate with it unless it has a valid one, and needs no other key: the files default to `pki/`. */
    invitation?: string;
    /** The file that contains the token, instead of `invitation`. */
    invitation_file?: string;
    /** The name to request, if the invitation was created with `--choose-names`. */
    invitation_name?: string;
    /** Accepts certificates without an extendedKeyUsage, even if they were issued for other purposes. Every member needs it. */
    accept_missing_eku?: boolean;
    /** With "use", the certificate may have an RSA key, be shared, and be renewed with a new key. Other members need at least "accept". */
    process_keys?: "off" | "accept" | "use";
    /** Makes this node a light member, which neither listens nor gossips: for devices, and jobs that address no device. */
    light?: boolean;
    /** How long the connections that this node dials wait during an outage or a change of address. With 0, the default, they fail. */
    resume_timeout?: number;
    /** How long accepted connections wait at most. The default is 600000, and 0 turns resumption off. */
    max_resume_timeout?: number;
    /** Further keys of the configuration of `kith up`. */
    [key: string]: unknown;
  }

  /**
   * The defaults of P2PNat, for scripts that were written for it. Each file that requires the module has
   * its own copy, which it may modify and pass to startP2P. The timing is slow: without these values, a
   * failed member is noticed after 7 s instead of 30 s.
   */
  export const p2pConfigDefault: P2PConfig;

  /** `e.code` of the errors of this module; docs/reference/JAVASCRIPT.md explains each. */
  export type ErrorCode =
    | "ERR_TIMEOUT" | "ERR_BUSY" | "ERR_UNKNOWN_MEMBER" | "ERR_NOT_CONNECTED" | "ERR_REFUSED" | "ERR_RESTARTED" | "ERR_LEAVING"
    | "ERR_CLOSED" | "ERR_NO_PORT" | "ERR_WRONG_MODE" | "ENOTALLOWED" | "ERR_TOO_LARGE" | "ERR_HANDLER_FAILED" | "ERR_PORT_IN_USE"
    | "ERR_INVALID_CONFIG" | "ERR_INVALID_CERTIFICATE" | "ERR_INVALID_ARG_VALUE" | "MODULE_NOT_FOUND" | "EGAP" | "EUNCONFIRMED" | "EINVITATION"
    | "ECONNREFUSED" | "ECONNRESET" | "EPIPE" | "EADDRINUSE" | "EADDRNOTAVAIL" | "EACCES" | "ENOENT";

  export interface P2PError extends Error {
    readonly code?: ErrorCode;
    /** True if the call has certainly not reached a handler, so that it can be repeated. */
    readonly notRun?: true;
    /** The number of earlier one-way messages that may be lost, with the code EUNCONFIRMED. A send that rejects with it has not sent its own. */
    readonly unconfirmed?: number;
    /**
     * The code of an expected error, such as "no such user": a whole number from 0 to 4294967295. A handler that throws an
     * error with this property has not failed, and its caller receives the code.
     */
    readonly appCode?: number;
    /** If a handler has failed: its own text, without the member and the port that message names. */
    readonly handlerMessage?: string;
  }

  export interface Member {
    /** Includes the generation. */
    readonly id: NodeID;
    /** The name in its certificate. */
    readonly name: string;
    /** The SPIFFE ID in its certificate, if it has one. */
    readonly spiffeId?: string;
    readonly state: "alive" | "suspect" | "dead" | "left";
    /** The preferred address, `host:port`; empty if it is unknown. */
    readonly address: string;
    readonly addresses: string[];
    /** True for this node. */
    readonly self: boolean;
    /** True for a light member, which may be offline at any time. */
    readonly light?: boolean;
    readonly version: [number, number, number];
    /** Its open ports. Mode 4 is for connections. */
    readonly ports: { readonly port: number; readonly name: string; readonly mode: Mode | 4 }[];
    /** Its metadata, without values that are not text. */
    readonly meta: { readonly [key: string]: string };
    /** Time since its last heartbeat as a multiple of the average interval; null if this node does not observe it. */
    readonly phi: number | null;
    /** In milliseconds since 1970; 0 for never. */
    readonly lastSeen: number;
    readonly generation: number;
  }

  /** The events of a node. */
  export interface P2PEvents {
    /** A member has joined or has returned. */
    member: Member;
    /** A member has left or has failed. */
    leave: Member;
    joined: Member;
    returned: Member;
    /** It has left the cluster. */
    left: Member;
    /** Its heartbeats are missing; it may have failed. */
    suspect: Member;
    /** It was suspected of having failed, but is alive. */
    cleared: Member;
    /** It has failed. */
    dead: Member;
    /** Its addresses, ports or metadata have changed. */
    changed: Member;
    /** This node has been closed. */
    close: { readonly reason: string };
  }

  /** A node of the cluster that this program has started. The program runs until all its nodes are closed. */
  export class P2PNat {
    private constructor();

    /**
     * Starts a node. The configuration is an object or JSON text. If the configuration or a
     * certificate is invalid, the promise rejects with a message that lists all problems. It resolves
     * when the node knows the members of its cluster or, if no seed answers, after 3 s.
     */
    static startP2P(config: string | Partial<P2PConfig>): Promise<P2PNat>;

    /** Opens a port with a free number, and resolves to that. Callers find it by its name, with service. */
    start_port(port: 0, name: string, mode: Mode, handler: Pid | InlineHandler, options?: PortOptions): Promise<number>;
    /**
     * Opens a port that all members can call.
     * @param port 1 to 65535; not a TCP or UDP port
     * @param name the name of the service: `service(name)` calls the members that have a port with it
     * @param mode calls in another mode are rejected
     * @param handler the function that handles the messages: one of the main script, or one in its own VM from openPid
     */
    start_port(port: number, name: string, mode: Mode, handler: Pid | InlineHandler, options?: PortOptions): Promise<void>;

    /** Opens a port for connections with a free number, and resolves to that. */
    listen(port: 0, name: string, handler: Pid | ConnectionHandler): Promise<number>;
    /**
     * Opens a port to which members open connections with dial, and other programs with `kith connect` and `kith forward`.
     * @param handler a function with one parameter, the connection: one of the main script, or one in its own VM from openPid
     */
    listen(port: number, name: string, handler: Pid | ConnectionHandler): Promise<void>;

    /** Closes a port of start_port or listen. Accepted one-way messages are still handled, and open connections continue. The promise resolves to false if it was not open. */
    stop_port(port: number): Promise<boolean>;

    /**
     * Connects to a port of a member. The promise rejects if the member has no such port, or if
     * it has not joined and answered within timeout milliseconds (default 5000).
     * @param peer its id, the name in its certificate, or "self"
     * @param options the timeout, or an object with it and a signal, which does not affect the client later
     */
    connect(peer: NodeID | string, port: number, options?: number | CallOptions): Promise<P2PClientNat>;

    /**
     * Opens a connection to a port that a member has opened with listen. The promise rejects like that of connect.
     * @param peer its id, the name in its certificate, or "self"
     */
    dial(peer: NodeID | string, port: number, options?: DialOptions): Promise<P2PConnection>;

    /** Returns the service that all members with a port of this name offer together. */
    service(name: string): P2PServiceNat;

    /** Publishes up to 1 MiB to all subscribers of a topic. Messages keep the order of the calls. */
    publish(topic: string, payload: Payload, options?: CallOptions): Promise<void>;

    /**
     * Resolves when the earlier one-way messages and publications have arrived. After the timeout (default
     * 30000 ms) it rejects with EUNCONFIRMED, and the message names the nodes that have not confirmed them.
     */
    flush(options?: CallOptions): Promise<void>;

    /**
     * Subscribes to the messages that are published from now on.
     * @param pattern a topic, or the beginning of topics and `*`
     */
    subscribe(pattern: string, options?: SubscribeOptions): Promise<P2PSubscription>;

    /** The id of this node, with its generation. */
    id(): NodeID;

    /** All members, including this node and those that left or failed recently, sorted by name. */
    members(): Member[];

    /** Publishes metadata of this node to all members: up to 1 KiB for each key, 8 KiB in total. undefined or null removes the key. */
    set(key: string, value: Payload | null | undefined): void;

    /** Returns metadata of a member, or of this node if peer is missing. The value is a string if it is valid UTF-8. */
    get(key: string, peer?: NodeID | string): string | Uint8Array | undefined;

    on<E extends keyof P2PEvents>(event: E, listener: (this: P2PNat, what: P2PEvents[E]) => void): this;
    once<E extends keyof P2PEvents>(event: E, listener: (this: P2PNat, what: P2PEvents[E]) => void): this;
    off<E extends keyof P2PEvents>(event: E, listener: (this: P2PNat, what: P2PEvents[E]) => void): this;

    /**
     * Waits for the sends, writes and publications that were begun; after 6 s without progress it prints what
     * remains. Then it completes the current calls, leaves the cluster and closes the node. It then rejects with
     * EUNCONFIRMED if data may be lost, and with ERR_TIMEOUT if accepted messages or calls were not handled.
     */
    close(): Promise<void>;

    /** Closes the node at the end of a block with `await using`. */
    [Symbol.asyncDispose](): Promise<void>;
  }

  /** A connection to a port of a member. */
  export class P2PClientNat {
    private constructor();

    /** The id of the member, with its generation. */
    readonly peer: NodeID;
    readonly port: number;
    /** The name of the port. */
    readonly name: string;
    readonly mode: Mode;

    /**
     * Sends a message to a port of mode 1 or 3. The promise resolves when the message was accepted for
     * sending, which takes longer if the peer is slow. You need not wait for it: up to 128 MiB are
     * queued, and a failure that you ignore is printed. Only a timeout or a signal ends the wait.
     */
    send(payload: Payload, options?: MessageOptions): Promise<void>;

    /**
     * Sends a request to a port of mode 2 and resolves to the reply. The promise rejects with the message
     * of the handler's error, or if there is no reply within timeout milliseconds (default 10000).
     * @param index any number; the handler receives it as reply.index, and the result has it as its property index
     * @param options the timeout, or an object with it, a signal and a header
     */
    request(index: number, payload: Payload, options?: number | MessageOptions): Promise<Uint8Array & { index: number }>;

    /** Closes the connection. Pending messages and requests are completed. Closing is optional. */
    close(): void;

    /** Closes the connection at the end of a block with `using`. */
    [Symbol.dispose](): void;
  }

  /**
   * The timeout in milliseconds (default 5000), or an object with it and a signal, which closes the connection
   * too: reads then reject with its reason, and the peer receives an error.
   */
  export type DialOptions = number | CallOptions;

  /**
   * A connection that carries bytes in both directions. It encrypts them and authenticates both nodes. While
   * the script does not read, the peer waits.
   *
   * `for await (const chunk of connection)` reads until the peer has ended its data; the chunks have up to 64 KiB,
   * and their boundaries mean nothing. Leaving the loop earlier closes the reading side: later reads return the
   * end, and the rest of the data is lost. The connection closes by itself when both directions have ended.
   */
  export class P2PConnection implements AsyncIterable<Uint8Array<ArrayBuffer>> {
    private constructor();

    /** The id of the other node, with its generation. */
    readonly peer: NodeID;
    /** The name in its certificate. */
    readonly peerName: string;
    /** The SPIFFE ID in its certificate; empty if it has none. */
    readonly peerSpiffeId: string;
    readonly port: number;
    /** The node to which the connection belongs. */
    readonly p2p: P2PNat;

    /** Resolves to the next chunk, or to null at the end of the data. Only one read can be in progress. */
    read(): Promise<Uint8Array<ArrayBuffer> | null>;

    [Symbol.asyncIterator](): AsyncIterableIterator<Uint8Array<ArrayBuffer>>;

    /**
     * Sends data. The promise resolves when it is on its way, which takes longer if the peer reads slowly.
     * An unhandled rejection resets the connection.
     */
    write(data: Payload): Promise<void>;

    /** Sends the end of the data, after the data that is passed. Reading remains possible. */
    end(data?: Payload): Promise<void>;

    /**
     * Returns the connection as a stream for pipeline, always the same one. If that is destroyed before its end, the peer
     * receives ECONNRESET. The connection itself is no stream, and piping into it throws.
     */
    stream(): import("stream").Duplex;

    /** Closes both directions. Data that was written before still arrives; a loop that waits for data ends. */
    close(): void;

    /** Closes both directions at once, and the peer receives ECONNRESET. Data that was written before may be dropped. */
    reset(): void;

    /**
     * Ends the connection at the end of a block with `using`. If it has written data without `end` or `close`, and has not read
     * the peer's end, it is reset, because an exception may have cut the data short. Otherwise it is closed.
     */
    [Symbol.dispose](): void;
  }

  /**
   * Distributes calls among the living members that offer a port with its name. A call that certainly did not
   * run at one member is repeated at another one.
   */
  export class P2PServiceNat {
    private constructor();

    /** The name of the ports. */
    readonly name: string;

    /** Opens a connection to one of the ports of listen, in turn. */
    dial(options?: DialOptions): Promise<P2PConnection>;

    /** Sends a message to one of the ports of mode 1. The promise resolves when the message is on its way. */
    send(payload: Payload, options?: MessageOptions): Promise<void>;

    /** Sends a request to one of the ports of mode 2, with the timeout of P2PClientNat.request. */
    request(payload: Payload, options?: number | MessageOptions): Promise<Uint8Array>;

    /**
     * Calls all ports of mode 2 at once, and yields each reply as it arrives; those that are missing after the
     * timeout have an error. Leaving the loop cancels the other calls. The loop throws if no member can be called.
     * This and the next three methods wait until the node has joined, and never for an absent member.
     */
    requestAll(payload: Payload, options?: number | MessageOptions): AsyncIterableIterator<P2PMemberReply>;

    /**
     * Sends a message to all ports of mode 1, and rejects if it is not on its way to all of them within the timeout, or without
     * one, within 10 s of its turn. Messages keep the order of the calls, so a member without room delays the others.
     */
    sendAll(payload: Payload, options?: MessageOptions): Promise<void>;

    /** Calls the first of owners, or the next if that is absent. The handler does not receive the key. */
    requestKey(key: string, payload: Payload, options?: number | MessageOptions): Promise<Uint8Array>;

    /** Calls one member, by its name or id. */
    requestTo(peer: string, payload: Payload, options?: number | MessageOptions): Promise<Uint8Array>;

    /** The members in the order in which they own a key; none until the node has joined. It is not a lock. */
    owners(key: string): Promise<P2PProvider[]>;
  }

  /** The port of a member that offers a service. */
  export interface P2PProvider {
    /** The name of the member. */
    readonly name: string;
    /** Its id with its generation. */
    readonly id: string;
    readonly port: number;
  }

  /** The answer of one member to requestAll: either data or an error. */
  export type P2PMemberReply = P2PProvider &
    ({ readonly data: Uint8Array; readonly error?: undefined } | { readonly data?: undefined; readonly error: P2PError });

  /** A message of a topic. */
  export interface TopicMessage {
    readonly topic: string;
    readonly from: NodeID;
    /** The name in the certificate of the publisher. */
    readonly publisher: string;
    /** 1, 2, 3 and so on, for each topic and generation of the publisher. */
    readonly seq: number;
    readonly data: Uint8Array;
  }

  /** Messages of one publisher that a subscription has missed. */
  export interface Gap {
    readonly topic: string;
    readonly from: NodeID;
    readonly publisher: string;
    /** 0 if the number is unknown; perhaps none was missed. */
    readonly count: number;
    readonly reason: "slow" | "unreachable" | "ended" | "rejected" | "not-allowed";
  }

  export interface SubscribeOptions {
    /** Ends the subscription. The loop then throws its reason. */
    signal?: AbortSignal;
    /**
     * Is called at the place of each gap, and the loop continues when it has finished. Without it, a gap throws
     * an error with the code EGAP and the property gap.
     */
    onGap?: (gap: Gap) => unknown;
  }

  /** The messages of the topics that match a pattern. Leaving a loop over it closes it. */
  export class P2PSubscription {
    private constructor();

    next(): Promise<IteratorResult<TopicMessage, undefined>>;
    return(): Promise<IteratorResult<TopicMessage, undefined>>;
    [Symbol.asyncIterator](): this;

    /** Ends the subscription, and a loop over it. */
    close(): void;

    /** Closes the subscription at the end of a block with `using`. */
    [Symbol.dispose](): void;
  }

  /** The sender of a message, and the methods that reply to it. */
  export interface Reply {
    /**
     * Replies to a request. A second call throws. It returns false if the caller no longer waits, and on
     * ports of mode 1 and 3, which have no replies.
     */
    reply(data: Payload): boolean;
    /** Makes the request of the caller reject with this message. */
    error(message: string | Error): boolean;
    /** The index that the caller passed to request; 0 for messages. */
    readonly index: number;
    /** The same as index. */
    port(): number;
    /** The id of the sender, which may be this node. */
    readonly from: NodeID;
    /** The name in the sender's certificate. */
    readonly caller: string;
    /** The SPIFFE ID in the sender's certificate; empty if it has none. */
    readonly spiffeId: string;
    /** The port that received the message. */
    readonly service: { readonly port: number; readonly name: string; readonly mode: Mode };
    /** The node that received the message. */
    readonly p2p: P2PNat;
    /** When the caller gives up, in milliseconds since 1970; 0 if it does not give up. */
    readonly deadline: number;
    /** What the caller has added; empty without a header. Unlike caller, it proves nothing. */
    readonly header: Header;
    /** Aborted when the caller no longer waits for the reply. Do not pass it to work that continues after the reply. */
    readonly signal: AbortSignal;
    /** Whether reply or error was called. */
    readonly replied: boolean;
  }

  /**
   * Handles the messages of a port. msg has its own buffer of exactly its size. Unless the function has
   * called reply, its return value is the reply; it may be a promise. If the function throws or ends
   * without a reply, the request fails immediately.
   */
  export type Handler = (reply: Reply, msg: Uint8Array) => Payload | void | null | undefined | Promise<Payload | void | null | undefined>;

  /** A function of the main script that handles messages. Unlike an exported Handler, it receives the message first. */
  export type InlineHandler = (msg: Uint8Array, reply: Reply) => ReturnType<Handler>;

  /**
   * Handles the connections of a port. When the promise of an async function is fulfilled, the connection is
   * closed; if it is rejected, or the function throws, the peer receives an error. Another function must close
   * the connection itself.
   */
  export type ConnectionHandler = (connection: P2PConnection) => unknown;

  /** A function in a VM: vmId * 2**32 + the number of the function. */
  export type Pid = number;
}

declare module "p2p_pid.js" {
  import type { Pid } from "native/js_p2p.js";

  /**
   * Loads a function for start_port into a VM. VMs run in parallel and share no data; the functions of
   * one VM run one at a time. It throws if the file or the function does not exist. A new VM gets a
   * copy of the caller's process.env.
   * @param vmId 1 to 65536
   * @param file relative to the file that calls openPid, or to the working directory
   * @param exportName the name under which the file exports the function
   */
  export function openPid(vmId: number, file: string, exportName: string): Pid;
}

declare module "native/js_p2p" {
  export * from "native/js_p2p.js";
}

declare module "p2p_pid" {
  export * from "p2p_pid.js";
}

declare module "*/pi_js_builtin/js/p2p_pid" {
  export * from "p2p_pid.js";
}

declare module "*/pi_js_builtin/js/p2p_pid.js" {
  export * from "p2p_pid.js";
}

// ---------------------------------------------------------------------------
// Modules

interface KithModule {
  exports: any;
  readonly id: string;
  readonly filename: string;
  readonly loaded: boolean;
}

interface KithRequire {
  (name: "native/js_p2p.js"): typeof import("native/js_p2p.js");
  (name: "p2p_pid.js" | "p2p_pid" | "./pi_js_builtin/js/p2p_pid"): typeof import("p2p_pid.js");
  (name: "events" | "node:events"): typeof import("events");
  (name: "util" | "node:util"): typeof import("util");
  (name: "path" | "node:path"): typeof import("path");
  (name: "url" | "node:url"): typeof import("url");
  (name: "buffer" | "node:buffer"): typeof import("buffer");
  (name: "assert" | "node:assert"): typeof import("assert");
  (name: "timers/promises" | "node:timers/promises"): typeof import("timers/promises");
  (name: string): any;
  resolve(name: string): string;
}

declare var require: KithRequire;
declare var module: KithModule;
declare var exports: any;
declare var __filename: string;
declare var __dirname: string;
declare var global: typeof globalThis;
declare var self: typeof globalThis;

interface ImportMeta {
  url: string;
  readonly filename: string;
  readonly dirname: string;
  readonly main: boolean;
  resolve(name: string): string;
}

// ---------------------------------------------------------------------------
// Console and process

interface Console {
  log(...data: any[]): void;
  info(...data: any[]): void;
  debug(...data: any[]): void;
  warn(...data: any[]): void;
  error(...data: any[]): void;
  trace(...data: any[]): void;
  dir(item?: any, options?: any): void;
  table(data?: any, columns?: string[]): void;
  assert(condition?: boolean, ...data: any[]): void;
  count(label?: string): void;
  countReset(label?: string): void;
  time(label?: string): void;
  timeLog(label?: string, ...data: any[]): void;
  timeEnd(label?: string): void;
  group(...data: any[]): void;
  groupCollapsed(...data: any[]): void;
  groupEnd(): void;
  clear(): void;
}
declare var console: Console;

interface KithOutput {
  readonly fd: number;
  readonly isTTY?: boolean;
  readonly columns?: number;
  readonly writable: boolean;
  write(chunk: string | Uint8Array, done?: () => void): boolean;
  write(chunk: string | Uint8Array, encoding: string, done?: () => void): boolean;
  end(chunk?: string | Uint8Array): this;
  on(event: string, listener: (...args: any[]) => void): this;
  once(event: string, listener: (...args: any[]) => void): this;
  off(event: string, listener: (...args: any[]) => void): this;
  emit(event: string, ...args: any[]): boolean;
}

interface KithProcess {
  /** The path of kith, the path of the script, and the arguments after it. */
  readonly argv: string[];
  readonly argv0: string;
  readonly execPath: string;
  readonly execArgv: string[];
  readonly env: { [name: string]: string | undefined };
  readonly pid: number;
  readonly platform: string;
  readonly arch: string;
  readonly version: string;
  readonly versions: { readonly [name: string]: string };
  title: string;
  /** The exit status of the program. */
  exitCode: number | string | null | undefined;
  readonly stdout: KithOutput;
  readonly stderr: KithOutput;
  cwd(): string;
  /** Ends the program. Its nodes have up to two seconds to leave the cluster. */
  exit(code?: number | string | null): never;
  abort(): never;
  nextTick<A extends any[]>(callback: (...args: A) => void, ...args: A): void;
  /** Seconds since the VM was created. */
  uptime(): number;
  hrtime: { (since?: [number, number]): [number, number]; bigint(): bigint };
  /** Bytes that this VM uses. */
  memoryUsage: { (): { rss: number; heapTotal: number; heapUsed: number; external: number; arrayBuffers: number }; rss(): number };
  emitWarning(warning: string | Error, type?: string): void;
  emit(event: string, ...args: any[]): boolean;
  /** "exit", "beforeExit", "SIGINT", "SIGTERM", "uncaughtException", "unhandledRejection". With a listener for a signal, the signal no longer ends the program. */
  on(event: "exit" | "beforeExit", listener: (code: number) => void): this;
  on(event: "SIGINT" | "SIGTERM", listener: (signal: string) => void): this;
  on(event: "uncaughtException", listener: (error: any, origin: string) => void): this;
  on(event: "unhandledRejection", listener: (reason: any, promise: Promise<unknown>) => void): this;
  on(event: string, listener: (...args: any[]) => void): this;
  once(event: string, listener: (...args: any[]) => void): this;
  off(event: string, listener: (...args: any[]) => void): this;
  addListener(event: string, listener: (...args: any[]) => void): this;
  removeListener(event: string, listener: (...args: any[]) => void): this;
  removeAllListeners(event?: string): this;
  listenerCount(event: string): number;
}
declare var process: KithProcess;

// ---------------------------------------------------------------------------
// Buffer. Unlike in Node.js, buffers have no common memory pool: Buffer.from(x).buffer has
// exactly the bytes of x.

type BufferEncoding = "utf8" | "utf-8" | "hex" | "base64" | "base64url" | "latin1" | "binary" | "ascii" | "utf16le" | "utf-16le" | "ucs2" | "ucs-2";

interface Buffer extends Uint8Array<ArrayBuffer> {
  toString(encoding?: BufferEncoding, start?: number, end?: number): string;
  toJSON(): { type: "Buffer"; data: number[] };
  equals(other: Uint8Array): boolean;
  compare(other: Uint8Array, start?: number, end?: number, sourceStart?: number, sourceEnd?: number): -1 | 0 | 1;
  copy(target: Uint8Array, targetStart?: number, start?: number, end?: number): number;
  write(text: string, encoding?: BufferEncoding): number;
  write(text: string, offset: number, encoding?: BufferEncoding): number;
  write(text: string, offset: number, length: number, encoding?: BufferEncoding): number;
  slice(start?: number, end?: number): Buffer;
  subarray(start?: number, end?: number): Buffer;
  fill(value: string | number | Uint8Array, offset?: number, end?: number, encoding?: BufferEncoding): this;
  indexOf(value: string | number | Uint8Array, offset?: number, encoding?: BufferEncoding): number;
  lastIndexOf(value: string | number | Uint8Array, offset?: number, encoding?: BufferEncoding): number;
  includes(value: string | number | Uint8Array, offset?: number, encoding?: BufferEncoding): boolean;
  swap16(): this;
  swap32(): this;
  swap64(): this;
  readUInt8(offset?: number): number;
  readUInt16LE(offset?: number): number;
  readUInt16BE(offset?: number): number;
  readUInt32LE(offset?: number): number;
  readUInt32BE(offset?: number): number;
  readUIntLE(offset: number, bytes: number): number;
  readUIntBE(offset: number, bytes: number): number;
  readInt8(offset?: number): number;
  readInt16LE(offset?: number): number;
  readInt16BE(offset?: number): number;
  readInt32LE(offset?: number): number;
  readInt32BE(offset?: number): number;
  readIntLE(offset: number, bytes: number): number;
  readIntBE(offset: number, bytes: number): number;
  readBigUInt64LE(offset?: number): bigint;
  readBigUInt64BE(offset?: number): bigint;
  readBigInt64LE(offset?: number): bigint;
  readBigInt64BE(offset?: number): bigint;
  readFloatLE(offset?: number): number;
  readFloatBE(offset?: number): number;
  readDoubleLE(offset?: number): number;
  readDoubleBE(offset?: number): number;
  writeUInt8(value: number, offset?: number): number;
  writeUInt16LE(value: number, offset?: number): number;
  writeUInt16BE(value: number, offset?: number): number;
  writeUInt32LE(value: number, offset?: number): number;
  writeUInt32BE(value: number, offset?: number): number;
  writeUIntLE(value: number, offset: number, bytes: number): number;
  writeUIntBE(value: number, offset: number, bytes: number): number;
  writeInt8(value: number, offset?: number): number;
  writeInt16LE(value: number, offset?: number): number;
  writeInt16BE(value: number, offset?: number): number;
  writeInt32LE(value: number, offset?: number): number;
  writeInt32BE(value: number, offset?: number): number;
  writeIntLE(value: number, offset: number, bytes: number): number;
  writeIntBE(value: number, offset: number, bytes: number): number;
  writeBigUInt64LE(value: bigint, offset?: number): number;
  writeBigUInt64BE(value: bigint, offset?: number): number;
  writeBigInt64LE(value: bigint, offset?: number): number;
  writeBigInt64BE(value: bigint, offset?: number): number;
  writeFloatLE(value: number, offset?: number): number;
  writeFloatBE(value: number, offset?: number): number;
  writeDoubleLE(value: number, offset?: number): number;
  writeDoubleBE(value: number, offset?: number): number;
}

interface BufferConstructor {
  readonly prototype: Buffer;
  from(text: string, encoding?: BufferEncoding): Buffer;
  from(buffer: ArrayBuffer | SharedArrayBuffer, offset?: number, length?: number): Buffer;
  from(bytes: ArrayLike<number> | Iterable<number> | Uint8Array): Buffer;
  of(...bytes: number[]): Buffer;
  alloc(size: number, fill?: string | number | Uint8Array, encoding?: BufferEncoding): Buffer;
  allocUnsafe(size: number): Buffer;
  allocUnsafeSlow(size: number): Buffer;
  concat(list: readonly Uint8Array[], length?: number): Buffer;
  byteLength(data: string | ArrayBuffer | SharedArrayBuffer | ArrayBufferView, encoding?: BufferEncoding): number;
  compare(a: Uint8Array, b: Uint8Array): -1 | 0 | 1;
  isBuffer(value: any): value is Buffer;
  isEncoding(name: string): name is BufferEncoding;
}
declare var Buffer: BufferConstructor;

// ---------------------------------------------------------------------------
// Timers

interface KithTimer {
  ref(): this;
  unref(): this;
  hasRef(): boolean;
  refresh(): this;
  close(): this;
  [Symbol.toPrimitive](): number;
  [Symbol.dispose](): void;
}

declare function setTimeout<A extends any[]>(callback: (...args: A) => void, ms?: number, ...args: A): KithTimer;
declare function setInterval<A extends any[]>(callback: (...args: A) => void, ms?: number, ...args: A): KithTimer;
declare function setImmediate<A extends any[]>(callback: (...args: A) => void, ...args: A): KithTimer;
declare function clearTimeout(timer: KithTimer | number | string | null | undefined): void;
declare function clearInterval(timer: KithTimer | number | string | null | undefined): void;
declare function clearImmediate(timer: KithTimer | number | string | null | undefined): void;
declare function queueMicrotask(callback: () => void): void;

// ---------------------------------------------------------------------------
// Web APIs

declare function structuredClone<T = any>(value: T, options?: { transfer?: any[] }): T;
declare function atob(data: string): string;
declare function btoa(data: string): string;

interface TextEncoderEncodeIntoResult {
  read: number;
  written: number;
}
interface TextEncoder {
  readonly encoding: string;
  encode(input?: string): Uint8Array<ArrayBuffer>;
  encodeInto(source: string, destination: Uint8Array): TextEncoderEncodeIntoResult;
}
declare var TextEncoder: {
  prototype: TextEncoder;
  new (): TextEncoder;
};

interface TextDecoderOptions {
  fatal?: boolean;
  ignoreBOM?: boolean;
}
interface TextDecodeOptions {
  stream?: boolean;
}
interface TextDecoder {
  readonly encoding: string;
  readonly fatal: boolean;
  readonly ignoreBOM: boolean;
  decode(input?: ArrayBuffer | SharedArrayBuffer | ArrayBufferView | null, options?: TextDecodeOptions): string;
}
declare var TextDecoder: {
  prototype: TextDecoder;
  new (label?: string, options?: TextDecoderOptions): TextDecoder;
};

interface DOMException extends Error {
  readonly name: string;
  readonly message: string;
  readonly code: number;
}
declare var DOMException: typeof globalThis extends { onmessage: any; DOMException: infer T } ? T : {
  prototype: DOMException;
  new (message?: string, name?: string): DOMException;
};

interface EventInit {
  bubbles?: boolean;
  cancelable?: boolean;
  composed?: boolean;
}
interface Event {
  readonly type: string;
  readonly target: EventTarget | null;
  readonly currentTarget: EventTarget | null;
  readonly cancelable: boolean;
  readonly defaultPrevented: boolean;
  readonly timeStamp: number;
  preventDefault(): void;
  stopPropagation(): void;
  stopImmediatePropagation(): void;
}
declare var Event: typeof globalThis extends { onmessage: any; Event: infer T } ? T : {
  prototype: Event;
  new (type: string, init?: EventInit): Event;
};
interface CustomEvent<T = any> extends Event {
  readonly detail: T;
}
declare var CustomEvent: typeof globalThis extends { onmessage: any; CustomEvent: infer T } ? T : {
  prototype: CustomEvent;
  new <T>(type: string, init?: EventInit & { detail?: T }): CustomEvent<T>;
};

interface AddEventListenerOptions {
  capture?: boolean;
  once?: boolean;
  signal?: AbortSignal;
}
interface EventTarget {
  addEventListener(type: string, listener: ((event: any) => void) | { handleEvent(event: any): void } | null, options?: AddEventListenerOptions | boolean): void;
  removeEventListener(type: string, listener: ((event: any) => void) | { handleEvent(event: any): void } | null, options?: { capture?: boolean } | boolean): void;
  dispatchEvent(event: Event): boolean;
}
declare var EventTarget: typeof globalThis extends { onmessage: any; EventTarget: infer T } ? T : {
  prototype: EventTarget;
  new (): EventTarget;
};

interface AbortSignal extends EventTarget {
  readonly aborted: boolean;
  readonly reason: any;
  onabort: ((this: AbortSignal, event: Event) => any) | null;
  throwIfAborted(): void;
}
declare var AbortSignal: typeof globalThis extends { onmessage: any; AbortSignal: infer T } ? T : {
  prototype: AbortSignal;
  new (): AbortSignal;
  abort(reason?: any): AbortSignal;
  any(signals: AbortSignal[]): AbortSignal;
  timeout(ms: number): AbortSignal;
};
interface AbortController {
  readonly signal: AbortSignal;
  abort(reason?: any): void;
}
declare var AbortController: typeof globalThis extends { onmessage: any; AbortController: infer T } ? T : {
  prototype: AbortController;
  new (): AbortController;
};

interface URLSearchParams extends Iterable<[string, string]> {
  readonly size: number;
  append(name: string, value: string): void;
  delete(name: string, value?: string): void;
  get(name: string): string | null;
  getAll(name: string): string[];
  has(name: string, value?: string): boolean;
  set(name: string, value: string): void;
  sort(): void;
  toString(): string;
  forEach(callback: (value: string, key: string, parent: URLSearchParams) => void, thisArg?: any): void;
  entries(): IterableIterator<[string, string]>;
  keys(): IterableIterator<string>;
  values(): IterableIterator<string>;
  [Symbol.iterator](): IterableIterator<[string, string]>;
}
declare var URLSearchParams: typeof globalThis extends { onmessage: any; URLSearchParams: infer T } ? T : {
  prototype: URLSearchParams;
  new (init?: string[][] | Record<string, string> | string | URLSearchParams): URLSearchParams;
};
interface URL {
  hash: string;
  host: string;
  hostname: string;
  href: string;
  readonly origin: string;
  password: string;
  pathname: string;
  port: string;
  protocol: string;
  search: string;
  readonly searchParams: URLSearchParams;
  username: string;
  toString(): string;
  toJSON(): string;
}
declare var URL: typeof globalThis extends { onmessage: any; URL: infer T } ? T : {
  prototype: URL;
  new (url: string | URL, base?: string | URL): URL;
  canParse(url: string | URL, base?: string | URL): boolean;
  parse(url: string | URL, base?: string | URL): URL | null;
};

interface Performance {
  readonly timeOrigin: number;
  now(): number;
  toJSON(): any;
}
declare var performance: typeof globalThis extends { onmessage: any; performance: infer T } ? T : Performance;

interface CryptoKey {
  readonly type: "secret" | "public" | "private";
  readonly extractable: boolean;
  readonly algorithm: KeyAlgorithm;
  readonly usages: ("decrypt" | "deriveBits" | "deriveKey" | "encrypt" | "sign" | "unwrapKey" | "verify" | "wrapKey")[];
}
interface KeyAlgorithm {
  name: string;
}
declare var CryptoKey: typeof globalThis extends { onmessage: any; CryptoKey: infer T } ? T : { prototype: CryptoKey; new (): CryptoKey };

type KithBytes = ArrayBuffer | ArrayBufferView;
type KithAlgorithm = string | { name: string; [parameter: string]: any };

/** The algorithms are HMAC, AES-GCM, AES-CBC, AES-CTR, AES-KW, RSASSA-PKCS1-v1_5, RSA-PSS, RSA-OAEP, ECDSA, ECDH, Ed25519, X25519, PBKDF2 and HKDF. */
interface SubtleCrypto {
  digest(algorithm: KithAlgorithm, data: KithBytes): Promise<ArrayBuffer>;
  sign(algorithm: KithAlgorithm, key: CryptoKey, data: KithBytes): Promise<ArrayBuffer>;
  verify(algorithm: KithAlgorithm, key: CryptoKey, signature: KithBytes, data: KithBytes): Promise<boolean>;
  encrypt(algorithm: KithAlgorithm, key: CryptoKey, data: KithBytes): Promise<ArrayBuffer>;
  decrypt(algorithm: KithAlgorithm, key: CryptoKey, data: KithBytes): Promise<ArrayBuffer>;
  /** Resolves to a CryptoKey, or to { publicKey, privateKey }. */
  generateKey(algorithm: KithAlgorithm, extractable: boolean, usages: readonly string[]): Promise<any>;
  importKey(format: string, data: any, algorithm: KithAlgorithm, extractable: boolean, usages: readonly string[]): Promise<CryptoKey>;
  exportKey(format: string, key: CryptoKey): Promise<any>;
  deriveBits(algorithm: KithAlgorithm, key: CryptoKey, length?: number | null): Promise<ArrayBuffer>;
  deriveKey(algorithm: KithAlgorithm, key: CryptoKey, derived: KithAlgorithm, extractable: boolean, usages: readonly string[]): Promise<CryptoKey>;
  wrapKey(format: string, key: CryptoKey, wrappingKey: CryptoKey, algorithm: KithAlgorithm): Promise<ArrayBuffer>;
  unwrapKey(format: string, wrapped: KithBytes, unwrappingKey: CryptoKey, algorithm: KithAlgorithm, keyAlgorithm: KithAlgorithm, extractable: boolean, usages: readonly string[]): Promise<CryptoKey>;
}

interface Crypto {
  readonly subtle: SubtleCrypto;
  getRandomValues<T extends ArrayBufferView>(array: T): T;
  randomUUID(): `${string}-${string}-${string}-${string}-${string}`;
}
declare var crypto: typeof globalThis extends { onmessage: any; crypto: infer T } ? T : Crypto;

interface Headers {
  append(name: string, value: string): void;
  delete(name: string): void;
  get(name: string): string | null;
  getSetCookie(): string[];
  has(name: string): boolean;
  set(name: string, value: string): void;
  forEach(callback: (value: string, name: string, headers: Headers) => void): void;
  entries(): IterableIterator<[string, string]>;
  keys(): IterableIterator<string>;
  values(): IterableIterator<string>;
  [Symbol.iterator](): IterableIterator<[string, string]>;
}
type KithHeaders = Headers | Iterable<readonly [string, string]> | { [name: string]: string };
declare var Headers: typeof globalThis extends { onmessage: any; Headers: infer T } ? T : { prototype: Headers; new (init?: KithHeaders): Headers };

interface KithRequestInit {
  method?: string;
  headers?: KithHeaders;
  /** A stream or another async iterable needs duplex, and cannot follow a redirect other than 303. */
  body?: string | KithBytes | URLSearchParams | AsyncIterable<string | KithBytes> | null;
  duplex?: "half";
  redirect?: "follow" | "manual" | "error";
  signal?: AbortSignal | null;
  /** For example "sha256-" and the digest of the decoded body in base64. */
  integrity?: string;
  referrer?: string;
  referrerPolicy?: "" | "no-referrer" | "no-referrer-when-downgrade" | "same-origin" | "origin" | "strict-origin" | "origin-when-cross-origin" | "strict-origin-when-cross-origin" | "unsafe-url";
  mode?: "cors" | "no-cors" | "same-origin";
  /** Scripts have no cache, so this only sets headers. */
  cache?: "default" | "no-store" | "reload" | "no-cache" | "force-cache" | "only-if-cached";
  credentials?: "omit" | "same-origin" | "include";
  keepalive?: boolean;
  priority?: "high" | "low" | "auto";
}
/** The part of a ReadableStream that scripts have. */
interface KithBodyStream extends AsyncIterable<Uint8Array> {
  getReader(): { read(): Promise<IteratorResult<Uint8Array, undefined>>; cancel(): Promise<void>; releaseLock(): void };
  cancel(): Promise<void>;
}
type KithBody = typeof globalThis extends { onmessage: any } ? {} : { readonly body: KithBodyStream | null };
interface Request extends KithBody {
  readonly headers: Headers;
  readonly bodyUsed: boolean;
  arrayBuffer(): Promise<ArrayBuffer>;
  bytes(): Promise<Uint8Array<ArrayBuffer>>;
  json(): Promise<any>;
  text(): Promise<string>;
  readonly url: string;
  readonly method: string;
  readonly signal: AbortSignal;
  clone(): Request;
}
declare var Request: typeof globalThis extends { onmessage: any; Request: infer T } ? T : { prototype: Request; new (input: string | URL | Request, init?: KithRequestInit): Request };

interface Response extends KithBody {
  readonly headers: Headers;
  readonly bodyUsed: boolean;
  arrayBuffer(): Promise<ArrayBuffer>;
  bytes(): Promise<Uint8Array<ArrayBuffer>>;
  json(): Promise<any>;
  text(): Promise<string>;
  readonly url: string;
  readonly status: number;
  readonly statusText: string;
  readonly ok: boolean;
  readonly redirected: boolean;
  clone(): Response;
}
declare var Response: typeof globalThis extends { onmessage: any; Response: infer T } ? T : {
  prototype: Response;
  new (body?: KithRequestInit["body"], init?: { status?: number; statusText?: string; headers?: KithHeaders }): Response;
  json(data: any, init?: { status?: number; statusText?: string; headers?: KithHeaders }): Response;
};

/** Sends an HTTP request. Requires kith run --allow-fetch. The whole response is received before the promise resolves. */
declare function fetch(input: string | URL | Request, init?: KithRequestInit): Promise<Response>;

interface ErrorConstructor {
  captureStackTrace(target: object, constructor?: Function): void;
  stackTraceLimit: number;
}

// ---------------------------------------------------------------------------
// Built-in modules, with or without the prefix "node:"

declare module "events" {
  type Listener = (...args: any[]) => void;
  export class EventEmitter {
    static EventEmitter: typeof EventEmitter;
    static defaultMaxListeners: number;
    static once(emitter: EventEmitter, event: string | symbol): Promise<any[]>;
    on(event: string | symbol, listener: Listener): this;
    once(event: string | symbol, listener: Listener): this;
    off(event: string | symbol, listener: Listener): this;
    addListener(event: string | symbol, listener: Listener): this;
    removeListener(event: string | symbol, listener: Listener): this;
    removeAllListeners(event?: string | symbol): this;
    prependListener(event: string | symbol, listener: Listener): this;
    prependOnceListener(event: string | symbol, listener: Listener): this;
    emit(event: string | symbol, ...args: any[]): boolean;
    eventNames(): (string | symbol)[];
    listeners(event: string | symbol): Function[];
    listenerCount(event: string | symbol): number;
    setMaxListeners(n: number): this;
    getMaxListeners(): number;
  }
  export function once(emitter: EventEmitter, event: string | symbol): Promise<any[]>;
  export default EventEmitter;
}
declare module "node:events" {
  export * from "events";
  export { default } from "events";
}

declare module "util" {
  export interface InspectOptions {
    depth?: number | null;
    colors?: boolean;
    compact?: boolean | number;
    breakLength?: number;
    showHidden?: boolean;
    sorted?: boolean | ((a: string, b: string) => number);
    maxArrayLength?: number | null;
    maxStringLength?: number | null;
    getters?: boolean | "get" | "set";
    customInspect?: boolean;
  }
  export function inspect(value: any, options?: InspectOptions): string;
  export namespace inspect {
    const custom: unique symbol;
  }
  export function format(format?: any, ...args: any[]): string;
  export function formatWithOptions(options: InspectOptions, format?: any, ...args: any[]): string;
  export function promisify(original: Function): (...args: any[]) => Promise<any>;
  export function callbackify(original: (...args: any[]) => Promise<any>): (...args: any[]) => void;
  export function isDeepStrictEqual(a: unknown, b: unknown): boolean;
  export function deprecate<T extends Function>(call: T, message: string): T;
  export function inherits(constructor: Function, superConstructor: Function): void;
  export const types: { [test: string]: (value: unknown) => boolean };
  export const TextEncoder: typeof globalThis.TextEncoder;
  export const TextDecoder: typeof globalThis.TextDecoder;
}
declare module "node:util" {
  export * from "util";
}

declare module "path" {
  export interface ParsedPath {
    root: string;
    dir: string;
    base: string;
    ext: string;
    name: string;
  }
  export const sep: string;
  export const delimiter: string;
  export function join(...parts: string[]): string;
  export function resolve(...parts: string[]): string;
  export function normalize(path: string): string;
  export function relative(from: string, to: string): string;
  export function isAbsolute(path: string): boolean;
  export function dirname(path: string): string;
  export function basename(path: string, suffix?: string): string;
  export function extname(path: string): string;
  export function parse(path: string): ParsedPath;
  export function format(path: Partial<ParsedPath>): string;
}
declare module "node:path" {
  export * from "path";
}
declare module "path/posix" {
  export * from "path";
}
declare module "node:path/posix" {
  export * from "path";
}

declare module "url" {
  export const URL: typeof globalThis.URL;
  export const URLSearchParams: typeof globalThis.URLSearchParams;
  export function fileURLToPath(url: string | InstanceType<typeof globalThis.URL>): string;
  export function pathToFileURL(path: string): InstanceType<typeof globalThis.URL>;
}
declare module "node:url" {
  export * from "url";
}

declare module "buffer" {
  const OurBuffer: BufferConstructor;
  export { OurBuffer as Buffer };
  export const atob: typeof globalThis.atob;
  export const btoa: typeof globalThis.btoa;
}
declare module "node:buffer" {
  export * from "buffer";
}

declare module "assert" {
  function assert(value: unknown, message?: string | Error): asserts value;
  namespace assert {
    class AssertionError extends Error {
      actual: unknown;
      expected: unknown;
      operator: string;
    }
    function ok(value: unknown, message?: string | Error): asserts value;
    function fail(message?: string | Error): never;
    function equal(actual: unknown, expected: unknown, message?: string | Error): void;
    function notEqual(actual: unknown, expected: unknown, message?: string | Error): void;
    function strictEqual<T>(actual: unknown, expected: T, message?: string | Error): asserts actual is T;
    function notStrictEqual(actual: unknown, expected: unknown, message?: string | Error): void;
    function deepEqual(actual: unknown, expected: unknown, message?: string | Error): void;
    function notDeepEqual(actual: unknown, expected: unknown, message?: string | Error): void;
    function deepStrictEqual<T>(actual: unknown, expected: T, message?: string | Error): asserts actual is T;
    function notDeepStrictEqual(actual: unknown, expected: unknown, message?: string | Error): void;
    function throws(call: () => unknown, expected?: any, message?: string | Error): void;
    function doesNotThrow(call: () => unknown, message?: string | Error): void;
    function rejects(call: Promise<unknown> | (() => Promise<unknown>), expected?: any, message?: string | Error): Promise<void>;
    function doesNotReject(call: Promise<unknown> | (() => Promise<unknown>), message?: string | Error): Promise<void>;
    function match(value: string, pattern: RegExp, message?: string | Error): void;
    function doesNotMatch(value: string, pattern: RegExp, message?: string | Error): void;
    function ifError(value: unknown): void;
    const strict: typeof assert;
  }
  export = assert;
}
declare module "node:assert" {
  import assert = require("assert");
  export = assert;
}
declare module "assert/strict" {
  import assert = require("assert");
  export = assert;
}
declare module "node:assert/strict" {
  import assert = require("assert");
  export = assert;
}

declare module "timers" {
  export const setTimeout: typeof globalThis.setTimeout;
  export const setInterval: typeof globalThis.setInterval;
  export const setImmediate: typeof globalThis.setImmediate;
  export const clearTimeout: typeof globalThis.clearTimeout;
  export const clearInterval: typeof globalThis.clearInterval;
  export const clearImmediate: typeof globalThis.clearImmediate;
}
declare module "node:timers" {
  export * from "timers";
}
declare module "timers/promises" {
  export function setTimeout<T = void>(ms?: number, value?: T, options?: { ref?: boolean; signal?: AbortSignal }): Promise<T>;
  export function setImmediate<T = void>(value?: T, options?: { ref?: boolean; signal?: AbortSignal }): Promise<T>;
  export function setInterval<T = void>(ms?: number, value?: T, options?: { ref?: boolean; signal?: AbortSignal }): AsyncIterable<T>;
}
declare module "node:timers/promises" {
  export * from "timers/promises";
}

declare module "string_decoder" {
  export class StringDecoder {
    constructor(encoding?: BufferEncoding);
    write(bytes: Uint8Array): string;
    end(bytes?: Uint8Array): string;
  }
}
declare module "node:string_decoder" {
  export * from "string_decoder";
}

declare module "process" {
  const process: KithProcess;
  export = process;
}
declare module "node:process" {
  const process: KithProcess;
  export = process;
}

declare module "crypto" {
  type Data = string | ArrayBuffer | ArrayBufferView;
  type Callback<T> = (error: Error | null, result: T) => void;
  export class Hash {
    update(data: Data, encoding?: BufferEncoding): this;
    digest(): Buffer;
    digest(encoding: BufferEncoding): string;
    copy(options?: { outputLength?: number }): Hash;
  }
  export class Hmac extends Hash {}
  interface KeyEncoding {
    /** "pem", "der" or "jwk"; for a secret key "buffer" or "jwk". */
    format?: string;
    /** "pkcs8", "spki", "pkcs1" or "sec1". */
    type?: string;
    /** "aes-128-cbc", "aes-192-cbc" or "aes-256-cbc". It encrypts a private key with the passphrase. */
    cipher?: string;
    passphrase?: Data;
    encoding?: BufferEncoding;
  }
  export class KeyObject {
    static from(key: CryptoKey): KeyObject;
    readonly type: "secret" | "public" | "private";
    readonly symmetricKeySize?: number;
    readonly asymmetricKeyType?: string;
    readonly asymmetricKeyDetails?: { modulusLength?: number; publicExponent?: bigint; namedCurve?: string };
    export(options?: KeyEncoding): any;
    equals(other: KeyObject): boolean;
  }
  type Key = Data | KeyObject | CryptoKey | {
    key: any; format?: string; type?: string; passphrase?: Data; encoding?: BufferEncoding;
    padding?: number; saltLength?: number; dsaEncoding?: "der" | "ieee-p1363";
  };
  export class Sign {
    update(data: Data, encoding?: BufferEncoding): this;
    sign(key: Key): Buffer;
    sign(key: Key, encoding: BufferEncoding): string;
  }
  export class Verify {
    update(data: Data, encoding?: BufferEncoding): this;
    verify(key: Key, signature: Data, encoding?: BufferEncoding): boolean;
  }
  interface PairOptions {
    modulusLength?: number;
    publicExponent?: number;
    namedCurve?: string;
    paramEncoding?: "named";
    publicKeyEncoding?: { format: string; type?: string };
    privateKeyEncoding?: KeyEncoding;
  }
  export function createHash(algorithm: string, options?: { outputLength?: number }): Hash;
  export function createHmac(algorithm: string, key: Data | KeyObject | CryptoKey, options?: { encoding?: BufferEncoding }): Hmac;
  export function hash(algorithm: string, data: Data, encoding?: BufferEncoding): string;
  export function getHashes(): string[];
  export function getCurves(): string[];
  export function createSecretKey(key: Data, encoding?: BufferEncoding): KeyObject;
  export function createPrivateKey(key: Key): KeyObject;
  export function createPublicKey(key: Key): KeyObject;
  export function generateKeyPairSync(type: "rsa" | "ec" | "ed25519" | "x25519", options?: PairOptions): { publicKey: any; privateKey: any };
  export function generateKeyPair(type: "rsa" | "ec" | "ed25519" | "x25519", options: PairOptions, callback: (error: Error | null, publicKey: any, privateKey: any) => void): void;
  export function createSign(algorithm: string): Sign;
  export function createVerify(algorithm: string): Verify;
  export function sign(algorithm: string | null | undefined, data: Data, key: Key): Buffer;
  export function sign(algorithm: string | null | undefined, data: Data, key: Key, callback: Callback<Buffer>): void;
  export function verify(algorithm: string | null | undefined, data: Data, key: Key, signature: Data): boolean;
  export function verify(algorithm: string | null | undefined, data: Data, key: Key, signature: Data, callback: Callback<boolean>): void;
  export function pbkdf2Sync(password: Data, salt: Data, iterations: number, length: number, algorithm: string): Buffer;
  export function pbkdf2(password: Data, salt: Data, iterations: number, length: number, algorithm: string, callback: Callback<Buffer>): void;
  export function hkdfSync(algorithm: string, key: Data | KeyObject, salt: Data, info: Data, length: number): ArrayBuffer;
  export function hkdf(algorithm: string, key: Data | KeyObject, salt: Data, info: Data, length: number, callback: Callback<ArrayBuffer>): void;
  export function randomBytes(size: number): Buffer;
  export function randomBytes(size: number, callback: Callback<Buffer>): void;
  export function randomInt(max: number): number;
  export function randomInt(min: number, max: number): number;
  /** The offset and the size count elements, not bytes. */
  export function randomFillSync<T extends KithBytes>(target: T, offset?: number, size?: number): T;
  export function randomUUID(options?: { disableEntropyCache?: boolean }): string;
  export function getRandomValues<T extends ArrayBufferView>(array: T): T;
  export function timingSafeEqual(a: KithBytes, b: KithBytes): boolean;
  export const constants: { readonly [name: string]: number };
  export const webcrypto: Crypto;
  export const subtle: SubtleCrypto;
}
declare module "node:crypto" {
  export * from "crypto";
}

declare module "stream" {
  import { EventEmitter } from "events";
  export class Stream extends EventEmitter {
    pipe<T>(target: T, options?: { end?: boolean }): T;
  }
  export class Readable extends Stream {
    static from(items: Iterable<any> | AsyncIterable<any>, options?: any): Readable;
    constructor(options?: any);
    push(chunk: any, encoding?: BufferEncoding): boolean;
    read(size?: number): any;
    pause(): this;
    resume(): this;
    setEncoding(encoding: BufferEncoding): this;
    destroy(error?: Error): this;
    readonly destroyed: boolean;
    readonly readableEnded: boolean;
    [Symbol.asyncIterator](): AsyncIterableIterator<any>;
  }
  export class Writable extends Stream {
    constructor(options?: any);
    write(chunk: any, callback?: (error?: Error | null) => void): boolean;
    write(chunk: any, encoding: BufferEncoding, callback?: (error?: Error | null) => void): boolean;
    end(chunk?: any, callback?: () => void): this;
    destroy(error?: Error): this;
    readonly destroyed: boolean;
    readonly writableEnded: boolean;
    readonly writableNeedDrain: boolean;
  }
  export class Duplex extends Readable {
    write(chunk: any, encoding?: any, callback?: any): boolean;
    end(chunk?: any, callback?: () => void): this;
  }
  export class Transform extends Duplex {}
  export class PassThrough extends Transform {}
  export function pipeline(...streamsAndCallback: any[]): any;
  export function finished(stream: any, callback: (error?: Error | null) => void): () => void;
  export const promises: typeof import("stream/promises");
  export default Stream;
}
declare module "node:stream" {
  export * from "stream";
  export { default } from "stream";
}
declare module "stream/promises" {
  export function pipeline(...streams: any[]): Promise<void>;
  export function finished(stream: any, options?: any): Promise<void>;
}
declare module "node:stream/promises" {
  export * from "stream/promises";
}

/** Files other than standard output and standard error require kith run --allow-files. */
declare module "fs" {
  type Path = string | URL | Uint8Array;
  /** Permissions, as a number or an octal string. */
  type Mode = number | string;
  type Encoding = BufferEncoding | { encoding?: BufferEncoding | null; flag?: string | number; mode?: Mode; flush?: boolean; signal?: AbortSignal } | null;
  interface Entry {
    isFile(): boolean;
    isDirectory(): boolean;
    isSymbolicLink(): boolean;
  }
  export interface Dirent extends Entry {
    readonly name: string;
    readonly parentPath: string;
  }
  export interface Stats<N = number> extends Entry {
    readonly size: N;
    readonly mode: N;
    readonly mtime: Date;
    readonly mtimeMs: N;
  }
  interface Span {
    offset?: number;
    length?: number;
    position?: number | bigint | null;
  }
  interface StreamOptions {
    flags?: string | number;
    mode?: Mode;
    encoding?: BufferEncoding;
    fd?: number;
    start?: number;
    autoClose?: boolean;
    emitClose?: boolean;
    highWaterMark?: number;
    signal?: AbortSignal;
    /** Replaces the functions open, read, write, fsync and close. */
    fs?: object;
  }
  interface FileStream {
    readonly path?: string | Buffer;
    close(callback?: (error?: Error | null) => void): void;
  }
  export function existsSync(path: Path): boolean;
  export function accessSync(path: Path, mode?: number): void;
  export function readFileSync(path: Path | number, options?: { flag?: string | number } | null): Buffer;
  export function readFileSync(path: Path | number, options: Encoding): string;
  export function writeFileSync(path: Path | number, data: string | ArrayBufferView, options?: Encoding): void;
  export function appendFileSync(path: Path | number, data: string | ArrayBufferView, options?: Encoding): void;
  export function copyFileSync(from: Path, to: Path, mode?: number): void;
  export function statSync(path: Path, options: { bigint: true; throwIfNoEntry: false }): Stats<bigint> | undefined;
  export function statSync(path: Path, options: { bigint: true }): Stats<bigint>;
  export function statSync(path: Path, options: { throwIfNoEntry: false }): Stats | undefined;
  export function statSync(path: Path): Stats;
  export const lstatSync: typeof statSync;
  export function readdirSync(path: Path, options?: BufferEncoding | { encoding?: BufferEncoding; recursive?: boolean; withFileTypes?: false }): string[];
  export function readdirSync(path: Path, options: "buffer" | { encoding: "buffer"; recursive?: boolean }): Buffer[];
  export function readdirSync(path: Path, options: { withFileTypes: true; recursive?: boolean }): Dirent[];
  /** With recursive, it returns the path of the first directory that it has created, or undefined. */
  export function mkdirSync(path: Path, options?: Mode | { recursive?: boolean; mode?: Mode }): any;
  export function rmdirSync(path: Path): void;
  export function rmSync(path: Path, options?: { recursive?: boolean; force?: boolean; maxRetries?: number; retryDelay?: number }): void;
  export function unlinkSync(path: Path): void;
  export function renameSync(from: Path, to: Path): void;
  export function openSync(path: Path, flags?: string | number, mode?: Mode): number;
  export function closeSync(fd: number): void;
  export function fsyncSync(fd: number): void;
  export function fstatSync(fd: number, options: { bigint: true }): Stats<bigint>;
  export function fstatSync(fd: number): Stats;
  export function readSync(fd: number, buffer: ArrayBufferView, offset?: number, length?: number, position?: number | bigint | null): number;
  export function readSync(fd: number, buffer: ArrayBufferView, options: Span): number;
  export function writeSync(fd: number, data: string | ArrayBufferView, ...position: any[]): number;
  /** The functions above also exist without Sync. Then the last argument is a callback. */
  export const readFile: (...args: any[]) => void, writeFile: typeof readFile, appendFile: typeof readFile, copyFile: typeof readFile,
    stat: typeof readFile, lstat: typeof readFile, access: typeof readFile, readdir: typeof readFile, mkdir: typeof readFile,
    rmdir: typeof readFile, rm: typeof readFile, unlink: typeof readFile, rename: typeof readFile, open: typeof readFile,
    close: typeof readFile, fsync: typeof readFile, fstat: typeof readFile, read: typeof readFile, write: typeof readFile;
  export function createReadStream(path: Path | null, options?: BufferEncoding | (StreamOptions & { end?: number })): import("stream").Readable & FileStream & { readonly bytesRead: number };
  export function createWriteStream(path: Path | null, options?: BufferEncoding | (StreamOptions & { flush?: boolean })): import("stream").Writable & FileStream & { readonly bytesWritten: number };
  export const promises: typeof import("fs/promises");
  export const constants: { readonly [name: string]: number };
}
declare module "node:fs" {
  export * from "fs";
}
declare module "fs/promises" {
  import type { Dirent, Encoding, Mode, Path, Stats } from "fs";
  type Data = string | ArrayBufferView | Iterable<string | ArrayBufferView> | AsyncIterable<string | ArrayBufferView>;
  export function access(path: Path, mode?: number): Promise<void>;
  export function readFile(path: Path, options?: { flag?: string | number; signal?: AbortSignal } | null): Promise<Buffer>;
  export function readFile(path: Path, options: Encoding): Promise<string>;
  export function writeFile(path: Path, data: Data, options?: Encoding): Promise<void>;
  export function appendFile(path: Path, data: Data, options?: Encoding): Promise<void>;
  export function copyFile(from: Path, to: Path, mode?: number): Promise<void>;
  export function stat(path: Path, options: { bigint: true }): Promise<Stats<bigint>>;
  export function stat(path: Path): Promise<Stats>;
  export const lstat: typeof stat;
  export function readdir(path: Path, options?: BufferEncoding | { encoding?: BufferEncoding; recursive?: boolean; withFileTypes?: false }): Promise<string[]>;
  export function readdir(path: Path, options: "buffer" | { encoding: "buffer"; recursive?: boolean }): Promise<Buffer[]>;
  export function readdir(path: Path, options: { withFileTypes: true; recursive?: boolean }): Promise<Dirent[]>;
  export function mkdir(path: Path, options?: Mode | { recursive?: boolean; mode?: Mode }): Promise<any>;
  export function rmdir(path: Path): Promise<void>;
  export function rm(path: Path, options?: { recursive?: boolean; force?: boolean; maxRetries?: number; retryDelay?: number }): Promise<void>;
  export function unlink(path: Path): Promise<void>;
  export function rename(from: Path, to: Path): Promise<void>;
  export const constants: typeof import("fs").constants;
}
declare module "node:fs/promises" {
  export * from "fs/promises";
}

declare module "os" {
  export const EOL: string;
  export const devNull: string;
  export const constants: { readonly signals: { readonly [name: string]: number } };
  export function arch(): string;
  export function availableParallelism(): number;
  export function cpus(): { model: string; speed: number }[];
  export function endianness(): "LE" | "BE";
  export function homedir(): string;
  export function hostname(): string;
  export function machine(): string;
  export function platform(): string;
  export function tmpdir(): string;
  export function type(): string;
  export function uptime(): number;
  export function userInfo(): { uid: number; gid: number; username: string; homedir: string; shell: null };
}
declare module "node:os" {
  export * from "os";
}

declare module "tty" {
  export function isatty(fd: number): boolean;
}
declare module "node:tty" {
  export * from "tty";
}

declare module "querystring" {
  type Values = { [name: string]: string | string[] | undefined };
  export function parse(text: string, separator?: string | null, equals?: string | null, options?: { maxKeys?: number; decodeURIComponent?: (text: string) => string }): Values;
  export function stringify(values: { [name: string]: any }, separator?: string | null, equals?: string | null, options?: { encodeURIComponent?: (text: string) => string }): string;
  export function escape(text: string): string;
  export function unescape(text: string): string;
  export { parse as decode, stringify as encode };
}
declare module "node:querystring" {
  export * from "querystring";
}
