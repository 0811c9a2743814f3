// close waits for a message that takes 24 s at the 1 Mbit/s of the loopback interface. It runs beside runtimes.mjs.
import assert from "node:assert/strict";
import { Node } from "kith-p2p";

/** @param {string} name */
const pki = (name) => ({ ca_cert_file: "pki/ca.pem", cert_file: `pki/${name}.crt`, key_file: `pki/${name}.key` });

const receiver = await Node.start({ ...pki("a"), local_host: "127.0.0.1:0" });
const sizes = [];
await receiver.serve(1, { name: "photos", mode: "send" }, (m) => void sizes.push(m.data.length));
const sender = await Node.start({ ...pki("b"), local_host: "127.0.0.1:0", seed_host: receiver.address });
await sender.send("a", 1, "", { timeout: 600_000 });
await Promise.all([sender.send("a", 1, Buffer.alloc(3e6)), sender.close()]);
await receiver.close();
assert.deepEqual(sizes, [0, 3e6]);
