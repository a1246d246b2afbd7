import { KvError } from "./error.js";
import { monotonicNow } from "./real-time.js";
import { waitFor } from "./time.js";
import type { TokenSource } from "./token-source.js";

const reuseMinMs = 1000;

/** The client's bearer token. Concurrent requests share one sign-in, and a failed sign-in is not remembered. */
export class SignIn {
  readonly #source: TokenSource;
  readonly #warn: (message: string) => void;
  #token: string | undefined;
  /** When the source is asked again, although no node has refused its token. */
  #dueAt = Infinity;
  #pending: Promise<string> | undefined;

  constructor(source: TokenSource, warn: (message: string) => void) {
    this.#source = source;
    this.#warn = warn;
  }

  /** The current token, unless the client needs a new one. */
  get token(): string | undefined {
    return monotonicNow() < this.#dueAt ? this.#token : undefined;
  }

  /** Waits for a new token until the deadline. Aborting the signal stops only this caller's wait. */
  async wait(deadline: number, signal: AbortSignal | undefined): Promise<string> {
    this.#pending ??= this.#signIn().finally(() => this.#pending = undefined);
    const token = await waitFor(this.#pending, deadline - monotonicNow(), signal);
    if (token !== undefined) return token;
    throw new KvError({ code: "DEADLINE_EXCEEDED", detail: "No node answered the sign-in in time." });
  }

  /** Forgets a token that a node has refused, unless another request has already replaced it. */
  discard(token: string): void {
    if (this.#token === token) this.#token = undefined;
  }

  async #signIn(): Promise<string> {
    const { token, reuseMs } = await this.#source().catch((error: unknown) => {
      if (this.#token === undefined) throw error;
      this.#warn(`The previous token stays in use. ${String(error)}`);
      return { token: this.#token, reuseMs: 0 };
    });
    this.#dueAt = monotonicNow() + Math.max(reuseMs, reuseMinMs);
    return this.#token = token;
  }
}
