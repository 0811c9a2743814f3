// Compiled, not run: the types of kith-p2p in a CommonJS module, and of the modules that register provides.
import kith = require("kith-p2p");
import registered = require("native/js_p2p.js");
import pid = require("p2p_pid.js");

const { P2PNat, P2PClientNat, p2pConfigDefault, openPid } = kith;

async function main(): Promise<void> {
  const p2p = await P2PNat.startP2P({ ...p2pConfigDefault, local_host: "127.0.0.1:0" });
  await p2p.start_port(8080, "upper", 2, openPid(1, "./handle.js", "handle"));
  await p2p.start_port(8081, "echo", 2, (msg, reply) => (reply.index > 0 ? msg : undefined));
  const client = await p2p.connect("b", 8080);
  if (client instanceof P2PClientNat) console.log((await client.request(0, "hello")).length);
  console.log((await client.request(7, "hello")).index + 1);
  await p2p.start_port(8082, "tenant", 2, (_, { header, signal }) => (signal.aborted ? "" : header.tenant));
  await client.request(0, "hello", { timeout: 500, signal: AbortSignal.timeout(100), header: { tenant: "t1" } });
  await p2p.service("log").sendAll("hello", { header: { tenant: "t1" } });
  process.stdin.pipe((await p2p.dial("b", 7)).stream());
  p2p.on("member", (member) => member.ports.map((port) => port.mode + 1)).on("close", ({ reason }) => reason);
  console.log(registered.P2PNat === P2PNat, pid.openPid === openPid);
}

void main();
