// A full send queue takes 110 to 280 MB of the heap. With a smaller heap, Node.js would abort before a call gets EBUSY.
import { getHeapStatistics } from "node:v8";

/**
 * Queues with fewer messages than one for so many bytes of the heap are never rejected, because they are not what fills it.
 * A waiting message takes 400 to 1,100 bytes with its promises, besides its data.
 */
const heapPerMessage = 16_000;

/** From this share on, V8 aborts if several collections in a row free little. */
const nearlyFull = 0.8;

let capacity: number | undefined;

/** Reports whether a queue of so many messages must not grow. */
export function fillsHeap(count: number): boolean {
  capacity ??= heapCapacity();
  return count * heapPerMessage > capacity && getHeapStatistics().used_heap_size > capacity * nearlyFull;
}

/** The limit that V8 reports includes the space for young objects, 48 MiB or more, which --max-old-space-size does not shrink. */
function heapCapacity(): number {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ");
  const megabytes = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1];
  return Math.min(getHeapStatistics().heap_size_limit, Number(megabytes) * 2 ** 20 || Infinity);
}
