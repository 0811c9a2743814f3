// Makes docs/dash.png, the picture in docs/OPERATIONS.md: a cluster after five minutes of traffic, with one member
// killed. Install what page.js needs and the font Inter (Debian: fonts-inter), and run it in the same way:
//
//	PATH=DIR:$PATH NODE_PATH=DIR/node_modules node test/browser/picture.js docs/dash.png
"use strict";

const {Cluster, openBrowser} = require("./harness.js");

const FIVE_MINUTES = 300_000;
const names = ["fra-3", "fra-1", "fra-2", "ams-1", "ams-2", "ams-3"];
const seconds = n => new Promise(resolve => setTimeout(resolve, n * 1000));

async function main() {
  const cluster = new Cluster(...names), start = Date.now();
  try {
    const [shown, ...others] = names, seed = await cluster.start(shown, {traffic: true});
    for (const name of others) await cluster.start(name, {seed, traffic: true});
    await seconds((start + FIVE_MINUTES - Date.now()) / 1000 - 100);
    cluster.signal("SIGKILL", "ams-2");
    await seconds(100);
    const browser = await openBrowser(cluster, {viewport: {width: 1200, height: 679}, colorScheme: "light"});
    const page = await browser.newPage();
    await page.goto(seed.page);
    await page.locator("h1", {hasText: "ams-2 is dead"}).waitFor();
    await page.screenshot({path: process.argv[2]});
    await browser.close();
  } finally {
    await cluster.close();
  }
}

main();
