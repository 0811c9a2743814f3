/** Writes a number into the first bytes of a message. */
exports.numbered = (data, number) => {
  new DataView(data.buffer).setUint32(0, number);
  return data;
};

/** Calls send without waiting, each time with the same buffer. */
exports.burst = (count, size, send) => {
  const data = new Uint8Array(size);
  for (let i = 0; i < count; i++) send(exports.numbered(data, i), i);
};

/** Begins a burst in a VM of openPid. */
exports.handle = async (reply, msg) => {
  const [port, count, size] = JSON.parse(String(Buffer.from(msg)));
  const client = await reply.p2p.connect("a", port, 600_000);
  exports.burst(count, size, (data) => client.send(data));
  return "";
};

/** Replies with the number of its port. */
exports.ownPort = (reply) => String(reply.service.port);
