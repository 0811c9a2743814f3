// The project in npm/examples/service, with the tools of a working day. It runs in a copy of that directory.
const assert = require("node:assert/strict");
const { readFileSync, renameSync, writeFileSync } = require("node:fs");
const { test } = require("node:test");
const { instances, providers, sh, start, startCaller, startSeed, underTraffic, until, untilReplaced } = require("./project.js");

const rate = async (ann, word) => String(await ann.service("rate").request(word, { timeout: 60_000 }));

/** Changes a file until the end of the test. */
function edit(t, file, from, to) {
  const text = readFileSync(file, "utf8");
  assert.ok(text.includes(from), `${file} lacks ${from}`);
  writeFileSync(file, text.replace(from, to));
  t.after(() => writeFileSync(file, text));
}

test("its types are correct", () => sh("npm run types"));

test("Vitest passes", async () => assert.match(await sh("npm test"), /Tests +2 passed/));

test("node --test passes", async () => assert.match(await sh("npm run test:node"), /^\S+ pass 1$/m));

for (const command of ["npm start", "npm run start:tsx"]) {
  test(`${command} serves all modes, and leaves after Ctrl-C`, async (t) => {
    startSeed(t);
    const program = start(t, command);
    const ann = await startCaller(t);
    await until(
      () => providers(ann, "rate").length === 1,
      () => program.output,
    );
    const [id] = providers(ann, "rate");
    assert.equal(await rate(ann, "cluster"), "12");
    await ann.service("play").send("kith");
    await until(async () => {
      await ann.send(id, 8083, "no");
      return String(await ann.service("player").request("")) === '{"points":4,"typing":"no"}';
    });

    program.signal("SIGINT");
    await program.exited;
    await until(() => ann.members().find((member) => member.id === id).state === "left");
  });
}

for (const command of ["npm run start:tsx", "node --import tsx src/main.ts"]) {
  test(`with ${command}, tsconfig.json applies to a handler`, async (t) => {
    edit(t, "tsconfig.json", '"strict": true', '"experimentalDecorators": true');
    const decorated = 'let seen = "none"; class C { m(@(() => { seen = "decorated"; }) x) {} }\nreturn seen;';
    edit(t, "src/rate.ts", "return String(pointsOf(word));", decorated);
    startSeed(t);
    const program = start(t, command);
    const ann = await startCaller(t);
    await until(
      async () => (await rate(ann, "cluster")) === "decorated",
      () => program.output,
    );
  });
}

test("watch mode restarts the program after an edit", async (t) => {
  startSeed(t);
  const program = start(t, "npm run watch");
  const ann = await startCaller(t);
  const untilRated = (want) =>
    until(
      async () => (await rate(ann, "cluster")) === want,
      () => program.output,
    );
  await untilRated("12");
  edit(t, "src/points.ts", "? 5 :", "? 6 :");
  await untilRated("13");
  edit(t, "src/rate.ts", "String(pointsOf(word))", "String(-pointsOf(word))");
  await untilRated("-13");
});

test("under pm2", async (t) => {
  t.after(() => sh("npx pm2 kill"));
  await sh("npx pm2 start ecosystem.config.cjs");
  const ann = await startCaller(t);
  await untilReplaced(ann, "rate", [], 2);
  const call = async () => assert.equal(await rate(ann, "cluster"), "12");
  assert.equal((await sh("npx kith --node seed call @rate cluster")).trim(), "12");

  await t.test("a reload fails no request", async (t) => {
    const earlier = providers(ann, "rate");
    await underTraffic(t, call, async () => {
      await sh("npx pm2 reload scores");
      await untilReplaced(ann, "rate", earlier, 2);
    });
  });

  await t.test("SIGTERM fails no request", async (t) => {
    const [earlier, [{ pid }]] = [providers(ann, "rate"), await instances("scores")];
    await underTraffic(t, call, async () => {
      process.kill(pid, "SIGTERM");
      await untilReplaced(ann, "rate", earlier, 1);
    });
    assert.equal((await instances("scores"))[0].pm2_env.exit_code, 0);
  });

  await t.test("an instance whose node is killed is restarted", async () => {
    const [earlier, [{ pid }]] = [providers(ann, "rate"), await instances("scores")];
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ");
    const node = children.find((child) => readFileSync(`/proc/${child}/comm`, "utf8") === "kith\n");
    process.kill(Number(node), "SIGKILL");
    await untilReplaced(ann, "rate", earlier, 1);
    assert.equal((await instances("scores"))[0].pm2_env.exit_code, 1);
    await call();
  });

  await t.test("an instance that cannot start is restarted", async () => {
    const [earlier, [{ pid, pm2_env: before }]] = [providers(ann, "rate"), await instances("scores")];
    renameSync("src/rate.ts", "src/rate.moved");
    process.kill(pid, "SIGTERM");
    await until(async () => (await instances("scores"))[0].pm2_env.restart_time >= before.restart_time + 2).finally(() =>
      renameSync("src/rate.moved", "src/rate.ts"),
    );
    await untilReplaced(ann, "rate", earlier, 1);
  });
});
