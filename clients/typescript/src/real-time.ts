// The clocks and timers of the platform, which the SDK uses because the cluster keeps to real time. With the fake
// timers of an application's tests, no call would be retried or time out, and no lease would be renewed.
import { builtin } from "./platform.js";

type Timers = Pick<typeof globalThis, "setTimeout" | "clearTimeout">
  & { setImmediate: (callback: () => void) => unknown };

const monotonicClock = builtin("node:perf_hooks")?.performance ?? globalThis.performance;
const wallClock = original(globalThis, "Date");
let keptTimers: Timers | undefined;
realTimers();

/** Returns the functions that were found when this module was loaded, or else the first ones that are not mocks. */
export function realTimers(): Timers {
  if (keptTimers) return keptTimers;

  const owner = builtin("node:timers") ?? globalThis;
  const found = {
    setTimeout: original(owner, "setTimeout"),
    clearTimeout: original(owner, "clearTimeout"),
    setImmediate: original(owner, "setImmediate") ?? original(owner, "setTimeout"),
  };
  // The mocks of node:test lack this member of Node's function, and stop working when their test has finished.
  if (Symbol.for("nodejs.util.promisify.custom") in found.setTimeout) keptTimers = found;
  return found;
}

/** Calls back after the current turn of the event loop. */
export function afterThisTurn(callback: () => void): void {
  const { setImmediate } = realTimers();
  setImmediate(callback);
}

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
