// A registry on the loopback interface that has only the packages of npm/dist.
const { execFileSync } = require("node:child_process");
const { createHash } = require("node:crypto");
const { once } = require("node:events");
const { readdirSync, readFileSync } = require("node:fs");
const { createServer } = require("node:http");
const { join } = require("node:path");

const dist = join(__dirname, "../dist");
const tarballs = readdirSync(dist).map((file) => join(dist, file));

/** Resolves to the registry's URL, the paths that it was asked for in vain, and a function that stops it. */
async function startRegistry() {
  const files = new Map();
  const missing = [];
  const server = createServer((request, response) => {
    const path = decodeURIComponent(request.url);
    if (!files.has(path)) missing.push(path);
    response.writeHead(files.has(path) ? 200 : 404).end(files.get(path) ?? "{}");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${server.address().port}`;
  for (const tarball of tarballs) {
    const manifest = JSON.parse(execFileSync("tar", ["-xzOf", tarball, "package/package.json"]));
    const { name, version } = manifest;
    const data = readFileSync(tarball);
    const path = `/${name}/-/${name.split("/").pop()}-${version}.tgz`;
    const hash = (algorithm, encoding) => createHash(algorithm).update(data).digest(encoding);
    manifest.dist = { tarball: url + path, shasum: hash("sha1", "hex"), integrity: `sha512-${hash("sha512", "base64")}` };
    const time = { [version]: "2020-01-01T00:00:00.000Z" }; // pnpm and Yarn avoid versions that are very new
    files.set(`/${name}`, JSON.stringify({ name, "dist-tags": { latest: version }, versions: { [version]: manifest }, time }));
    files.set(path, data);
  }
  return { url, missing, stop: () => server.close() };
}

module.exports = { startRegistry, tarballs };
