import { monotonicNow } from "../real-time.js";

const suspendedForMs = 60_000;
/** A restart or a dropped idle connection breaks one batch or two. A proxy that drops batches breaks all. */
const breaksMax = 3;

/** Decides whether an endpoint gets batches. A proxy may be unable to serve them. */
export class Suspension {
  #endsAt: number | undefined;
  #breaks = 0;
  #lastBreakAt = -Infinity;

  get isActive(): boolean {
    if (this.#endsAt !== undefined && monotonicNow() >= this.#endsAt) this.#endsAt = undefined;
    return this.#endsAt !== undefined;
  }

  start(): void {
    this.#endsAt = monotonicNow() + suspendedForMs;
  }

  noteComplete(): void {
    this.#breaks = 0;
  }

  /** Counts a broken response. Batches that were in flight together count once, because they share their cause. */
  noteBroken(sentAt: number): void {
    if (sentAt < this.#lastBreakAt) return;
    this.#lastBreakAt = monotonicNow();
    if (++this.#breaks >= breaksMax) this.start();
  }
}
