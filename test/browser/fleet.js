// Serves the dashboard with the data of an invented cluster. Its layout with 300 members can so be tested without
// the processor time of 300 nodes.
"use strict";

const {once} = require("node:events");
const fs = require("node:fs");
const http = require("node:http");
const path = require("node:path");

const ago = seconds => new Date(Date.now() - seconds * 1000).toISOString();

function member(_, i) {
  const suffix = (Math.imul(i, 2654435761) >>> 0).toString(16).padStart(8, "0");
  const session = i > 0 && i < 12 ? {observed: true, seen: ago(0), rtt: i * 1.7} : {};
  return {
    id: String(i), name: ["gateway", "db"][i] ?? "orders-eu-" + suffix, services: ["@ssh", "@postgres"][i] ?? "@orders",
    state: "alive", health: i === 1 ? "failure" : "ok", self: i === 0, relayed: i % 10 === 2, address: `10.0.${i >> 8}.${i & 255}:24080`,
    kith: "v0.4.0", since: ago(900), started: ago(900), issued: ago(900), expires: ago(-85000), ...session,
  };
}

function services(workers) {
  const providers = workers.slice(0, 20).map(m => ({member: m.name, port: 80, state: "alive"}));
  return [
    {name: "orders", level: "ok", summary: `${workers.length} of ${workers.length}`, total: workers.length, available: workers.length, providers},
    {name: "postgres", level: "failure", summary: "0 of 1", total: 1, available: 0, providers: [{member: "db", port: 5432, state: "failing"}]},
    {name: "ssh", level: "info", summary: "not yet tried", total: 1, providers: [{member: "gateway", port: 22, state: "alive", health: "untried"}]},
  ];
}

function overview(members) {
  const problem = {kind: "port", severity: "failure", title: "db reports that port 5432 (postgres) is failing"};
  const phi = Object.fromEntries(members.filter(m => m.observed).map(m => [m.id, 0.8]));
  return {
    now: ago(0), node: members[0], members, services: services(members.slice(2)),
    headline: {level: "failure", text: problem.title, rest: `${members.length} of ${members.length} members are alive`},
    problems: [{...problem, since: ago(700), why: "Its own status has the details.", do: [{command: "kith status", where: "on db"}]}],
    problem_events: [{...problem, time: ago(850)}, {...problem, time: ago(800), solved: true}, {...problem, time: ago(700)}],
    events: members.slice(1).map(({id, name, address}, i) => ({id, name, time: ago(600 - i), kind: "joined", state: "alive", text: "joined at " + address})),
    ports: [{port: 22, name: "ssh", health: "untried", rate: 0}],
    samples: Array.from({length: 60}, (_, i) => ({time: ago(300 - 5 * i), phi: i < 30 ? {1: 0.8} : phi, rate: {22: 0}})),
  };
}

// serveFleet returns the address of the page, and the name of the last member. The server ends with the process.
async function serveFleet(size) {
  const members = Array.from({length: size}, member);
  const server = http.createServer((request, response) => {
    if (request.url === "/") return response.end(fs.readFileSync(path.join(__dirname, "../../dash/page.html")));
    response.write(`event: overview\nid: 1\ndata: ${JSON.stringify(overview(members))}\n\n`);
    const comments = setInterval(() => response.write(":\n\n"), 1000);
    response.on("close", () => clearInterval(comments));
  });
  await once(server.unref().listen(0, "127.0.0.1"), "listening");
  return {url: `http://127.0.0.1:${server.address().port}/`, last: members.at(-1).name};
}

module.exports = {serveFleet};
