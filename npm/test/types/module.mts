// Compiled, not run: the types of kith-p2p in an ES module.
import * as otel from "@opentelemetry/api";
import { binaryPath, type Connection, type KithError, type Member, Node, otelTracer, setTracer } from "kith-p2p";

const node: Node = await Node.start({ ca_cert_file: "ca.pem", cert_file: "a.crt", key_file: "a.key", seeds: ["10.0.0.1:24080"] });
await Node.start({ invitation: "kith1_…", invitation_name: "db-0" });
await Node.start({ invitation_file: "token", local_host: "0.0.0.0:0" });
// @ts-expect-error: a node needs its files or an invitation
await Node.start({ local_host: "0.0.0.0:0" });
const members: readonly Member[] = node.members();
node.on("member", (member) => member.name.toUpperCase());
node.on("close", (reason: KithError) => reason.code);

const port = await node.serve(8080, { name: "upper" }, async (message) => message.data.toString().toUpperCase());
await node.serve(8081, { name: "log", mode: "send" }, (message) => console.log(message.caller, message.signal.aborted));
await node.serve(7, { name: "echo", mode: "stream" }, (connection: Connection) => connection.pipe(connection));
// @ts-expect-error: a number is no reply
await node.serve(8082, { name: "wrong" }, () => 5);
// @ts-expect-error: there is no such mode
await node.serve(8082, { name: "wrong", mode: "both" }, () => "");

const reply: Buffer = await node.request("b", 8080, "hello", { timeout: 500, signal: AbortSignal.timeout(1000) });
await node.send("b", 8081, new Uint8Array(reply));
for await (const chunk of await node.dial("b", 7)) console.log(chunk);
for await (const all of node.watch()) if (all.length > members.length) break;
const cache = node.service("cache");
for await (const r of cache.requestAll("stats", { timeout: 500 })) console.log(r.name, r.error ? r.error.code : r.data.length);
await cache.requestTo((await cache.owners("k"))[1]?.name ?? "self", await cache.requestKey("k", "get"));
// @ts-expect-error: a key is a string
await cache.requestKey(7, "get");
await node.publish("orders.new", reply);
await node.flush({ timeout: 500 });
for await (const m of await node.subscribe("orders.*", { onGap: (gap) => gap.count > 0 && gap.reason === "slow" })) {
  console.log(m.topic.length + m.seq, m.data.readUInt8());
}
// @ts-expect-error: a number is no message
await node.publish("orders.new", 5);
await node.serve(8083, { name: "tenant" }, (message) => message.header.tenant);
await cache.sendAll(await node.metrics(), { header: { tenant: "t1" } });
// @ts-expect-error: a value is a string
await node.send("b", 8081, "", { header: { tenant: 1 } });
setTracer((call, next) => next({ via: call.service }));
setTracer(otelTracer(otel));
await port.close();
await node.close();
await node.serve(1, { name: binaryPath(), share: "app" }, () => "");
