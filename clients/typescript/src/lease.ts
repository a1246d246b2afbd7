import { isTransient, KvError } from "./error.js";
import type { CallOptions } from "./options.js";
import { backoff, sleep, startTimer } from "./time.js";
import type { Transport } from "./transport.js";

export interface LeaseOptions extends CallOptions {
  /** How long the lease outlives this process. The default is 10,000, and the minimum is 1,000. */
  ttlMs?: number;
}

/** A lease that is renewed in the background until it is revoked or lost. */
export class Lease implements AsyncDisposable {
  /** The option `lease` of a put, which deletes the key with this lease. */
  readonly id: string;
  readonly #transport: Transport;
  readonly #ended = new AbortController();

  /** @internal */
  constructor(transport: Transport, id: string, ttlMs: number) {
    this.id = id;
    this.#transport = transport;
    this.#keepAlive(ttlMs).catch((error: unknown) => this.#ended.abort(error));
  }

  /** @internal */
  static async grant(transport: Transport, options: LeaseOptions, lock?: string): Promise<Lease> {
    const { ttlMs = 10_000, signal } = options;
    const granted = await transport.json<{ lease: string; ttlMs: number }>(
      { method: "POST", path: "leases", body: { ttlMs, lock }, signal });
    return new Lease(transport, granted.lease, granted.ttlMs);
  }

  /** Aborted when the lease has been revoked, has expired, or could not be renewed within its TTL. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Deletes the lease's keys and releases its locks. It is safe to call again. */
  async revoke(): Promise<void> {
    this.stopRenewing();
    await this.#transport.json({ method: "DELETE", path: `leases/${this.id}` });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.revoke();
  }

  /** @internal */
  stopRenewing(): void {
    this.#ended.abort(new KvError({ code: "LEASE_NOT_FOUND", detail: `Lease ${this.id} has been revoked.` }));
  }

  async #keepAlive(ttlMs: number): Promise<void> {
    const { signal } = this;
    const detail = `Lease ${this.id} could not be renewed within its TTL, so it may have expired.`;
    const expire = (): void => this.#ended.abort(new KvError({ code: "LEASE_NOT_FOUND", detail }));
    for (let renewedAt = performance.now(); ;) {
      const expiry = startTimer(expire, renewedAt + ttlMs - performance.now());
      try {
        await sleep(renewedAt + ttlMs / 3 - performance.now(), signal);
        // The server restarts the TTL at some time after this one.
        const sentAt = performance.now();
        const attemptTimeoutMs = Math.min(ttlMs / 4, 5000);
        await this.#transport.json({ method: "POST", path: `leases/${this.id}/renew`, attemptTimeoutMs, signal });
        renewedAt = sentAt;
      } catch (error) {
        if (!isTransient(error)) throw error;
        await sleep(backoff(5), signal);
      } finally {
        clearTimeout(expiry);
      }
    }
  }
}
