import type { Bytes } from "./bytes.js";
import { KvError } from "./error.js";
import { Lease, type LeaseOptions } from "./lease.js";
import type { Fence } from "./options.js";
import { anySignal } from "./time.js";
import type { Transport } from "./transport.js";

/** The wait of one request. A longer wait repeats the request, which detects a node that no longer answers. */
export const pollMs = 10_000;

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

  release(): Promise<void> {
    return this.#lease.revoke();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/**
 * Waits in the queue of a lock or an election with a new lease.
 * @internal
 */
export async function claim(transport: Transport, path: string, name: string, options: LockOptions, value?: Bytes):
  Promise<[Lease, Fence]> {
  const deadline = performance.now() + (options.waitMs ?? Infinity);
  const lease = await Lease.grant(transport, options, name);
  const signal = anySignal(options.signal, lease.signal);
  try {
    do {
      const waitMs = Math.ceil(Math.min(Math.max(deadline - performance.now(), 0), pollMs));
      const body = { lease: lease.id, value, waitMs, stayQueued: true };
      const { token } = await transport.json<{ token?: string }>({ method: "POST", path, body, waitMs, signal });
      if (token !== undefined) return [lease, { lock: name, token: BigInt(token) }];
    } while (performance.now() < deadline);
    throw new KvError({ code: "LOCK_TIMEOUT", detail: `'${name}' still has another holder. Wait longer or retry.` });
  } catch (error) {
    // If the lease cannot be revoked, it expires. The first error is the one that explains the failure.
    await Promise.allSettled([lease.revoke()]);
    throw error;
  }
}
