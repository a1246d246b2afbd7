import { monotonicNow, realTimers } from "./real-time.js";
import { onAbort } from "./signals.js";

/** Waits for the given time. If the signal is aborted, throws its reason. */
export async function sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
  await waitFor(undefined, milliseconds, signal);
}

/** Waits until the promise settles, but at most for the given time. If the signal is aborted, throws its reason. */
export async function waitFor<T>(promise: Promise<T> | undefined, milliseconds: number, signal?: AbortSignal):
  Promise<T | undefined> {
  const stops: (() => void)[] = [];
  try {
    return await new Promise<T | undefined>((resolve, reject) => {
      promise?.then(resolve, reject);
      stops.push(startTimer(() => resolve(undefined), milliseconds), onAbort(signal, reject));
    });
  } finally {
    for (const stop of stops) stop();
  }
}

/** Like `setTimeout`, which would fire at once for a delay that exceeds 32 bits. Returns a function that stops it. */
export function startTimer(callback: () => void, milliseconds: number): () => void {
  const { setTimeout, clearTimeout } = realTimers();
  const timer = setTimeout(callback, Math.min(Math.max(Math.ceil(milliseconds), 0), 2 ** 31 - 1));
  return () => clearTimeout(timer);
}

/**
 * Starts a timer for a node that does not answer. After a blocked event loop, timers run before the sockets are read,
 * so this timer leaves a moment for an answer that has already arrived.
 */
export function startNetworkTimer(callback: () => void, milliseconds: number): () => void {
  let stop = startTimer(() => stop = startTimer(callback, 10), milliseconds);
  return () => stop();
}

/** Returns a random delay whose upper bound doubles with each failure, up to one second. */
export function backoff(failures: number): number {
  return Math.random() * Math.min(10 * 2 ** failures, 1000);
}

/** Returns how long the next request of a repeated wait may take. */
export function nextWait(deadline: number, pollMs: number): number {
  return Math.ceil(Math.min(Math.max(deadline - monotonicNow(), 0), pollMs));
}
