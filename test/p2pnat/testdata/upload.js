// Uploads some MiB with pipeline from one node to another, whose handler is slow. It prints the bytes that have arrived, and by
// how many the source was ahead at most. Then it waits to be stopped.
const { Readable, Writable } = require("node:stream");
const { pipeline } = require("node:stream/promises");
const { P2PNat } = require("native/js_p2p.js");

const size = Number(process.argv[2]) * 2 ** 20;
const timeout = 600_000;
let [produced, received, ahead] = [0, 0, 0];

/** @param {string} name */
const start = (name, seed_host = "") =>
  P2PNat.startP2P({ ca_cert_file: "ca.pem", cert_file: `${name}.crt`, key_file: `${name}.key`, local_host: "127.0.0.1:0", seed_host });

function* source() {
  for (; produced < size; produced += 1 << 16) {
    ahead = Math.max(ahead, produced - received);
    yield Buffer.alloc(1 << 16);
  }
}

/** Pauses after each MiB, and for longer after the first. @param {Buffer} chunk @param {string} _ @param {() => void} done */
function write(chunk, _, done) {
  const before = received >>> 20;
  received += chunk.length;
  if (received >>> 20 === before) done();
  else setTimeout(done, before === 0 ? 1000 : 1);
}

async function main() {
  const a = await start("a");
  await a.listen(1, "upload", async (connection) => {
    await pipeline(connection.stream(), new Writable({ write }));
    await connection.end(String(received));
  });
  const b = await start("b", a.members()[0].address);
  const connection = await b.dial("a", 1, timeout);
  await pipeline(Readable.from(source()), connection.stream());
  console.log(`${Buffer.from(await connection.read())} ${ahead}`);
}

main();
