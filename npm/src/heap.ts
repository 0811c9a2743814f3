// A full send queue takes 110 to 280 MB of the heap. With a smaller heap, Node.js would abort before a call gets EBUSY.
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";

/** Queues with fewer messages than one for so many bytes of the heap are never rejected, because they are not what fills it. */
const heapPerMessage = 16_000;

/** What a waiting message takes at least, with its promises. */
const messageSize = 400;

/** With less than this share free, V8 aborts if several collections in a row free little. */
const ampleShare = 0.2;

let capacity: number | undefined;

/** Watches the heap for one queue. */
export class HeapGuard {
  /** The heap in use when the queue began to grow. It includes all young objects, whose promotion is no growth. */
  #usedBefore = 0;

  /**
   * Reports whether so many messages take more of the heap than remains free. The rest is needed for the calls that are rejected
   * before the event loop continues. A fixed share of the heap would reject short queues beside large data of the program.
   */
  isFull(count: number): boolean {
    capacity ??= heapCapacity();
    const long = Math.floor(capacity / heapPerMessage);
    if (count === long >> 3) this.#usedBefore = getHeapStatistics().used_heap_size; // early, but not in every short burst
    if (count < long) return false;
    const size = count * messageSize;
    const used = heapInUse(size);
    // Callers that keep 4 kB for each message, such as its record for a retry, would abort Node.js if only messageSize counted.
    const growth = Math.min(used - this.#usedBefore, capacity * ampleShare);
    return Math.max(size, growth) > capacity - used;
  }
}

export function isHeapHalfFull(): boolean {
  capacity ??= heapCapacity();
  return getHeapStatistics().used_heap_size > capacity / 2;
}

/** Of the young objects, up to 64 MiB in Node.js 24, it counts only as many as can belong to the queue. Most others are garbage. */
function heapInUse(queue: number): number {
  let used = 0;
  for (const { space_name: name, space_used_size: size } of getHeapSpaceStatistics()) {
    used += name === "new_space" ? Math.min(size, queue) : size;
  }
  return used;
}

/** The limit that V8 reports includes the space for young objects, 48 MiB or more, which --max-old-space-size does not shrink. */
function heapCapacity(): number {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ");
  const megabytes = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1];
  return Math.min(getHeapStatistics().heap_size_limit, Number(megabytes) * 2 ** 20 || Infinity);
}
