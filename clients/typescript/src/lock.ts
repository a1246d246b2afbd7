import type { Bytes } from "./bytes.js";
import { KvError } from "./error.js";
import { Lease, type LeaseOptions } from "./lease.js";
import type { Fence } from "./options.js";
import { linkedController } from "./signals.js";
import { nextWait, waitFor } from "./time.js";
import type { Transport } from "./transport.js";
import type { Call } from "./wire.js";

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

  /** Releases the lock. It is safe to call again. */
  release(): Promise<void> {
    return this.#lease.revoke();
  }

  /** Like `release`, but a failure is only logged, because the lock then expires. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#lease.dispose();
  }
}

/**
 * Waits in the queue of a lock or an election with a new lease.
 * @internal
 */
export async function claim(transport: Transport, call: Call, name: string, options: LockOptions, value?: Bytes):
  Promise<[Lease, Fence]> {
  const deadline = performance.now() + (options.waitMs ?? Infinity);
  const lease = await Lease.grant(transport, options, name);
  const stop = linkedController(options.signal, lease.signal);
  try {
    do {
      const waitMs = nextWait(deadline, pollMs);
      const body = { lease: lease.id, value, waitMs, stayQueued: true };
      const { token } = await transport.json<{ token?: string }>({ ...call, body, waitMs, signal: stop.signal });
      lease.signal.throwIfAborted();
      if (token !== undefined) return [lease, { lock: name, token: BigInt(token) }];
    } while (performance.now() < deadline);
    throw new KvError({ code: "LOCK_TIMEOUT", detail: `'${name}' still has another holder. Wait longer or retry.` });
  } catch (error) {
    if (!transport.closed.aborted) await waitFor(lease.dispose(), cleanupWaitMs);
    throw error;
  } finally {
    stop.abort();
  }
}
