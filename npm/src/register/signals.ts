// Ends the program like `kith run` after a signal, unless the program handles the signal itself.
import { attachedNodes, startedNodes } from "../node.js";
import { ownNodes } from "../p2pnat/flush.js";
import { running } from "../p2pnat/nat.js";
import { printError } from "../print.js";
import { nextTick, setImmediate } from "../timers.js";

export function stopOnSignal(signal: NodeJS.Signals): void {
  const earlier = new Set<unknown>(process.rawListeners(signal));
  const counted = process.listenerCount(signal); // unlike rawListeners, it omits the listener that tsx hides
  const earlierOnes = () => Math.min(counted, process.rawListeners(signal).filter((listener) => earlier.has(listener)).length);
  const others = () => process.listenerCount(signal) - (process.rawListeners(signal).includes(onSignal) ? 1 : 0);
  const stopIfAlone = () => others() === 0 && stop(signal);
  const onSignal = (): void => {
    if (others() === 0) {
      nextTick(stopIfAlone);
      return;
    }
    // Listeners from before this package was loaded do not prevent the stop if they remove themselves, as with once. If they
    // send the signal again, that must not count as the second time.
    if (others() <= earlierOnes()) nextTick(() => others() === 0 && afterPendingSignals(stopIfAlone));
    hideWhileOthersRun(signal, onSignal, others);
  };
  process.prependListener(signal, onSignal);
}

/** The event loop reads signals between two rounds of immediates. */
function afterPendingSignals(callback: () => void): void {
  setImmediate(() => setImmediate(callback));
}

/**
 * Another listener may also act only if it is the last one, as that of signal-exit does, so it must not see ours. It then
 * removes itself and sends the signal again. Ours is back as soon as any is removed. So running calls still complete, and
 * such a listener is not the last one after a listener of the program that was added with once.
 */
function hideWhileOthersRun(signal: NodeJS.Signals, listener: () => void, others: () => number): void {
  const before = others();
  let hidden = true;
  const restore = () => {
    if (!hidden) return;
    hidden = false;
    process.off("removeListener", restoreIfFewer);
    unwatch();
    process.prependListener(signal, listener);
  };
  const restoreIfFewer = () => others() < before && restore();
  const unwatch = beforeRemoveAll(signal, restore); // a program that removes all listeners also means ours
  process.off(signal, listener);
  process.on("removeListener", restoreIfFewer);
  nextTick(restore);
}

/** Calls back before process.removeAllListeners, until the result is called. No event tells that method from process.off. */
function beforeRemoveAll(signal: NodeJS.Signals, callback: () => void): () => void {
  const { removeAllListeners } = process;
  const wasInherited = !Object.hasOwn(process, "removeAllListeners");
  process.removeAllListeners = (...args: [event?: string | symbol]) => {
    if (args.length === 0 || args[0] === signal) callback();
    return removeAllListeners.apply(process, args);
  };
  return () => {
    if (wasInherited) Reflect.deleteProperty(process, "removeAllListeners");
    else process.removeAllListeners = removeAllListeners;
  };
}

async function stop(signal: NodeJS.Signals): Promise<void> {
  process.once(signal, () => process.exit(1)); // the second time it does not wait
  const withoutP2PNat = [...startedNodes, ...attachedNodes].filter((node) => !ownNodes.has(node));
  const results = await Promise.allSettled([...running, ...withoutP2PNat].map((node) => node.close()));
  const failures = results.filter((result) => result.status === "rejected");
  for (const { reason } of failures) printError(reason);
  process.exit(failures.length > 0 ? 1 : 0);
}
