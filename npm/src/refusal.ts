// Between its drain and its exit, a node refuses calls. They have not run, so an attached program gives them to the next node.
import { timeLeft, within } from "./client.js";
import { isStop, KithError } from "./errors.js";
import { isMissing } from "./local.js";
import type { Status } from "./locate.js";
import { sizeOf } from "./payload.js";
import type { Session } from "./session.js";

/** For how many milliseconds a refused call waits for the end of a node that is not ready, and so may be stopping. */
const stopPatience = 3000;

/** Makes a call. It must have copied the data when it returns, and must wait for an absent node. rest is set for a repetition. */
type Attempt<T> = (data: string | Uint8Array, rest?: number) => Promise<T>;

/** Makes a request or a dial, and repeats it at the next node if a stopping one has refused it. */
export function despiteStop<T>(
  session: Session,
  timeout: number,
  signal: AbortSignal | undefined,
  data: string | Uint8Array,
  attempt: Attempt<T>,
): Promise<T> {
  const first = attempt(data);
  if (session.onLoss === undefined) return first; // the node will not return
  const begin = Date.now();
  const size = data.length;
  const kept = typeof data === "string" ? data : keep(data);
  const succeed = (result: T) => {
    if (typeof kept !== "string") recycle(kept);
    return result;
  };
  return first.then(succeed, async (failure) => {
    if (!isRefusal(failure)) throw failure;
    const copy = typeof kept === "string" ? kept : kept.subarray(0, size);
    const patience = Math.min(timeLeft(timeout, begin) as number, stopPatience);
    const late = () => failure;
    if (!(await within(patience, late, signal, (both) => isEnding(session, sizeOf(copy), both)))) throw failure;
    const rest = timeLeft(timeout, begin) as number;
    return despiteStop(session, rest, signal, copy, (again, later = rest) => attempt(again, later));
  });
}

function isRefusal(e: unknown): boolean {
  return e instanceof KithError && e.notRun && (isStop(e) || isMissing(e));
}

/** Reports whether it was the program's own node that has refused a call, and not another member. If so, it waits for its end. */
async function isEnding(session: Session, size: number, signal: AbortSignal): Promise<boolean> {
  const isConnected = () => session.isOpen && session.absence === undefined;
  if (isConnected()) {
    const status = await session.do<Status>({ do: "status" }, signal).catch(() => undefined); // a node that stops may refuse this too
    if (status !== undefined && !status.not_ready?.length) return false;
  }
  if (isConnected()) await session.refused.wait("call", { signal, size });
  return session.onLoss !== undefined;
}

/** The memory of earlier copies, because an allocation takes longer than copying. */
const spare: Uint8Array[] = [];
let spareBytes = 0;
const maxSpareBytes = 8 << 20;
const minSize = 1 << 10;

/** Returns memory that begins with a copy of data, which the program may change during the call. */
function keep(data: Uint8Array): Uint8Array {
  const size = Math.max(data.length, minSize);
  let memory = spare.pop();
  spareBytes -= memory?.length ?? 0;
  if (memory === undefined || memory.length < size || memory.length > 4 * size) memory = Buffer.allocUnsafeSlow(size);
  memory.set(data);
  return memory;
}

function recycle(memory: Uint8Array): void {
  if (spareBytes + memory.length > maxSpareBytes) return;
  spare.push(memory);
  spareBytes += memory.length;
}
