// The modules that kith-p2p/register provides. Add "kith-p2p/register" to "types" in tsconfig.json.
declare module "native/js_p2p.js" {
  export { P2PClientNat, P2PConnection, P2PNat, P2PServiceNat, P2PSubscription, p2pConfigDefault } from "kith-p2p";
}

declare module "p2p_pid.js" {
  export { openPid } from "kith-p2p";
}
