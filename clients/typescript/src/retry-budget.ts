import { monotonicNow } from "./real-time.js";
import { startTimer, waitFor } from "./time.js";

const limitMin = 16;
/** Each attempt that is not refused adds this much to the limit, which therefore doubles in six round trips. */
const growth = 1 / 8;
/** A refused attempt keeps its slot for the delay that the node asks for, but at most this long. */
const holdMaxMs = 100;
/**
 * The limit is lifted this long after the last refused call was due for its retry. If calls still wait, it only rises
 * by a step, which lets them pass the attempts that hang at an unavailable group.
 */
const quietMs = 1000;
const quietStep = 256;

type Start = (isAdmitted: true) => void;

/**
 * Limits the attempts in flight while nodes throttle the client. The others wait in order of arrival.
 *
 * Refusals halve the limit, and keep their slots for a while. However many calls there are, a node that refuses
 * everything therefore receives only about 160 attempts per second.
 */
export class RetryBudget {
  readonly #waiting = new Set<Start>();
  /** The position of the oldest waiting attempt. A new iterator would have to skip all deleted entries each time. */
  #oldest: Iterator<Start, undefined> | undefined;
  #limit = Infinity;
  #inFlight = 0;
  /** The slots of refused attempts. */
  #held = 0;
  #quietAt = -Infinity;
  #stopQuietTimer: (() => void) | undefined;

  /** Returns whether the attempt may start at once. If so, the caller must call `leave`. */
  tryEnter(): boolean {
    if (this.#limit < Infinity) {
      if (this.#waiting.size > 0) return false;
      if (this.#isQuiet) this.#limit = Infinity;
      else if (!this.#hasRoom) return false;
    }
    this.#inFlight++;
    return true;
  }

  /**
   * Returns whether the attempt's turn has come in time. If so, the caller must call `leave`. If the signal is aborted,
   * throws its reason.
   */
  async wait(milliseconds: number, signal: AbortSignal | undefined): Promise<boolean> {
    let start!: Start;
    const turn = new Promise<true>(resolve => this.#waiting.add(start = resolve));
    this.#admit();
    let hasTurn = false;
    try {
      return hasTurn = await waitFor(turn, milliseconds, signal) ?? false;
    } finally {
      if (this.#waiting.delete(start)) this.#admit();
      else if (!hasTurn) this.leave();
    }
  }

  /** @param retryAfterMs The delay that a node has asked for, if it throttles the call. */
  leave(retryAfterMs = 0): void {
    if (retryAfterMs) this.#hold(retryAfterMs);
    else this.#limit += growth;
    this.#inFlight--;
    if (this.#waiting.size > 0) this.#admit();
  }

  get #hasRoom(): boolean {
    return this.#inFlight + this.#held + 1 <= this.#limit;
  }

  get #isQuiet(): boolean {
    return monotonicNow() >= this.#quietAt;
  }

  #hold(retryAfterMs: number): void {
    this.#quietAt = monotonicNow() + Math.min(retryAfterMs, quietMs) + quietMs;
    // The refusals that arrive during one hold have the same cause, so only the first lowers the limit.
    if (this.#held++ > 0) return;

    this.#limit = Math.max(Math.min(this.#limit, this.#inFlight) / 2, limitMin);
    startTimer(() => {
      this.#held = 0;
      this.#admit();
    }, Math.min(retryAfterMs, holdMaxMs));
  }

  #admit(): void {
    while (this.#waiting.size > 0 && this.#hasRoom) {
      this.#oldest ??= this.#waiting.values();
      const start = this.#oldest.next().value as Start;
      this.#waiting.delete(start);
      this.#inFlight++;
      start(true);
    }

    if (this.#waiting.size > 0) {
      this.#stopQuietTimer ??= startTimer(() => this.#raiseLimitIfQuiet(), quietMs);
      return;
    }
    this.#stopQuietTimer?.();
    this.#stopQuietTimer = this.#oldest = undefined;
  }

  #raiseLimitIfQuiet(): void {
    this.#stopQuietTimer = undefined;
    if (this.#isQuiet) this.#limit = Math.max(this.#limit, this.#inFlight) + quietStep;
    this.#admit();
  }
}
