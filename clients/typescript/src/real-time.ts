// The clocks and timers of the platform, which the SDK uses because the cluster keeps to real time. With the fake
// timers of an application's tests, no call would be retried or time out, and no lease would be renewed.
import { builtin } from "./platform.js";

const timers = builtin("node:timers") ?? globalThis;
const monotonicClock = builtin("node:perf_hooks")?.performance ?? globalThis.performance;
const wallClock = original(globalThis, "Date");

export const realSetTimeout = original(timers, "setTimeout");
export const realClearTimeout = original(timers, "clearTimeout");
/** Calls back after the current turn of the event loop. */
export const afterThisTurn: (callback: () => void) => unknown = original(timers, "setImmediate") ?? realSetTimeout;

/** Returns the milliseconds of `performance.now`. */
export function monotonicNow(): number {
  return monotonicClock.now();
}

/** Returns the milliseconds of `Date.now`. */
export function wallNow(): number {
  return wallClock.now();
}

/** A setup file can install fakes before this module is loaded. Those of Vitest, Jest and Sinon keep the originals. */
function original<Owner, Name extends keyof Owner & string>(owner: Owner, name: Name): Owner[Name] {
  const current = owner[name] as { clock?: Record<string, Owner[Name]> } | undefined;
  return current?.clock?.[`_${name}`] ?? owner[name];
}
