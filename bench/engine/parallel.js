// Prints how much more two VMs of kith run compute than one. Start it with engine/run, on two idle cores.
const { P2PNat } = require("native/js_p2p.js");
const { openPid } = require("p2p_pid.js");

/** @type {(clients: import("native/js_p2p.js").P2PClientNat[]) => Promise<number>} Calls per second. */
async function rate(clients) {
  const began = performance.now();
  await Promise.all(clients.map((client) => client.request(0, "", 60_000)));
  return (1000 * clients.length) / (performance.now() - began);
}

async function main() {
  const p2p = await P2PNat.startP2P({ ca_cert_file: "ca.pem", cert_file: "a.crt", key_file: "a.key", local_host: "127.0.0.1:0" });
  const clients = [];
  for (const vm of [1, 2]) {
    await p2p.start_port(vm, `compute${vm}`, 2, openPid(vm, "./compute.js", "compute"));
    clients.push(await p2p.connect("self", vm));
  }
  const ratios = [];
  for (let round = 0; round < 7; round++) ratios.push((await rate(clients)) / (await rate(clients.slice(1))));
  const [least, , , median, , , most] = ratios.sort((a, b) => a - b).map((ratio) => ratio.toFixed(2));
  console.log(`rate of two VMs ÷ one: ${median} (from ${least} to ${most})`);
  await p2p.close();
}

main();
