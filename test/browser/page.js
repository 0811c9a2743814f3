// Shows each state of the dashboard with real nodes in Chromium. It takes about two minutes:
//
//	npm install --prefix DIR playwright-core@1.66.1 axe-core@4.14.1
//	go build -o DIR/ ./cmd/kith
//	PATH=DIR:$PATH NODE_PATH=DIR/node_modules node test/browser/page.js
//
// With SCREENSHOTS=DIR it saves a picture of each state.
"use strict";

const assert = require("node:assert/strict");
const {spawn} = require("node:child_process");
const {once} = require("node:events");
const net = require("node:net");
const path = require("node:path");
const axe = require("axe-core");
const {Cluster, openBrowser, eventually} = require("./harness.js");
const {serveFleet} = require("./fleet.js");

const HOSTILE = "<img src=x onerror=alert(1)>";
const MANY = Array.from({length: 14}, (_, i) => "waw-" + String(i + 1).padStart(2, "0"));
const WIDTHS = [320, 390, 768, 1200, 1920];

let cluster, browser, page;
const complaints = []; // of the browser's console

const states = []; // [name, function], in this order

function test(name, show) {
  states.push([name, show]);
}

async function main() {
  cluster = new Cluster("fra-1", "fra-2", "fra-3", "ams-1", "ams-2", "ams-3", ...MANY);
  try {
    cluster.issue("hostile", HOSTILE);
    browser = await openBrowser(cluster);
    page = await newPage();
    for (const [name, show] of states) {
      const start = Date.now();
      await show();
      console.log(`ok ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
    }
  } catch (error) {
    console.error(error);
    if (process.env.SCREENSHOTS) await page?.screenshot({path: path.join(process.env.SCREENSHOTS, "failed.png")});
    process.exitCode = 1;
  } finally {
    await browser?.close();
    await cluster.close();
  }
}

async function newPage() {
  const p = await browser.newPage();
  p.on("console", message => complaints.push(message.text()));
  p.on("pageerror", error => complaints.push(error.stack));
  p.on("dialog", dialog => complaints.push("dialog: " + dialog.message()));
  return p;
}

// headline waits until the first line of the page matches.
async function headline(pattern, limit) {
  await eventually(`the first line is ${pattern}`, async () => assert.match(await page.locator("h1").innerText(), pattern), limit);
}

const shows = (where, pattern) => eventually(`${where} shows ${pattern}`, async () => assert.match(await page.locator(where).innerText(), pattern));

// check tests what must hold in every state.
async function check(state) {
  for (const colorScheme of ["light", "dark"]) {
    await page.emulateMedia({colorScheme});
    for (const width of WIDTHS) {
      await page.setViewportSize({width, height: 900});
      const content = await page.evaluate(() => document.documentElement.scrollWidth);
      assert.ok(content <= width, `${state}: the page is ${content} pixels wide in a window of ${width}`);
      const timelines = await page.locator("#members .timeline:visible").evaluateAll(all => all.map(e => e.clientWidth));
      assert.ok(timelines.every(w => w > 80), `${state}: timelines of ${timelines} pixels in a window of ${width}`);
      const cut = await page.locator("#members .name, #services .name").evaluateAll(all => all.filter(e => e.scrollWidth > e.clientWidth).length);
      assert.equal(cut, 0, `${state}: names are cut in a window of ${width}`);
      if (process.env.SCREENSHOTS) {
        await page.screenshot({path: path.join(process.env.SCREENSHOTS, `${state}-${width}-${colorScheme}.png`), fullPage: true});
      }
    }
    await page.setViewportSize({width: 1280, height: 900});
    await page.evaluate(axe.source);
    const {violations} = await page.evaluate(() => globalThis.axe.run());
    assert.deepEqual(violations.map(v => `${v.id}: ${v.nodes[0].html}`), [], `${state}, ${colorScheme}: accessibility`);
  }
  assert.deepEqual(complaints, [], `${state}: the console of the browser`);
}

for (const size of [3, 30, 300]) {
  test(`the layout with ${size} members`, async () => {
    const fleet = await serveFleet(size);
    await page.goto(fleet.url);
    await headline(/members are alive/);
    await check("fleet-" + size);
    assert.ok(await page.evaluate(() => document.body.scrollHeight) < 1600, "the page is too long");
    assert.match(await page.locator("#events").innerText(), /Problem: db reports/);
    if (size > 20) await page.getByText(`Show all ${size} members`).click();
    const heights = await page.locator("summary").evaluateAll(all => all.map(e => e.offsetHeight));
    assert.deepEqual(heights, Array(size).fill(31), "each member has one line");
    assert.deepEqual(await find("postgres"), [["db"], ["@postgres"]]);
    assert.deepEqual(await find(fleet.last), [[fleet.last], ["@orders"]]);
    assert.equal((await find("relayed"))[0].length, Math.ceil(size / 10));
    await page.goto("about:blank");
  });
}

// find returns the names of the members and of the services that match.
async function find(text) {
  await page.locator("#find").fill(text);
  const members = await page.locator("summary .name").evaluateAll(names => names.map(n => n.title));
  return [members, await page.locator("#service-rows .strong").allInnerTexts()];
}

test("the first node shows how to add the second", async () => {
  const first = await cluster.start("fra-1", {traffic: true});
  await page.goto(first.page);
  await headline(/^fra-1 is the only member/);
  assert.deepEqual(await page.locator("#steps code").allInnerTexts(), [
    "kith certs node fra-2 --dir pki", `kith init --name fra-2 --seed ${first.address}`, "kith up -c fra-2.json",
  ]);
  await check("first");
});

test("a healthy cluster", async () => {
  const seed = cluster.nodes["fra-1"];
  for (const name of ["fra-2", "fra-3", "ams-1", "ams-2", "ams-3"]) await cluster.start(name, {seed, traffic: true});
  await headline(/^All 6 members are alive$/);
  assert.equal(await page.title(), "All 6 members are alive · kith");
  await eventually("the page shows calls", async () => assert.ok(Number(await page.locator("#port-rows .number").first().innerText()) > 0));
  await eventually("the page shows callers", async () => assert.match(await page.locator("#port-rows .row").first().textContent(), /ams-1/));
  assert.deepEqual(await page.locator("#service-rows .strong").allInnerTexts(), ["@audit", "@orders", "@telemetry"]);
  await check("healthy");
});

test("the keyboard", async () => {
  const focused = () => page.evaluate(() => document.activeElement.querySelector?.(".name")?.title);
  await page.locator("summary").first().focus();
  assert.equal(await focused(), "ams-1");
  await page.keyboard.press("ArrowDown");
  assert.equal(await focused(), "ams-2");
  await page.keyboard.press("Enter");
  await page.locator("details[open] tbody tr").first().waitFor(); // its observers have answered
  await check("open");
  await page.keyboard.press("Escape");
  assert.equal(await page.locator("details[open]").count(), 0);
  assert.equal(await focused(), "ams-2"); // the updates have not moved it
});

test("one member is killed and one stops", async () => {
  await page.locator("summary", {hasText: "ams-1"}).click(); // stays open while others change
  cluster.signal("SIGKILL", "ams-2");
  cluster.signal("SIGSTOP", "ams-3");
  await headline(/^ams-2 is dead, ams-3 does not answer · 4 of 6 members are alive$/, 10_000);
  await headline(/^ams-2 and ams-3 are dead · 4 of 6 members are alive$/, 10_000);
  const commands = await page.locator("#problems code").allInnerTexts();
  assert.ok(commands.includes("kith status"), `commands ${commands}`);
  assert.match(await page.title(), /^✕ ams-2/);
  assert.equal(await page.locator("details[open] .name").first().getAttribute("title"), "ams-1");
  await check("dead");
});

test("the members return", async () => {
  cluster.signal("SIGCONT", "ams-3");
  await cluster.start("ams-2", {seed: cluster.nodes["fra-1"], traffic: true});
  await headline(/^All 6 members are alive$/);
  await page.locator("summary", {hasText: "ams-1"}).click();
});

test("many members", async () => {
  cluster.startMany(MANY, cluster.nodes["fra-1"]);
  await headline(/^All 20 members are alive$/);
  assert.equal(await page.locator("summary").count(), 20);
  await page.keyboard.press("/");
  await page.keyboard.type("waw-07");
  assert.deepEqual(await page.locator("summary .name").evaluateAll(names => names.map(n => n.title)), ["waw-07"]);
  await page.keyboard.press("Escape");
  await check("many");
  cluster.signal("SIGTERM", "many");
  await headline(/^All 6 members are alive$/);
});

test("a hostile name stays text", async () => {
  await cluster.start("hostile", {seed: cluster.nodes["fra-1"], dash: ""});
  await headline(/^All 7 members are alive$/);
  cluster.signal("SIGKILL", "hostile");
  await headline(/^<img src=x onerror=alert\(1\)> is dead/);
  assert.equal(await page.locator("img").count(), 0);
  for (const command of await page.locator("#problems code").allInnerTexts()) assert.doesNotMatch(command, /[<>]/);
  await check("hostile");
});

test("topics, whose names stay text", async () => {
  const subscriber = spawn("kith", ["--node", "fra-1.sock", "sub", "<*"], {cwd: cluster.dir, stdio: "ignore"});
  try {
    await eventually("the page shows the subscription", async () => assert.equal(await page.locator("#topic-rows .name").innerText(), "<*"));
    cluster.run("--node", "fra-2.sock", "pub", HOSTILE + "x".repeat(200), "hello");
    await eventually("the page shows the topic", async () => assert.ok((await page.locator("#topic-rows").innerText()).includes(HOSTILE)));
    assert.equal(await page.locator("#topics img").count(), 0);
    await check("topics");
  } finally {
    subscriber.kill();
  }
});

test("a node that is cut off", async () => {
  const others = ["fra-2", "fra-3", "ams-1", "ams-2", "ams-3"];
  cluster.signal("SIGSTOP", ...others);
  await headline(/^fra-1 is cut off/);
  await eventually("members are not heard", async () => assert.ok(await page.locator(".state", {hasText: "not heard"}).count() > 0));
  await check("cut-off");
  cluster.signal("SIGCONT", ...others);
  await headline(/^(All 6 members are alive|<img)/);
});

test("a node that does not answer", async () => {
  cluster.signal("SIGSTOP", "fra-1");
  await headline(/^fra-1 does not answer · you see its last state/);
  await check("no-answer");
  cluster.signal("SIGCONT", "fra-1");
  await headline(/alive/);
});

test("three ports begin to fail at the same time", async () => {
  const other = await cluster.start("ams-1b", {traffic: "fails", cert_file: "ams-1.crt", key_file: "ams-1.key", state_file: "ams-1b.state"});
  await page.goto(other.page);
  await headline(/^port 8080 \(orders\) fails 100 % of the calls/);
  assert.equal(await page.locator("#problems li").count(), 3);
  await check("ports");
});

test("another member shows these ports, and its certificate for a day is no problem", async () => {
  cluster.run("certs", "node", "brief", "--days", "1");
  const other = await cluster.start("brief", {seed: cluster.nodes["ams-1b"]});
  await page.goto(other.page);
  await headline(/^ams-1 reports that port \d+ \(\w+\) is failing · 2 of 2 members are alive$/);
  await eventually("all ports fail", async () => assert.equal(await page.locator(".providers .failure").count(), 3));
  assert.deepEqual(await page.locator("summary .state").allInnerTexts(), ["failure", "ok"]);
  assert.equal(await page.locator("#problems li > h2:visible").count(), 3);
  assert.doesNotMatch(await page.locator("summary .number", {hasText: "23 h"}).getAttribute("class"), /failure|warning/);
  await check("reported");
  await page.goto("about:blank"); // or it would complain about the end of its node
  await cluster.end("brief");
});

test("an exposed service is not yet tried, then down, then repaired", async () => {
  const backend = net.createServer(conn => conn.destroy()).unref();
  await once(backend.listen(0, "127.0.0.1"), "listening");
  const {port} = backend.address();
  backend.close();
  cluster.run("certs", "node", "db", "app");
  const db = await cluster.start("db", {serve: [{port: 5432, name: "postgres", address: "127.0.0.1:" + port}]});
  await cluster.start("app", {seed: db, dash: ""});
  await page.goto(db.page);
  await headline(/^All 2 members are alive$/);
  await shows("#service-rows", /@postgres\s+not yet tried/);
  assert.throws(() => cluster.run("--node", "app.sock", "connect", "db", "5432"));
  await shows("#service-rows", /0 of 1\s+db:5432 failing/);
  await shows("#port-rows", /failing/);
  await shows("#events", /Problem: .*postgres/);
  backend.listen(port, "127.0.0.1");
  await shows("#service-rows", /1 of 1/);
  await shows("#events", /Solved: .*postgres/);
});

test("light members are counted and found", async () => {
  cluster.run("certs", "node", "hub", "dev-1", "dev-2");
  const hub = await cluster.start("hub");
  const serve = [{port: 1, name: "sensor", mode: "request", command: ["cat"]}];
  for (const name of ["dev-1", "dev-2"]) await cluster.start(name, {seed: hub, dash: "", light: true, serve});
  await page.goto(hub.page);
  await shows("#service-rows", /@sensor\s+2 of 2/);
  await cluster.end("dev-2");
  await headline(/^All full members are alive · 1 of 2 light members are online$/);
  await shows("#fleet-count", /^1 online · 1 at hub · 1 offline$/);
  await shows("#device-rows", /^dev-2\s+offline\s+since .* ago, last at hub\s+dev-1\s+ok/);
  await check("light");
  await page.locator("#find").fill("DEV-1");
  await shows("#device-rows", /^dev-1\s+ok\s+at hub · @sensor$/);
  await page.goto("about:blank"); // or it would complain about the end of its node
  cluster.signal("SIGKILL", "hub", "dev-1");
});

test("a seed that does not respond", async () => {
  const other = await cluster.start("fra-2b", {seed: "127.0.0.1:1", cert_file: "fra-2.crt", key_file: "fra-2.key", state_file: "fra-2b.state"});
  await page.goto(other.page);
  await headline(/^fra-2 cannot join through 127\.0\.0\.1:1 · no answer$/);
  await check("not-joined");
  cluster.signal("SIGKILL", "fra-2b");
});

test("kith dash serves the page of a node without one", async () => {
  await cluster.start("fra-3b", {cert_file: "fra-3.crt", key_file: "fra-3.key", state_file: "fra-3b.state", dash: ""});
  const address = await cluster.forward("fra-3b");
  await page.goto(address);
  await headline(/^fra-3 is the only member/);
  assert.equal(page.url(), address.replace(/#.*/, "")); // no token that a screen shows
  await page.reload();
  await headline(/^fra-3 is the only member/);
  const other = await newPage();
  await other.goto(page.url());
  await other.locator("h1", {hasText: "This page needs its token"}).waitFor();
  assert.equal(await other.locator("#steps code").innerText(), "kith dash");
  await other.close();
});

test("kith dash continues after the end of the node, and begins again with another token", async () => {
  cluster.signal("SIGKILL", "fra-3b");
  await headline(/^fra-3 does not answer · you see its last state/);
  await cluster.end("dash fra-3b");
  await cluster.forward("fra-1", "--listen", new URL(page.url()).host);
  await headline(/^This page needs its token/);
});

main();
