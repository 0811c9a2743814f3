// Shows each state of the dashboard with real nodes in Chromium. It takes about three minutes:
//
//	npm install --prefix DIR playwright-core@1.66.1 axe-core@4.14.1
//	go build -o DIR/ ./cmd/kith
//	PATH=DIR:$PATH NODE_PATH=DIR/node_modules node test/browser/page.js
//
// With SCREENSHOTS=DIR it saves a picture of each state.
"use strict";

const assert = require("node:assert/strict");
const {setTimeout} = require("node:timers/promises");
const {Cluster, eventually} = require("./harness.js");
const {serveFleet} = require("./fleet.js");
const {test, runTests, shows, headline, check, allowComplaints} = require("./suite.js");

const HOSTILE = "<img src=x onerror=alert(1)>";
const LONG = "n".repeat(63);
const MANY = Array.from({length: 14}, (_, i) => "waw-" + String(i + 1).padStart(2, "0"));

const cluster = new Cluster("fra-1", "fra-2", "fra-3", "ams-1", "ams-2", "ams-3", ...MANY);

for (const size of [3, 30, 300]) {
  test(`the layout with ${size} members`, async page => {
    const fleet = await serveFleet(size);
    await page.goto(fleet.url);
    await headline(/members are alive/);
    await check("fleet-" + size);
    assert.ok(await page.evaluate(() => document.body.scrollHeight) < 1600, "the page is too long");
    assert.match(await page.locator("#events").innerText(), /Problem: db reports/);
    if (size > 20) await page.getByText(`Show all ${size} members`).click();
    const heights = await page.locator("#members summary").evaluateAll(all => all.map(e => e.offsetHeight));
    assert.deepEqual(heights, Array(size).fill(31), "each member has one line");
    assert.deepEqual(await find(page, "postgres"), [["db"], ["@postgres"]]);
    assert.deepEqual(await find(page, fleet.last), [[fleet.last], ["@orders"]]);
    assert.equal((await find(page, "relayed"))[0].length, Math.ceil(size / 10));
    await page.goto("about:blank");
  });
}

test("a timeline keeps the minutes in which only other members observed", async page => {
  const fleet = await serveFleet(3);
  await page.goto(fleet.url);
  await headline(/members are alive/);
  const row = page.locator("#members summary", {hasText: fleet.last});
  assert.equal((await row.locator(".others").getAttribute("d")).match(/M/g).length, 30);
  assert.ok(await page.locator("#others-key").isVisible());
  await page.goto("about:blank");
});

// find returns the names of the members and of the services that match.
async function find(page, text) {
  await page.locator("#find").fill(text);
  const members = await page.locator("#members summary .name").evaluateAll(names => names.map(n => n.title));
  return [members, await page.locator("#service-rows summary .strong").allInnerTexts()];
}

test("the first node shows how to add the second", async page => {
  const first = await cluster.start("fra-1", {traffic: true});
  await page.goto(first.page);
  await headline(/^fra-1 is the only member/);
  assert.deepEqual(await page.locator("#steps code").allInnerTexts(), [
    "kith certs node fra-2 --dir pki", `kith init --name fra-2 --seed ${first.address}`, "kith up -c fra-2.json",
  ]);
  await check("first");
});

test("a healthy cluster", async page => {
  const seed = cluster.nodes["fra-1"];
  for (const name of ["fra-2", "fra-3", "ams-1", "ams-2", "ams-3"]) await cluster.start(name, {seed, traffic: true});
  await headline(/^All 6 members are alive$/);
  assert.equal(await page.title(), "All 6 members are alive · kith");
  await eventually("the page shows calls", async () => assert.ok(Number(await page.locator("#port-rows .number").first().innerText()) > 0));
  await eventually("the page shows callers", async () => assert.match(await page.locator("#port-rows .row").first().textContent(), /ams-1/));
  assert.deepEqual(await page.locator("#service-rows summary .strong").allInnerTexts(), ["@audit", "@orders", "@telemetry"]);
  await check("healthy");
});

test("the keyboard", async page => {
  const focused = () => page.evaluate(() => document.activeElement.querySelector?.(".name")?.title);
  await page.locator("#members summary").first().focus();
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

test("Find matches IDs and ports, and Enter opens the result", async page => {
  const {id} = JSON.parse(cluster.run("--node", "ams-3.sock", "status", "-o", "json"));
  await page.keyboard.press("/");
  await page.keyboard.type(id.slice(0, 8));
  assert.deepEqual(await page.locator("#members summary .name").evaluateAll(names => names.map(n => n.title)), ["ams-3"]);
  await page.keyboard.press("Enter");
  await shows("details[open] dl", new RegExp(id));
  await page.keyboard.press("Escape");
  await page.keyboard.press("/"); // selects the old text
  await page.keyboard.type("8081");
  assert.deepEqual(await page.locator("summary .strong").allInnerTexts(), ["@audit", "8081 audit"]);
  await page.keyboard.press("Enter");
  await shows("details[open] summary", /^8081 audit/);
  await page.keyboard.press("Escape");
  await page.locator("#find").fill("");
});

test("a selected ID stays selected while the details change", async page => {
  const row = page.locator("#members details", {has: page.locator('[title="ams-3"]')});
  await row.locator("summary").click();
  await row.locator("tbody tr").first().waitFor();
  const id = row.locator("dt:text-is('ID') + dd");
  await id.selectText();
  for (let i = 0; i < 2; i++) await page.waitForResponse(/observers/); // the first answer is shown by then
  assert.equal(await page.evaluate(() => String(getSelection())), await id.innerText());
  await row.locator("summary").click();
});

test("the ports of a laptop's window have all columns, and open on a phone", async page => {
  for (const width of [1280, 1366]) {
    await page.setViewportSize({width, height: 720});
    await shows("#ports .columns", /Calls\/s\s+p50\s+p99\s+Failed\s+From/);
  }
  await page.setViewportSize({width: 390, height: 720});
  await page.locator("#ports summary").first().click();
  await shows("#ports details[open]", /Failed\s+0 in the last 5 minutes\s+Duration\s+p50 ≤.*From.*ams-1\s+\d+/s);
  await check("port");
  await page.locator("#ports summary").first().click();
});

test("one member is killed and one stops", async page => {
  await page.locator("#members summary", {hasText: "ams-1"}).click(); // stays open while others change
  cluster.signal("SIGKILL", "ams-2");
  cluster.signal("SIGSTOP", "ams-3");
  await headline(/^ams-2 is dead, ams-3 does not answer · 4 of 6 members are alive$/, 10_000);
  await headline(/^ams-2 and ams-3 are dead · 4 of 6 members are alive$/, 10_000);
  const commands = await page.locator("#problems code").allInnerTexts();
  assert.ok(commands.includes("kith --node ams-2 status"), `commands ${commands}`);
  assert.match(await page.title(), /^✕ ams-2/);
  assert.equal(await page.locator("details[open] .name").first().getAttribute("title"), "ams-1");
  await check("dead");
});

test("the members return, and their outage stays visible", async page => {
  const row = page.locator("#members details", {has: page.locator('[title="ams-2"]')});
  await row.locator("summary").click();
  await shows("#members details[open]:has([title='ams-2'])", /Dead since.*Last start.*is dead/s);
  assert.doesNotMatch(await row.innerText(), /Running since/);
  await row.locator(".dead-line").waitFor({state: "attached"});
  cluster.signal("SIGCONT", "ams-3");
  await cluster.start("ams-2", {seed: cluster.nodes["fra-1"], traffic: true});
  await headline(/^All 6 members are alive$/);
  await page.reload(); // the node has the history, not only this tab
  await row.locator("summary").click();
  await shows("details[open]", /Running since.*joined.*is dead.*joined/s);
  assert.equal(await row.locator(".dead-line").count(), 1);
  await check("returned");
  await row.locator("summary").click();
});

test("many members", async page => {
  cluster.startMany(MANY, cluster.nodes["fra-1"]);
  await headline(/^All 20 members are alive$/);
  assert.equal(await page.locator("#members summary").count(), 20);
  await page.keyboard.press("/");
  await page.keyboard.type("waw-07");
  assert.deepEqual(await page.locator("#members summary .name").evaluateAll(names => names.map(n => n.title)), ["waw-07"]);
  await page.keyboard.press("Escape");
  assert.doesNotMatch(await page.locator("#members").innerText(), /last heard/i); // this node hears only some of them
  await check("many");
  cluster.signal("SIGTERM", "many");
  await headline(/^All 6 members are alive$/);
});

test("a hostile name stays text", async page => {
  cluster.issue("hostile", HOSTILE);
  await cluster.start("hostile", {seed: cluster.nodes["fra-1"], dash: ""});
  await headline(/^All 7 members are alive$/);
  cluster.signal("SIGKILL", "hostile");
  await headline(/^<img src=x onerror=alert\(1\)> is dead/);
  assert.equal(await page.locator("img").count(), 0);
  for (const command of await page.locator("#problems code").allInnerTexts()) assert.doesNotMatch(command, /[<>]/);
  await check("hostile");
});

test("topics, whose names stay text", async page => {
  cluster.launch("subscriber", "--node", "fra-1.sock", "sub", "<*");
  await eventually("the page shows the subscription", async () => assert.equal(await page.locator("#topic-rows .name").innerText(), "<*"));
  cluster.run("--node", "fra-2.sock", "pub", HOSTILE + "x".repeat(200), "hello");
  await eventually("the page shows the topic", async () => assert.ok((await page.locator("#topic-rows").innerText()).includes(HOSTILE)));
  assert.equal(await page.locator("#topics img").count(), 0);
  await check("topics");
  await page.locator("#find").fill("onerror=alert(1)>xx");
  assert.deepEqual(await page.locator("#topic-rows .name").allInnerTexts(), [HOSTILE + "x".repeat(200)]);
  await page.locator("#find").fill("");
  await cluster.end("subscriber", "SIGTERM");
});

test("a node that is cut off", async page => {
  const others = ["fra-2", "fra-3", "ams-1", "ams-2", "ams-3"];
  cluster.signal("SIGSTOP", ...others);
  await headline(/^fra-1 hears no other member/);
  await shows("#problems", /do not answer\. Either they have stopped together, or the network of this node has failed.*kith up/s);
  await eventually("members are not heard", async () => assert.ok(await page.locator(".state", {hasText: "not heard"}).count() > 0));
  await check("cut-off");
  cluster.signal("SIGCONT", ...others);
  await headline(/^(All 6 members are alive|<img)/);
});

test("a node that does not answer", async page => {
  cluster.signal("SIGSTOP", "fra-1");
  await headline(/^fra-1 does not answer · you see its last state/);
  await check("no-answer");
  cluster.signal("SIGCONT", "fra-1");
  await headline(/alive/);
});

test("three ports begin to fail at the same time", async page => {
  const other = await cluster.start("ams-1b", {traffic: "fails", cert_file: "ams-1.crt", key_file: "ams-1.key", state_file: "ams-1b.state"});
  await page.goto(other.page);
  await headline(/^port 8080 \(orders\) fails 100 % of the calls/);
  assert.equal(await page.locator("#problems li").count(), 3);
  await check("ports");
});

test("another member shows these ports, and its certificate for a day is no problem", async page => {
  cluster.run("certs", "node", "brief", "--days", "1");
  const other = await cluster.start("brief", {seed: cluster.nodes["ams-1b"]});
  await page.goto(other.page);
  await headline(/^ams-1 reports that port \d+ \(\w+\) is failing · 2 of 2 members are alive$/);
  await eventually("all ports fail", async () => assert.equal(await page.locator(".providers .failure").count(), 3));
  assert.deepEqual(await page.locator("#members summary .state").allInnerTexts(), ["failure", "ok"]);
  assert.equal(await page.locator("#problems li > h2:visible").count(), 3);
  assert.doesNotMatch(await page.locator("#members summary .number", {hasText: "23 h"}).getAttribute("class"), /failure|warning/);
  await check("reported");
  await page.goto("about:blank"); // or it would complain about the end of its node
  await cluster.end("brief");
});

test("light members are counted and found", async page => {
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
  await page.locator("#find").fill(JSON.parse(cluster.run("--node", "dev-1.sock", "status", "-o", "json")).id);
  await shows("#device-rows", /^dev-1/);
  await page.locator("#find").fill("DEV-1");
  await shows("#device-rows", /^dev-1\s+ok\s+at hub · @sensor$/);
  await page.goto("about:blank"); // or it would complain about the end of its node
  cluster.signal("SIGKILL", "hub", "dev-1");
});

test("a name of 63 letters fits on a phone", async page => {
  cluster.run("certs", "node", LONG);
  const serve = [{port: 1, name: LONG, mode: "request", command: ["cat"]}];
  const long = await cluster.start("long", {cert_file: LONG + ".crt", key_file: LONG + ".key", serve});
  await page.goto(long.page);
  await shows("#ports-title", new RegExp(LONG));
  for (const summary of await page.locator("summary").all()) await summary.click();
  await check("long");
  await page.goto("about:blank"); // or it would complain about the end of its node
  await cluster.end("long");
});

test("a seed that does not respond", async page => {
  const other = await cluster.start("fra-2b", {seed: "127.0.0.1:1", cert_file: "fra-2.crt", key_file: "fra-2.key", state_file: "fra-2b.state"});
  await page.goto(other.page);
  await headline(/^fra-2 cannot join through 127\.0\.0\.1:1 · no answer$/);
  await check("not-joined");
  cluster.signal("SIGKILL", "fra-2b");
});

const FRA_3B = {cert_file: "fra-3.crt", key_file: "fra-3.key", state_file: "fra-3b.state", dash: ""};

test("kith dash serves the page of a node without one", async page => {
  await cluster.start("fra-3b", FRA_3B);
  const address = await cluster.forward("fra-3b");
  await page.goto(address);
  await headline(/^fra-3 is the only member/);
  assert.equal(page.url(), address.replace(/#.*/, "")); // no token that a screen shows
  await page.reload();
  await headline(/^fra-3 is the only member/);
  const other = await page.context().newPage();
  for (const fragment of ["", "#token=ABCDEFGHIJ…", "#token=A%0AB"]) {
    await other.goto("about:blank");
    await other.goto(page.url() + fragment);
    await other.locator("h1", {hasText: fragment ? "The token is wrong" : "This page needs its token"}).waitFor();
    assert.equal(await other.locator("#steps code").innerText(), "kith dash");
    assert.equal(await other.evaluate(() => sessionStorage.length), 0, "the tab keeps the wrong token");
  }
  await other.goto(address);
  await other.locator("h1", {hasText: "fra-3 is the only member"}).waitFor();
  await other.close();
});

test("kith dash continues after the end of the node, and begins again with another token", async page => {
  await cluster.end("fra-3b");
  await headline(/^fra-3 does not answer · you see its last state/);
  await page.reload();
  await headline(/^The node does not answer$/);
  await shows("#problems", /kith up/);
  await cluster.start("fra-3b", FRA_3B);
  await headline(/^fra-3 is the only member/);
  allowComplaints(/Failed to load resource/);
  await check("restarted");
  await cluster.end("dash fra-3b");
  await headline(/^kith dash does not answer · you see the last state/);
  assert.deepEqual(await page.locator("#problems code").allInnerTexts(), ["kith dash"]);
  await cluster.forward("fra-1", "--listen", new URL(page.url()).host);
  await headline(/^The token is wrong or outdated/);
});

test("a node that was killed while the tab was hidden has the time of its last answer", async page => {
  await page.goto(await cluster.forward("fra-3b"));
  await headline(/^fra-3 is the only member/);
  await page.evaluate(() => { // a browser without a window never hides a tab
    Object.defineProperty(document, "hidden", {value: true, configurable: true});
    document.dispatchEvent(new Event("visibilitychange"));
  });
  await setTimeout(1000);
  await cluster.end("fra-3b");
  const killed = Date.now();
  await setTimeout(2500);
  await page.evaluate(() => {
    delete document.hidden;
    document.dispatchEvent(new Event("visibilitychange"));
  });
  await headline(/^fra-3 does not answer/);
  const shown = await page.locator("#problems time").evaluate(e => e.since);
  assert.ok(shown < killed + 1000, `the last state is dated ${shown - killed} ms after the end of the node`);
});

test("two of three members are killed", async page => {
  cluster.run("certs", "node", "one", "two", "three");
  const one = await cluster.start("one");
  for (const name of ["two", "three"]) await cluster.start(name, {seed: one});
  await page.goto(one.page);
  await headline(/^All 3 members are alive$/);
  await eventually("both are observed", async () => assert.equal(await page.locator("#members .timeline .usual").count(), 3));
  cluster.signal("SIGKILL", "two", "three");
  await headline(/^one hears no other member/);
  await shows("#problems", /three and two do not answer/);
  await eventually("starting them comes first", async () =>
    assert.deepEqual((await page.locator("#problems code").allInnerTexts()).slice(1), ["kith up -c FILE", "ip -brief address"]));
  await shows("#events", /two is not heard/);
  assert.equal((await page.locator("#events").innerText()).match(/two is suspect/g).length, 1);
});

runTests(cluster);
