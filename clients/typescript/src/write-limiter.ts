import { monotonicNow } from "./real-time.js";
import { startNetworkTimer, waitFor } from "./time.js";

/** The limit for a nearby cluster. */
const limitMin = 256;
/**
 * The limit for a distant cluster. Each write in progress needs its own idempotency key, which occupies an entry per
 * written range for five minutes. With 16 ranges in a group, these keys take under a fifth of its 90,000 entries.
 */
const limitMax = 1024;
/** The limit grows with the round trip, so that it permits this rate. */
const writesPerMs = 5;
/** How long the shortest round trip is remembered. Longer ones result from queueing, which more writes would worsen. */
const roundTripKeptMs = 10_000;
/** Beyond this many writes in progress, retries keep their slots. Otherwise, an outage would give each write a key. */
const inProgressMax = 2048;
/**
 * If no write succeeds for this long, the running ones probably wait for an unavailable group. They then stop counting,
 * so that they do not hold up the writes to other groups.
 */
const stallMs = 1000;

/**
 * Limits the writes in flight. The others wait in order of arrival. Thousands at once would use up the cluster's room
 * for idempotency keys, or time out together, and all their outcomes would be unknown.
 */
export class WriteLimiter {
  /** The writes that count toward the limit. */
  readonly #running = new Set<object>();
  /** The admitted writes that have not left, whether they count or not. */
  readonly #inProgress = new Set<object>();
  readonly #waiting = new Map<object, (isAdmitted: true) => void>();
  /** The position of the oldest waiting write. A new iterator would have to skip all deleted entries each time. */
  #oldest: Iterator<[object, (isAdmitted: true) => void], undefined> | undefined;
  #limit = limitMin;
  #roundTripMs = Infinity;
  #measuredAt = 0;
  #stopTimer: (() => void) | undefined;

  /** Returns whether the write may start at once. The caller must call `leave` in any case. */
  tryEnter(write: object): boolean {
    if (this.#running.size >= this.#limit || this.#waiting.size > 0) return false;
    this.#enter(write);
    return true;
  }

  /** Returns whether the write's turn has come in time. If the signal is aborted, throws its reason. */
  async wait(write: object, milliseconds: number, signal: AbortSignal | undefined): Promise<boolean> {
    const turn = new Promise<true>(resolve => this.#waiting.set(write, resolve));
    this.#admit();
    return await waitFor(turn, milliseconds, signal) ?? false;
  }

  /** Stops counting a write that waits for a retry, unless too many are in progress. */
  stepAside(write: object): void {
    if (this.#inProgress.size >= inProgressMax) return;
    this.#running.delete(write);
    this.#admit();
  }

  /** Forgets a write that has finished, or that has given up waiting. */
  leave(write: object): void {
    this.#waiting.delete(write);
    this.#running.delete(write);
    this.#inProgress.delete(write);
    this.#admit();
  }

  /** Adapts the limit to the write's round trip, and stops the stall timer, which the write's `leave` starts again. */
  noteSuccess(startedAt: number): void {
    this.#stopTimer?.();
    this.#stopTimer = undefined;

    const now = monotonicNow();
    if (now - startedAt > this.#roundTripMs && now - this.#measuredAt < roundTripKeptMs) return;
    this.#roundTripMs = now - startedAt;
    this.#measuredAt = now;
    this.#limit = Math.min(Math.max(this.#roundTripMs * writesPerMs, limitMin), limitMax);
  }

  #enter(write: object): void {
    this.#running.add(write);
    this.#inProgress.add(write);
  }

  #admit(): void {
    while (this.#waiting.size > 0 && this.#running.size < this.#limit) {
      this.#oldest ??= this.#waiting.entries();
      const [write, start] = this.#oldest.next().value as [object, (isAdmitted: true) => void];
      this.#waiting.delete(write);
      this.#enter(write);
      start(true);
    }

    if (this.#waiting.size === 0) this.#oldest = undefined;
    else this.#stopTimer ??= startNetworkTimer(() => this.#stopCounting(), stallMs);
  }

  #stopCounting(): void {
    this.#stopTimer = undefined;
    this.#running.clear();
    // Each second of a stall admits only the smallest portion, until a success shows the round trip again.
    this.#limit = limitMin;
    this.#roundTripMs = Infinity;
    this.#admit();
  }
}
