// A member with traffic, for the tests of the page: kith run member.js JSON [fails]
const { P2PNat } = require("native/js_p2p.js");

const ports = {8080: "orders", 8081: "audit", 9000: "telemetry"};
const p2p = await P2PNat.startP2P(process.argv[2]);
const fails = process.argv[3] === "fails";
const timeout = fails ? 60000 : 1000; // a timeout would lower the share of errors
const answer = fails ? () => { throw new Error("test"); } : msg => msg;
for (const number in ports) await p2p.start_port(Number(number), ports[number], 2, answer);

for (let i = 0; ; i++) {
  const name = Object.values(ports)[i % 3];
  await p2p.service(name).request("hello", timeout).catch(() => {}); // also fails while this node is cut off
  await new Promise(resolve => setTimeout(resolve, 20));
}
