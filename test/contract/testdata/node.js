// The driver of the API Node.
const { promisify } = require("node:util");
const { converse, drive, flood, name, obey, perform } = require("./driver.js");

drive(async (config) => {
  const { Node } = require("kith-p2p");
  const attaches = !config.startsWith("{");
  const node = await (attaches ? Node.attach(config) : Node.start(config));
  if (attaches) node.on("close", ({ code }) => console.log("lost", code));
  await node.serve(5, { name: `${name}-5`, mode: "stream" }, (c) => converse(c, c.iterator({ destroyOnReturn: false })));
  await node.serve(4, { name: `${name}-4`, mode: "unreliable" }, perform);
  await node.serve(3, { name: `${name}-3`, mode: "send" }, perform);
  await node.serve(2, { name: `${name}-2` }, perform);
  await node.serve(1, { name: `${name}-1` }, ({ data }) => obey(data));

  const endings = {
    async end(connection, chunks) {
      connection.end();
      for await (const _ of chunks);
    },
    async "end, leave"(connection) {
      await using _ = connection;
      await new Promise((resolve) => connection.end(resolve));
    },
    "give up"(connection, chunks) {
      connection.write("tail".padStart(4 << 20));
      return endings.end(connection, chunks);
    },
    close: (connection) => connection.destroy(),
    reset: (connection) => connection.destroy(new Error("planned")),
    async throw(connection) {
      await using _ = connection;
      await Promise.reject(new Error("the disk has failed"));
    },
    async "read, leave"(connection, chunks) {
      await using _ = connection;
      for await (const _ of chunks);
    },
    hold() {},
  };

  const unknown = { timeOut: 1 };
  const mistakes = {
    "option of send": () => node.send("peer", 3, "{}", unknown),
    "option of a service": () => node.service("peer-3").send("{}", unknown),
    "option of sendAll": () => node.service("peer-3").sendAll("{}", unknown),
    "option of publish": () => node.publish("news", "", unknown),
    "option of dial": () => node.dial("peer", 5, unknown),
    "option of flush": () => node.flush(unknown),
    "option of subscribe": () => node.subscribe("news", unknown),
    "option of a port": () => node.serve(9, { name: "nine", ...unknown }, perform),
    "type of the options": () => node.serve(9, 100, perform),
    "type of a signal": () => node.flush({ signal: "stop" }),
    "type of data": () => node.send("peer", 3, 7),
    "type of a handler": () => node.serve(9, { name: "nine" }, "perform"),
    "type of a service": () => node.service(7),
    "type of a listener": () => node.subscribe("news", { onGap: 7 }),
    "negative timeout": () => node.flush({ timeout: -1 }),
    "port 70000": () => node.serve(70_000, { name: "nine" }, perform),
    "unknown mode": () => node.serve(9, { name: "nine", mode: "seven" }, perform),
    "port in use": () => node.serve(2, { name: "again" }, perform),
  };

  return {
    request: ({ Peer, Port, Timeout, Header }, data, signal) =>
      node.request(Peer, Port, data, { timeout: Timeout, header: Header, signal }),
    sender({ Peer, Port, How, Header: header }) {
      if (How === "") return (data) => node.send(Peer, Port, data, { header });
      return (data) => node.service(`${Peer}-${Port}`)[How === "all" ? "sendAll" : "send"](data, { header });
    },
    async upload({ Peer, Port, How, Timeout }, data) {
      const connection = (await node.dial(Peer, Port, { timeout: Timeout })).on("error", () => {});
      const chunks = connection.iterator({ destroyOnReturn: false });
      connection.write(data);
      await chunks.next();
      await new Promise((resolve) => connection.write("half", resolve));
      await endings[How](connection, chunks);
    },
    async flood(order) {
      const connection = (await node.dial(order.Peer, order.Port, { timeout: order.Timeout })).on("error", () => {});
      return flood(order, promisify(connection.write).bind(connection), connection.iterator({ destroyOnReturn: false }));
    },
    async dial({ Peer, Port }) {
      await using _ = (await node.dial(Peer, Port)).on("error", () => {});
    },
    once: (event, listener) => node.once(event, listener),
    publish: ({ Key }, data) => node.publish(Key, data),
    subscription: (pattern, options) => node.subscribe(pattern, options),
    set: ({ Key }, data) => node.set(Key, data),
    flush: ({ Timeout }) => node.flush({ timeout: Timeout }),
    mistake: async ({ How }) => void (await mistakes[How]()),
    close: () => node.close(),
  };
});
