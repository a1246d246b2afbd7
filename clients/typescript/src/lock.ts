import type { Bytes } from "./bytes.js";
import { hasCode, KvError } from "./error.js";
import { Lease, type LeaseOptions } from "./lease.js";
import type { Fence } from "./options.js";
import { monotonicNow } from "./real-time.js";
import { linkedController } from "./signals.js";
import { nextWait, waitFor } from "./time.js";
import type { Transport } from "./transport.js";
import { segment, type Call } from "./wire.js";

/** The wait of one request. A longer wait repeats the request, which detects a node that no longer answers. */
const pollMs = 10_000;
/** How long a failed wait delays its error to give up its place in the queue. The cleanup then continues alone. */
const cleanupWaitMs = 5000;

export interface LockOptions extends LeaseOptions {
  /** The time after which the call fails with `LOCK_TIMEOUT`. By default, it waits without a limit. */
  waitMs?: number;
}

/** A lock that this process holds. A paused process can lose it unnoticed, so pass `fence` with every write. */
export class Lock implements AsyncDisposable {
  readonly fence: Fence;
  /** Aborted when the lock has been released or may have been lost. */
  readonly signal: AbortSignal;
  readonly #lease: Lease;
  #isReleased = false;

  /** @internal */
  constructor(lease: Lease, fence: Fence) {
    this.#lease = lease;
    this.fence = fence;
    this.signal = lease.signal;
  }

  /** The time for which the lock is certain to be held without another renewal. */
  get safeForMs(): number {
    return this.#lease.safeForMs;
  }

  /** Releases the lock. The first call throws `LEASE_LOST` if the lock was lost before. It is safe to call again. */
  release(): Promise<void> {
    return this.#end(() => this.#lease.revoke());
  }

  /** Like `release`, but a failure of the request is only logged, because the lock then expires. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#end(() => this.#lease.dispose());
  }

  async #end(release: () => Promise<void>): Promise<void> {
    // Closing the client is no loss, but gives the lock up.
    const wasLost = !this.#isReleased && this.signal.aborted && !hasCode(this.signal.reason, "CLOSED");
    this.#isReleased = true;
    if (!wasLost) return release();

    await this.#lease.dispose();
    const detail = `'${this.fence.lock}' was lost before its release, so another holder may have run at the same time. `
      + "Check the work that it protected, and pass its fence with every write (see the upgrade steps of 0.10.0).";
    throw new KvError({ code: "LEASE_LOST", detail }, { cause: this.signal.reason });
  }
}

/**
 * Waits in the queue of a lock, or of an election if there is a value. `name` is a result of `Transport.lockName`.
 * @internal
 */
export async function claim(transport: Transport, name: string, options: LockOptions, value?: Bytes):
  Promise<[Lease, Fence]> {
  const deadline = monotonicNow() + (options.waitMs ?? Infinity);
  for (;;) {
    const lock = await transport.lockNames.resolve(name, options.signal);
    const call = value === undefined
      ? { operation: "lock.acquire", method: "POST", path: `locks/${segment(lock)}/acquire` }
      : { operation: "election.campaign", method: "POST", path: `elections/${segment(lock)}/campaign` };
    const lease = await Lease.grant(transport, options, lock);
    const stop = linkedController(options.signal, lease.signal);
    try {
      const token = await waitInQueue(transport, { ...call, signal: stop.signal }, lease, deadline, value);
      if (token === undefined) {
        const detail = `'${lock}' still has another holder. Wait longer or retry.`;
        throw new KvError({ code: "LOCK_TIMEOUT", detail });
      }
      // During the wait, the keyspace may have been created again with another lock scope.
      const isCurrent = await transport.lockNames.resolve(name, stop.signal) === lock;
      lease.signal.throwIfAborted();
      if (isCurrent) return [lease, { lock, token: BigInt(token) }];
      await lease.dispose();
    } catch (error) {
      if (!transport.closed.aborted) await waitFor(lease.dispose(), cleanupWaitMs);
      throw error;
    } finally {
      stop.abort();
    }
  }
}

/** Returns the fencing token, or undefined at the deadline. */
async function waitInQueue(transport: Transport, call: Call, lease: Lease, deadline: number, value: Bytes | undefined):
  Promise<string | undefined> {
  do {
    const waitMs = nextWait(deadline, pollMs);
    const body = { lease: lease.id, value, waitMs, stayQueued: true };
    const { token } = await transport.json<{ token?: string }>({ ...call, body, waitMs });
    lease.signal.throwIfAborted();
    if (token !== undefined) return token;
  } while (monotonicNow() < deadline);
  return undefined;
}
