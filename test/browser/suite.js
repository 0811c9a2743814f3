// Runs tests of the dashboard in one tab, one after the other, and checks what must hold in each state.
"use strict";

const assert = require("node:assert/strict");
const path = require("node:path");
const axe = require("axe-core");
const {openBrowser, eventually} = require("./harness.js");

const WIDTHS = [320, 390, 768, 1200, 1280, 1920];

let page;
const complaints = []; // of the browser's console
const tests = []; // [name, function], in this order

function test(name, run) {
  tests.push([name, run]);
}

// runTests passes the tab to each test, and closes the cluster at the end.
async function runTests(cluster) {
  let browser;
  try {
    browser = await openBrowser(cluster);
    page = await browser.newPage();
    page.on("console", message => complaints.push(message.text()));
    page.on("pageerror", error => complaints.push(error.stack));
    page.on("dialog", dialog => complaints.push("dialog: " + dialog.message()));
    for (const [name, run] of tests) {
      const start = Date.now();
      await run(page);
      console.log(`ok ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
    }
  } catch (error) {
    console.error(error);
    if (process.env.SCREENSHOTS) await page?.screenshot({path: path.join(process.env.SCREENSHOTS, "failed.png"), fullPage: true});
    process.exitCode = 1;
  } finally {
    await browser?.close();
    await cluster.close();
  }
}

// shows waits until the text of an element matches.
function shows(where, pattern, limit) {
  return eventually(`${where} shows ${pattern}`, async () => assert.match(await page.locator(where).innerText({timeout: 5000}), pattern), limit);
}

const headline = (pattern, limit) => shows("h1", pattern, limit);

// allowComplaints forgets the messages of the console that a test has caused on purpose.
function allowComplaints(pattern) {
  complaints.splice(0, Infinity, ...complaints.filter(text => !pattern.test(text)));
}

// check tests what must hold in every state.
async function check(state) {
  for (const colorScheme of ["light", "dark"]) {
    await page.emulateMedia({colorScheme});
    for (const width of WIDTHS) {
      await page.setViewportSize({width, height: 900});
      const content = await page.evaluate(() => document.documentElement.scrollWidth);
      assert.ok(content <= width, `${state}: the page is ${content} pixels wide in a window of ${width}`);
      const timelines = await page.locator("#members .timeline:visible, #ports .timeline:visible").evaluateAll(all => all.map(e => e.clientWidth));
      assert.ok(timelines.every(w => w > 80), `${state}: timelines of ${timelines} pixels in a window of ${width}`);
      const cut = await page.locator(":is(#members, #services, #ports, #topics) .name").evaluateAll(all => all.filter(e => e.scrollWidth > e.clientWidth).length);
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

module.exports = {test, runTests, shows, headline, check, allowComplaints};
