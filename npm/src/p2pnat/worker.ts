// Runs in a worker thread of Thread.
import { pathToFileURL } from "node:url";
import { parentPort } from "node:worker_threads";
import { Node } from "../node.js";
import { report } from "../serve.js";
import { answerFlush, type FlushRequest, neighbours } from "./flush.js";
import { P2PNat } from "./nat.js";
import type { NatHandler } from "./reply.js";
import { type ConnectionHandler, type Served, serve } from "./serve.js";
import type { Answer, Exported, Port, Request, Task } from "./thread.js";

// Handlers reply with Buffer.from(text).buffer, which must not have other data around the text.
Buffer.poolSize = 0;

type Exports = { [name: string]: unknown };

const functions: { exports: Exports; exported: Exported }[] = [];
const nodes = new Map<string, Promise<{ node: Node; p2p: P2PNat }>>(); // by path
const ports = new Map<string, Served>();
const keyOf = (p: Port) => `${p.service.port} ${p.node}`;

const run = async (task: Task): Promise<void> => {
  if ("load" in task) await load(task.load);
  else if ("serve" in task) await open(task.serve);
  else await ports.get(keyOf(task.close))?.close();
};

async function load(exported: Exported): Promise<void> {
  const module = await import(pathToFileURL(exported.path).href);
  const exports = typeof module.default?.[exported.exportName] === "function" ? module.default : module;
  if (typeof exports[exported.exportName] !== "function") {
    const names = Object.keys({ ...module.default, ...module }).filter((name) => name !== "default");
    throw new TypeError(
      `openPid: ${exported.file} does not export a function ${exported.exportName}; it exports ${names.join(", ") || "nothing"}`,
    );
  }
  functions.push({ exports, exported });
}

async function attach(path: string): Promise<{ node: Node; p2p: P2PNat }> {
  const node = await Node.attach(path);
  return { node, p2p: P2PNat.of(node) };
}

async function open(p: Port): Promise<void> {
  const { exports, exported } = functions[p.number - 1] as (typeof functions)[0];
  // The file may replace the function, so it is looked up for each call.
  const handler = (...args: unknown[]) => (exports[exported.exportName] as (...args: unknown[]) => unknown)(...args);
  const attached = nodes.get(p.node) ?? attach(p.node);
  nodes.set(p.node, attached);
  const { node, p2p } = await attached;
  const label = `${exported.file}#${exported.exportName}`;
  ports.set(keyOf(p), await serve(node, p2p, p.service, handler as NatHandler | ConnectionHandler, label));
}

async function answerTask({ task, answer, done }: Request): Promise<void> {
  const result: Answer = {};
  try {
    await run(task);
  } catch (e) {
    const { code, message } = e as { code?: string; message: string };
    result.error = { ...(code && { code }), message };
  }
  answer.postMessage(result);
  answer.close();
  if (done) Atomics.store(done, 0, 1);
  if (done) Atomics.notify(done, 0);
}

const parent = parentPort;
if (parent !== null) {
  neighbours.add(parent);
  parent.on("message", (request: Request | FlushRequest) => ("flush" in request ? answerFlush(request, parent) : answerTask(request)));
}

// As in `kith run`, an error outside of a call does not end the thread, and process.exit ends the program.
process.on("uncaughtException", (e) => report("Uncaught", e));
const exit = process.exit;
process.exit = (code) => {
  parentPort?.postMessage(Number(code ?? process.exitCode ?? 0));
  return exit(code);
};
