import type { Bytes } from "./bytes.js";
import { hasCode, KvError } from "./error.js";
import { leaseNow, sleepUntil, startLeaseTimer } from "./lease-clock.js";
import type { CallOptions } from "./options.js";
import { monotonicNow } from "./real-time.js";
import { linkedController, refreshOnRead } from "./signals.js";
import { backoff, sleep } from "./time.js";
import type { Transport } from "./transport.js";

export interface LeaseOptions extends CallOptions {
  /** How long the lease outlives this process. The default is 10,000, and the minimum is 1,000. */
  ttlMs?: number;
}

export interface GrantOptions extends LeaseOptions {
  /** Grants the lease in the Raft group of this key, which makes the first put there faster. */
  nearKey?: Bytes;
}

/** @internal */
export interface LeaseJson {
  lease: string;
  ttlMs: number;
}

/** The part of the TTL for which a holder trusts its lease. The rest allows for clock drift. */
const safeShare = 0.95;

/** A lease that is renewed in the background until it is revoked or lost. */
export class Lease implements AsyncDisposable {
  /** The option `lease` of a put, which deletes the key with this lease. */
  readonly id: string;
  readonly #transport: Transport;
  readonly #ttlMs: number;
  readonly #ended: AbortController;
  /** When the last confirmed grant or renewal was sent. The server has restarted the TTL at some later time. */
  #confirmedAt: number;
  #lastFailure: unknown;
  /** Whether the deadline has passed. Aborting the signal can read the signal, which checks the deadline again. */
  #isOverdue = false;

  private constructor(transport: Transport, { lease, ttlMs }: LeaseJson, confirmedAt: number) {
    this.id = lease;
    this.#transport = transport;
    this.#ttlMs = ttlMs;
    this.#confirmedAt = confirmedAt;
    this.#ended = linkedController(transport.closed);
    // No timer runs while the event loop is blocked, so the signal itself has to look at the clock.
    refreshOnRead(this.signal, () => this.#checkDeadline());
    this.#keepAlive().catch((error: unknown) => this.#ended.abort(error));
  }

  /** @internal */
  static async grant(transport: Transport, options: GrantOptions, lock?: string): Promise<Lease> {
    const { ttlMs = 10_000, nearKey, signal } = options;
    const place = lock === undefined && nearKey
      ? { nearKey: transport.prefix.add(nearKey), keyspace: transport.keyspaceName } : { lock };
    const call = { operation: "lease.grant", method: "POST", path: "leases", body: { ttlMs, ...place }, signal };
    for (const deadline = monotonicNow() + transport.timeoutMs; ;) {
      const sentAt = leaseNow();
      try {
        return await Lease.hold(transport, await transport.json(call), sentAt, signal);
      } catch (error) {
        if (!hasCode(error, "LEASE_NOT_FOUND") || signal?.aborted || monotonicNow() >= deadline) throw error;
      }
    }
  }

  /**
   * Starts to renew a lease that was requested at `sentAt`, by `leaseNow`. A late answer may have used up any part of
   * the TTL, so its lease is renewed first. Throws `LEASE_NOT_FOUND` if the lease has not lasted until now.
   * @internal
   */
  static async hold(transport: Transport, json: LeaseJson, sentAt: number, signal?: AbortSignal): Promise<Lease> {
    const now = leaseNow();
    const isLate = now - sentAt > json.ttlMs / 3;
    if (isLate) await renew(transport, json, signal);
    const lease = new Lease(transport, json, isLate ? now : sentAt);
    lease.signal.throwIfAborted();
    return lease;
  }

  /** Aborted when the lease has been revoked or lost, and always before the cluster can expire the lease. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** The time for which the lease is certain to last without another renewal. */
  get safeForMs(): number {
    return this.signal.aborted ? 0 : Math.max(this.#deadline - leaseNow(), 0);
  }

  /** Deletes the lease's keys and releases its locks. It is safe to call again. */
  async revoke(): Promise<void> {
    this.stopRenewing();
    await this.#transport.json({ operation: "lease.revoke", method: "DELETE", path: `leases/${this.id}` });
  }

  /** Like `revoke`, but a failure is only logged, because the lease then expires. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.dispose();
  }

  /** @internal */
  async dispose(): Promise<void> {
    await this.revoke().catch((error: unknown) =>
      this.#transport.warn(`Lease ${this.id} could not be revoked, and will expire after its TTL. ${String(error)}`));
  }

  /** @internal */
  stopRenewing(): void {
    this.#ended.abort(new KvError({ code: "LEASE_NOT_FOUND", detail: `Lease ${this.id} has been revoked.` }));
  }

  get #deadline(): number {
    return this.#confirmedAt + this.#ttlMs * safeShare;
  }

  #checkDeadline(): void {
    if (!this.#isOverdue && leaseNow() >= this.#deadline) this.#expire();
  }

  #expire(): void {
    this.#isOverdue = true;
    // The timer for the deadline can be this late only if the process was unable to run it.
    const wasBlocked = leaseNow() - this.#confirmedAt > this.#ttlMs;
    const explanation = wasBlocked
      ? "The event loop was probably blocked, or the process or machine was paused. Use a worker thread, or a longer "
        + "ttlMs."
      : "No node confirmed a renewal in time.";
    const detail = `Lease ${this.id} could not be renewed within its TTL, so it may have expired. ${explanation}`;
    this.#ended.abort(new KvError({ code: "LEASE_NOT_FOUND", detail }, { cause: this.#lastFailure }));
  }

  async #keepAlive(): Promise<void> {
    const { signal } = this;
    for (;;) {
      const stopTimer = startLeaseTimer(() => this.#expire(), this.#deadline);
      try {
        await sleepUntil(this.#confirmedAt + this.#ttlMs / 3, signal);
        const sentAt = leaseNow();
        await renew(this.#transport, { lease: this.id, ttlMs: this.#ttlMs }, signal);
        signal.throwIfAborted();
        [this.#confirmedAt, this.#lastFailure] = [sentAt, undefined];
      } catch (error) {
        if (hasCode(error, "LEASE_NOT_FOUND")) throw error;
        // Even a refusal can pass before the deadline, for example while a password is being rotated.
        this.#lastFailure = error;
        await sleep(backoff(7), signal);
      } finally {
        stopTimer();
      }
    }
  }
}

function renew(transport: Transport, { lease, ttlMs }: LeaseJson, signal: AbortSignal | undefined): Promise<void> {
  const [path, limitMs] = [`leases/${lease}/renew`, Math.min(ttlMs / 4, 5000)];
  return transport.json({ method: "POST", path, attemptTimeoutMs: limitMs, delayMaxMs: limitMs, signal });
}
