// Tests that the dashboard says only what a node knows about services and deaths, with the commands that an operator
// would run. Run it like page.js.
"use strict";

const assert = require("node:assert/strict");
const {once} = require("node:events");
const net = require("node:net");
const {Cluster, eventually} = require("./harness.js");
const {test, runTests, shows, headline, check} = require("./suite.js");

const HOSTILE = "<img src=x onerror=alert(1)>";
const CROWD = Array.from({length: 11}, (_, i) => "waw-" + (i + 1));

const cluster = new Cluster("ant", "bee", "cat", ...CROWD);
const backend = net.createServer(conn => conn.end()).unref();
let backendPort;

const on = (name, ...args) => cluster.run("--node", name, ...args);
const join = name => cluster.start(name, {seed: cluster.nodes.ant, findable: true});
const service = name => `#services details:has(> summary > .name:text-is("@${name}"))`;

const ownHealth = page => page.locator("#members summary", {hasText: "this node"}).locator(".state").innerText();

// fails runs a command that must fail.
const fails = (...args) => assert.throws(() => on(...args));

// marked waits until the state of a row has a shape.
function marked(page, row, shape) {
  return eventually(`${row} has the mark ${shape}`, async () => assert.equal(await page.locator(`${row} .mark.${shape}`).count(), 1));
}

async function visit(page, name) {
  await page.goto(cluster.nodes[name].page);
  await shows("#self", new RegExp(`^${name}$`));
}

// restart kills a member with its commands, and starts it again once the page has shown its death.
async function restart(name, ...commands) {
  for (const command of commands) cluster.signal("SIGSTOP", command); // they must neither close their ports nor offer them again
  await cluster.end(name);
  for (const command of commands) await cluster.end(command);
  await headline(new RegExp(`^${name} is dead`));
  await join(name);
}

const exposePostgres = () => cluster.launch("expose", "--node", "bee", "expose", "5432", "127.0.0.1:" + backendPort, "--name", "postgres");

test("every member shows that no listener is seen, until there is one", async page => {
  for (const name of ["ant", "bee", "cat"]) await join(name);
  await once(backend.listen(0, "127.0.0.1"), "listening");
  backendPort = backend.address().port;
  await once(backend.close(), "close");
  exposePostgres();
  for (const name of ["bee", "cat", "ant"]) {
    await visit(page, name);
    await headline(/no listener/);
    await marked(page, "h1", "suspect");
    await shows(service("postgres"), /no listener seen/);
    await marked(page, service("postgres"), "suspect");
    if (name === "bee") await shows("#port-rows", /5432 postgres\s+no listener seen/);
  }
  await shows("#service-notes", /^no listener seen: /);
  await check("no-listener");

  await once(backend.listen(backendPort, "127.0.0.1"), "listening");
  await headline(/^All 3 members are alive$/);
  await shows(service("postgres"), /not yet tried/);
  await shows("#service-notes", /^not yet tried: no connection has gone through/);
  await check("untried");
  await once(backend.close(), "close");
});

test("a restart does not solve the problem of a server that is still down", async page => {
  fails("ant", "connect", "bee", "5432");
  await shows(service("postgres"), /0 of 1\s+bee:5432 failing/);
  await shows("#events", /Problem: .*postgres\) is failing/);
  await restart("bee", "expose");
  exposePostgres();
  await shows("#events", /Ended: .*postgres\) is failing/);
  await shows(service("postgres"), /no listener seen/);
  assert.doesNotMatch(await page.locator("#events").innerText(), /Solved/);
  await check("ended");
});

test("a connection that works solves it", async page => {
  await visit(page, "bee");
  fails("ant", "connect", "bee", "5432");
  await shows("#port-rows", /failing/);
  await shows("#events", /Problem: .*postgres.* down/);
  assert.equal(await ownHealth(page), "failure");
  await once(backend.listen(backendPort, "127.0.0.1"), "listening");
  await shows(service("postgres"), /1 of 1/);
  await shows("#events", /Solved: .*postgres/);
  assert.equal(await ownHealth(page), "ok"); // its announcement is still the old one
});

test("a failing program that is stopped has not been repaired", async page => {
  await visit(page, "cat");
  cluster.launch("broken", "--node", "cat", "serve", "9000", "--name", "broken", "--", "sh", "-c", `echo '${HOSTILE}' >&2; exit 1`);
  await shows(service("broken"), /1 of 1/);
  for (let i = 0; i < 5; i++) fails("ant", "call", "cat", "9000", "x");
  await shows("#events", /Problem: port 9000/);
  await page.locator("#ports summary").click();
  await shows("#ports details[open]", /Last error\s+.*<img src=x/);
  assert.equal(await page.locator("img").count(), 0);
  await cluster.end("broken", "SIGTERM");
  await shows("#events", /Ended: port 9000/);
  await headline(/^All 3 members are alive$/);
  const events = await page.locator("#events").innerText();
  assert.doesNotMatch(events, /Solved: port 9000/);
  assert.equal(events.match(/Problem: port 9000/g).length, 1);
});

test("a job that ends in order stays visible, without an alarm", async page => {
  await visit(page, "ant");
  await shows(service("broken"), /no provider\s+since .* UTC, last on cat/);
  await marked(page, service("broken"), "left");
  await shows("#events", /@broken has lost its last provider, cat/);
  await headline(/^All 3 members are alive$/);
  await shows("#history-start", /^ant knows no events or lost services from before its start \(\d\d:/);
});

test("a service opens, with the calls of this node and where the others are", async page => {
  cluster.launch("upper", "--node", "bee", "serve", "8080", "--name", "upper", "--", "tr", "a-z", "A-Z");
  await shows(service("upper"), /1 of 1/);
  for (let i = 0; i < 25; i++) assert.equal(on("ant", "call", "@upper", "x"), "X");
  await page.keyboard.press("/");
  await page.keyboard.type("upper");
  await page.keyboard.press("Enter");
  await shows(service("upper"), /Calls from ant, in total\s+Succeeded\s+25\s+Duration\s+p50 ≤.*Only calls to a service by its name/s);
  await page.locator("#find").fill("");
  await check("service");

  await visit(page, "cat");
  await page.locator(service("upper") + " summary").click();
  await shows(service("upper"), /Calls from cat, in total\s+cat has made none/);
  const [dash, status] = (await page.locator(service("upper") + " code").allInnerTexts()).map(line => line.split(" ").slice(1));
  assert.match(cluster.run(...status), /8080/);
  await page.goto(cluster.run(...dash).trim());
  await page.locator("#ports summary", {hasText: "8080 upper"}).click();
  await shows("#ports details[open]", /ant\s+25/);
  await page.locator(service("upper") + " summary").click();
  await shows(service("upper"), /The calls that bee has received are below/);
  assert.equal(await page.locator(service("upper") + " code").count(), 0, "the page advises opening itself");
});

test("a service whose member returns without it is a problem", async page => {
  await visit(page, "ant");
  await restart("bee", "upper", "expose");
  await shows("#answer", /@upper has no provider/);
  await marked(page, "h1", "suspect");
  await shows(service("upper"), /no provider\s+since .* UTC, last on bee/);
  await marked(page, service("upper"), "suspect");
  await shows("#events", /@upper has lost its last provider, bee/);
  fails("ant", "call", "@upper", "x", "--timeout", "1s");
  await page.locator(service("upper") + " summary").click();
  await shows(service("upper"), /No provider\s+1\s/);
  await check("no-provider");

  cluster.launch("upper", "--node", "cat", "serve", "8080", "--name", "upper", "--", "tr", "a-z", "A-Z");
  await shows("#events", /@upper is offered again, by cat/);
  await shows(service("upper"), /1 of 1/);
});

test("a port that fails a quarter of its calls has a warning in each row", async page => {
  cluster.launch("flaky", "--node", "cat", "serve", "9001", "--name", "flaky", "--", "grep", "-v", "0");
  await shows(service("flaky"), /1 of 1/);
  for (let i = 0; i < 40; i++) (i % 4 ? on : fails)("ant", "call", "cat", "9001", String(i % 4));
  for (const name of ["ant", "cat"]) {
    await visit(page, name);
    await shows(service("flaky"), /degraded/);
    await marked(page, service("flaky"), "suspect");
  }
  const port = '#ports summary:has-text("9001 flaky")';
  await shows(port, /degraded.*25\.0\s%/s);
  await marked(page, port, "suspect");
  await check("degraded");
});

test("calls that keep failing show at the caller, and at every member", async page => {
  cluster.launch("secret", "--node", "cat", "expose", "81", "127.0.0.1:" + backendPort, "--name", "secret", "--to", "ant");
  await visit(page, "bee");
  await shows(service("secret"), /not yet tried/);
  await eventually("the calls are problems", async () => {
    fails("bee", "call", "cat", "7", "x");
    fails("bee", "connect", "@secret");
    fails("bee", "call", "@db", "x");
    await page.locator("#find").fill("Problem:"); // they may be more than the list shows
    const events = await page.locator("#events").innerText({timeout: 1000});
    for (const title of ["calls to port 7 of cat find no such port", "calls to @secret are not allowed", "@db has no provider"]) {
      assert.ok(events.includes(title), events);
    }
  });
  await page.locator("#find").fill("");
  await marked(page, "h1", "suspect");
  await shows(service("secret"), /calls fail/);
  await marked(page, service("secret"), "suspect");
  await check("calls");

  await visit(page, "ant");
  await shows("#problems", /bee reports calls that keep failing.*kith --node bee status/s);
  assert.match(on("bee", "status"), /not allowed.*kith ports self/s);
  assert.throws(() => on("ant", "doctor"), ({stdout}) => stdout.includes("bee reports calls that keep failing"));
  await check("calls-reported");
});

test("none of 13 members blames the network for a process that was killed", async page => {
  for (const name of CROWD) await join(name);
  await visit(page, "ant");
  await headline(/14 (of 14 )?members are alive/);
  await cluster.end("waw-1");
  for (const name of ["ant", "bee", "cat", ...CROWD.slice(1)]) {
    await visit(page, name);
    await headline(/^waw-1 is dead/);
    assert.doesNotMatch(await page.locator("#problems li").first().innerText(), /machine or network has|network has probably/, name);
  }
});

test("the commands for a dead member work on a machine with several nodes", async page => {
  const commands = await page.locator("#problems li").first().locator("code").allInnerTexts();
  const argumentsOf = pattern => commands.find(line => pattern.test(line)).replace("FILE", "waw-1.json").split(" ").slice(1);
  const status = argumentsOf(/^kith .*status/);
  assert.throws(() => cluster.run(...status), ({stderr}) => stderr.includes("waw-1") && !/several/.test(stderr));
  cluster.launch("waw-1", ...argumentsOf(/^kith up/));
  await headline(/14 (of 14 )?members are alive/);
  assert.match(cluster.run(...status), /waw-1/);
});

test("a call to a provider that was just killed counts once, and the page does not suggest asking it", async page => {
  cluster.launch("solo", "--node", "waw-2", "serve", "8080", "--name", "solo", "--", "cat");
  await visit(page, "ant");
  await shows(service("solo"), /1 of 1/);
  await page.locator(service("solo") + " summary").click();
  await cluster.end("waw-2");
  fails("ant", "call", "@solo", "x");
  await shows(service("solo"), /waw-2:8080\s+dead/);
  const {calls} = await page.evaluate(async () => (await request("api/v1/overview")).json());
  assert.deepEqual(Object.values(calls.find(c => c.service === "solo").results).filter(Boolean), [1]);
  assert.equal(await page.locator(service("solo") + " code").count(), 0);
});

test("the end of the calls is no repair", async page => {
  await visit(page, "bee");
  await page.locator("#find").fill("@db");
  await shows("#events", /Calls have stopped, without a known repair: @db has no provider/, 120_000);
});

runTests(cluster);
