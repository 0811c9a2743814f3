// The modules that kith-p2p/register provides. Add "kith-p2p/register" to "types" in tsconfig.json.
// The types have the same names as in the output of `kith types`.
declare module "native/js_p2p.js" {
  import type * as kith from "kith-p2p";

  export type {
    CallOptions,
    DialOptions,
    Gap,
    Header,
    InlineHandler,
    MessageOptions,
    NatHandler as Handler,
    P2PConfig,
    P2PError,
    P2PEvents,
    P2PMember as Member,
    P2PMemberReply,
    P2PProvider,
    P2PReply as Reply,
    Payload,
    Pid,
    PortOptions,
    SubscribeOptions,
  } from "kith-p2p";
  export { P2PClientNat, P2PConnection, P2PNat, P2PServiceNat, P2PSubscription, p2pConfigDefault } from "kith-p2p";
  export type ConnectionHandler = (connection: kith.P2PConnection) => unknown;
  export type ErrorCode = NonNullable<kith.P2PError["code"]>;
  export type Mode = 1 | 2 | 3;
  export type NodeID = string;
  export type TopicMessage = kith.TopicMessage<Uint8Array>;
}

declare module "p2p_pid.js" {
  export { openPid } from "kith-p2p";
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
