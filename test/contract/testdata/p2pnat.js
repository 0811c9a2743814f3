// The driver of P2PNat, in both runtimes.
const { converse, drive, flood, name, obey, perform } = require("./driver.js");

drive(async (config) => {
  const p2p = await require("native/js_p2p.js").P2PNat.startP2P(config);
  const handle = (data, { caller, deadline, header, signal }) => perform({ data, caller, deadline, header, signal });
  await p2p.listen(5, `${name}-5`, (connection) => converse(connection, connection[Symbol.asyncIterator]()));
  await p2p.start_port(4, `${name}-4`, 3, handle);
  await p2p.start_port(3, `${name}-3`, 1, handle);
  await p2p.start_port(2, `${name}-2`, 2, handle);
  await p2p.start_port(1, `${name}-1`, 2, obey);

  const clients = new Map();
  async function client({ Peer, Port, Timeout }) {
    if (!clients.has(`${Peer}:${Port}`)) clients.set(`${Peer}:${Port}`, await p2p.connect(Peer, Port, Timeout));
    return clients.get(`${Peer}:${Port}`);
  }

  const held = [];
  const endings = {
    async end(connection) {
      await connection.end();
      for await (const _ of connection);
    },
    "end, leave"(connection) {
      using own = connection;
      own.end(" ".repeat(4 << 20)); // which is still on its way when the block ends
    },
    "give up"(connection) {
      connection.write("tail".padStart(4 << 20));
      return endings.end(connection);
    },
    close: (connection) => connection.close(),
    reset: (connection) => connection.reset(),
    async throw(connection) {
      using _ = connection;
      await Promise.reject(new Error("the disk has failed"));
    },
    async "read, leave"(connection) {
      using own = connection;
      for await (const _ of own);
    },
    forget() {},
    hold: (connection) => held.push(connection),
  };

  const unknown = { timeOut: 1 };
  const peer = { Peer: "peer", Port: 3, Timeout: 60_000 };
  const mistakes = {
    "option of send": async () => (await client(peer)).send("{}", unknown),
    "option of a service": () => p2p.service("peer-3").send("{}", unknown),
    "option of sendAll": () => p2p.service("peer-3").sendAll("{}", unknown),
    "option of publish": () => p2p.publish("news", "", unknown),
    "option of dial": () => p2p.dial("peer", 5, unknown),
    "option of flush": () => p2p.flush(unknown),
    "option of subscribe": () => p2p.subscribe("news", unknown),
    "option of a port": () => p2p.start_port(9, "nine", 3, handle, unknown),
    "type of the options": () => p2p.start_port(9, "nine", 3, handle, 100),
    "type of a signal": () => p2p.flush({ signal: "stop" }),
    "type of data": async () => (await client(peer)).send(7),
    "type of a handler": () => p2p.start_port(9, "nine", 2, "handle"),
    "type of a service": () => p2p.service(7),
    "type of a listener": () => p2p.on("leave", 7),
    "negative timeout": () => p2p.flush({ timeout: -1 }),
    "port 70000": () => p2p.start_port(70_000, "nine", 2, handle),
    "unknown mode": () => p2p.start_port(9, "nine", 7, handle),
    "port in use": () => p2p.start_port(2, "again", 2, handle),
  };

  return {
    request: async (order, data, signal) =>
      (await client(order)).request(0, data, { timeout: order.Timeout, header: order.Header, signal }),
    async sender(order) {
      const target = order.How === "" ? await client(order) : p2p.service(`${order.Peer}-${order.Port}`);
      return (data) => target[order.How === "all" ? "sendAll" : "send"](data, order.Header && { header: order.Header });
    },
    async upload({ Peer, Port, How, Timeout }, data) {
      const connection = await p2p.dial(Peer, Port, Timeout);
      await connection.write(data);
      await connection.read();
      await connection.write("half");
      await endings[How](connection);
    },
    async flood(order) {
      using connection = await p2p.dial(order.Peer, order.Port, order.Timeout);
      return await flood(order, (data) => connection.write(data), connection);
    },
    async dial({ Peer, Port }) {
      using _ = await p2p.dial(Peer, Port);
    },
    once: (event, listener) => p2p.once(event, listener),
    publish: ({ Key }, data) => p2p.publish(Key, data),
    subscription: (pattern, options) => p2p.subscribe(pattern, options),
    set: ({ Key }, data) => p2p.set(Key, data),
    flush: ({ Timeout }) => p2p.flush({ timeout: Timeout }),
    mistake: async ({ How }) => void (await mistakes[How]()),
    scene: async (order) => String((await require("./scenes.js").scenes[order.How](p2p, order)) ?? ""),
    close: () => p2p.close(),
  };
});
