// The clock of leases, which counts the time for which the machine sleeps. `performance.now` and timers stop during
// sleep on Linux, so this clock adds the time that a second clock has gained on them.
import { readUptime } from "./platform.js";
import { monotonicNow, wallNow } from "./real-time.js";
import { onAbort } from "./signals.js";
import { startTimer } from "./time.js";

/** No event reports a wake-up, so one timer looks at the clock this often while lease timers exist. */
const checkMs = 250;
/** A shorter sleep cannot be told apart from the coarse uptime. */
const sleepMinMs = 20;
/** A smaller step back cannot be told apart from the coarse wall clock of a browser. */
const stepMinMs = 200;

let sleptMs = 0;
/** How far the second clock is known to be ahead of `performance.now`. */
let leadMs: number | undefined;
let last = { wall: NaN, monotonic: NaN };
/** For each running lease timer, the function that sets it again. */
const restarts = new Set<() => void>();
let stopChecks = (): void => undefined;

/** Returns monotonic milliseconds. Where the second clock is the wall clock, a step forward counts as sleep. */
export function leaseNow(): number {
  const [before, wall] = [monotonicNow(), wallNow()];
  // Reading the uptime is slow, so it happens about once per millisecond at most.
  if (wall === last.wall && before - last.monotonic < 1) return before + sleptMs;
  last = { wall, monotonic: before };
  const uptime = readUptime();
  // The process can be paused at any point, so the lead is known only within these bounds.
  const now = monotonicNow();
  const [least, most] = [(uptime ?? wall) - now, (uptime ?? wall) - before];
  if (leadMs === undefined || (uptime === undefined && most < leadMs - stepMinMs)) leadMs = most;
  if (least > leadMs) [sleptMs, leadMs] = [sleptMs + least - leadMs, least];
  return now + sleptMs;
}

/** Calls back when `leaseNow` has reached the deadline. Returns a function that stops the timer. */
export function startLeaseTimer(callback: () => void, deadline: number): () => void {
  let stopTimer = start();
  if (restarts.size === 0) checkForSleep(sleptMs);
  restarts.add(restart);
  return stop;

  function start(): () => void {
    return startTimer(() => {
      if (leaseNow() < deadline) return restart();
      stop();
      callback();
    }, deadline - leaseNow());
  }

  function restart(): void {
    stopTimer();
    stopTimer = start();
  }

  function stop(): void {
    stopTimer();
    if (restarts.delete(restart) && restarts.size === 0) stopChecks();
  }
}

/** Waits until `leaseNow` has reached the deadline. If the signal is aborted, throws its reason. */
export async function sleepUntil(deadline: number, signal: AbortSignal): Promise<void> {
  const stops: (() => void)[] = [];
  try {
    await new Promise<void>((resolve, reject) => {
      stops.push(startLeaseTimer(resolve, deadline), onAbort(signal, reject));
    });
  } finally {
    for (const stop of stops) stop();
  }
}

/** Sets all lease timers again whenever the machine has slept for longer than they have accounted for. */
function checkForSleep(accountedMs: number): void {
  stopChecks = startTimer(() => {
    leaseNow();
    const hasSlept = sleptMs - accountedMs > sleepMinMs;
    checkForSleep(hasSlept ? sleptMs : accountedMs);
    if (hasSlept) for (const restart of restarts) restart();
  }, checkMs);
}
