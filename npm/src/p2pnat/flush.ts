// The main program and each thread of openPid have their own session with a node. Before one of them stops the node, all
// send what they have begun. Threads reach each other through the main program.
import { MessageChannel, type MessagePort } from "node:worker_threads";
import { KithError } from "../errors.js";
import type { Node } from "../node.js";
import { clearInterval, clearTimeout, setInterval, setTimeout } from "../timers.js";
import { stallTimeout } from "../unsent.js";

/** Asks for a flush of the node at a path. The port receives signs of life, perhaps a NotSent, and is closed at the end. */
export interface FlushRequest {
  flush: string;
  answer: MessagePort;
}

/** The failure of a flush in another thread. */
interface NotSent {
  message: string;
  unconfirmed: number | undefined;
}

/** The channels to the threads that this one can reach, and its own nodes. */
export const neighbours = new Set<MessagePort>();
export const ownNodes = new Set<Node>();

/** Resolves when the other threads have flushed their sessions with the node at this path, to the first failure. */
export async function flushThreads(path: string, except?: MessagePort): Promise<KithError | undefined> {
  const failures = await Promise.all([...neighbours].filter((thread) => thread !== except).map((thread) => ask(thread, path)));
  return failures.find(Boolean);
}

/** A thread that loops never answers. What it has not sent is reported when the program exits. */
async function ask(thread: MessagePort, path: string): Promise<KithError | undefined> {
  const { port1, port2 } = new MessageChannel();
  thread.postMessage({ flush: path, answer: port2 } satisfies FlushRequest, [port2]);
  const silence = setTimeout(() => port1.close(), stallTimeout);
  let failure: KithError | undefined;
  port1.on("message", (unsent: NotSent | null) => {
    silence.refresh();
    if (unsent !== null) failure = new KithError("EUNCONFIRMED", unsent.message, { unconfirmed: unsent.unconfirmed });
  });
  await new Promise((resolve) => port1.once("close", resolve));
  clearTimeout(silence);
  return failure;
}

export async function answerFlush({ flush: path, answer }: FlushRequest, from: MessagePort): Promise<void> {
  const alive = setInterval(() => answer.postMessage(null), stallTimeout / 6);
  const own = [...ownNodes].filter((node) => node.path === path);
  const failure = (await Promise.all([flushThreads(path, from), ...own.map((node) => node.flushUnsent())])).find(Boolean);
  if (failure) answer.postMessage({ message: failure.message, unconfirmed: failure.unconfirmed } satisfies NotSent);
  clearInterval(alive);
  answer.close();
}
