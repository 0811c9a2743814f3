// The handler of parallel.js.
const items = Array.from({ length: 30 }, (_, i) => ({ price: (i * 7919) % 1000, count: i % 5 }));

/** @param {{ reply(text: string): void }} reply */
exports.compute = (reply) => {
  for (let i = 0; i < 10_000; i++)
    items
      .filter((item) => item.count)
      .map((item) => item.price * item.count)
      .sort((a, b) => a - b);
  reply.reply("");
};
