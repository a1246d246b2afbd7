import { hasCode, isTransient, KvError } from "./error.js";
import { finishCall, operationOf, type Job, type JobJson, type RetryOptions } from "./job.js";
import { leaseNow } from "./lease-clock.js";
import { Lease, type LeaseOptions } from "./lease.js";
import { monotonicNow } from "./real-time.js";
import { linkedController } from "./signals.js";
import { nextWait, sleep } from "./time.js";
import type { Transport } from "./transport.js";
import type { Call } from "./wire.js";

/** The wait of a request that takes a job. It is short, because an aborted call lets that request finish. */
const pollMs = 1000;
/** The wait of an idle worker's request, which claims nothing. Repeating it detects a node that no longer answers. */
const idlePollMs = 10_000;
/** Stops the retries of a caller whose requests take longer than its TTL, once its wait is over. */
const lossesMax = 3;

/** How a worker of a queue or a scheduler claims a job. */
export interface ClaimOptions extends LeaseOptions {
  /** How long to wait for a job. By default, the call waits without a limit. */
  waitMs?: number;
  /** Like the client's `lockScope` of `keyspace`. A queue or a scheduler keeps the scope of its first worker. */
  keyspaceLocks?: boolean;
}

/** How a worker of a queue or a scheduler runs its handler. */
export interface WorkerOptions<J> extends Omit<ClaimOptions, "waitMs"> {
  /** The number of jobs that run at once. The default is 1. */
  concurrency?: number;
  /** Receives the errors after which the worker continues. The default is `console.error`. */
  onError?: (error: unknown, job?: J) => unknown;
}

type JobType<J> = new (transport: Transport, path: string, json: JobJson, retries: RetryOptions, lease: Lease) => J;

/**
 * Sends the requests of a queue or a scheduler, and takes and runs its jobs.
 * @internal
 */
export class Worker<J extends Job> {
  readonly #transport: Transport;
  readonly #path: string;
  readonly #jobType: JobType<J>;

  constructor(transport: Transport, path: string, jobType: JobType<J>) {
    this.#transport = transport;
    this.#path = path;
    this.#jobType = jobType;
  }

  send<T>(operation: string, method: string, path: string, call: Partial<Call>): Promise<T> {
    return this.#transport.json(
      { ...call, operation: operationOf(this.#path, operation), method, path: this.#path + path });
  }

  async take(options: ClaimOptions, retries: RetryOptions = {}): Promise<J | undefined> {
    const { signal, ttlMs, keyspaceLocks = this.#transport.lockNames.isScopedByClient } = options;
    const deadline = monotonicNow() + (options.waitMs ?? Infinity);
    for (let losses = 0; ;) {
      const [sentAt, waitMs] = [leaseNow(), nextWait(deadline, pollMs)];
      const call = { body: { ...retries, ttlMs, keyspaceLocks, waitMs }, waitMs, signal, finishesAttempt: true };
      const json = await this.send<JobJson | undefined>("take", "POST", "/take", call);
      try {
        signal?.throwIfAborted();
        if (json) this.#transport.lockNames.checkJob(json.fence.lock, keyspaceLocks);
        const lease = json && await Lease.hold(this.#transport, json, sentAt, signal);
        if (lease) return new this.#jobType(this.#transport, this.#path, json, retries, lease);
      } catch (error) {
        if (json) await this.#release(json);
        if (signal?.aborted || !hasCode(error, "LEASE_NOT_FOUND")) throw error;
      }

      if (!json) {
        await this.#idle(deadline - pollMs, signal);
        if (monotonicNow() >= deadline) return undefined;
      } else if (++losses >= lossesMax && monotonicNow() >= deadline) {
        const detail = "Each lease expired before its job arrived. Use a longer TTL.";
        throw new KvError({ code: "DEADLINE_EXCEEDED", detail });
      }
    }
  }

  async work(handler: (job: J) => unknown, options: WorkerOptions<J>, retries: RetryOptions = {}): Promise<void> {
    const { concurrency = 1, onError = (error: unknown) => console.error(error) } = options;
    if (!(concurrency >= 1)) throw new RangeError("The concurrency must be at least 1.");
    const report = (error: unknown, job?: J): void => void new Promise(resolve => resolve(onError(error, job)))
      .catch((failure: unknown) => this.#transport.warn(`The worker's onError threw an exception: ${String(failure)}`));
    const stop = linkedController(options.signal, this.#transport.closed);
    const { signal } = stop;
    await Promise.all(Array.from({ length: concurrency }, async () => {
      try {
        while (!signal.aborted) {
          const job = await this.take({ ...options, signal }, retries).catch(async (error: unknown) => {
            if (signal.aborted || !isTransient(error)) throw error;
            report(error);
            await sleep(1000, signal);
          });
          if (job) await job.run(handler, report);
        }
      } catch (error) {
        stop.abort(error);
      }
    }));
    if (signal.reason !== options.signal?.reason) throw signal.reason;
  }

  /** Returns when a job may be available, or at the deadline. */
  async #idle(deadline: number, signal: AbortSignal | undefined): Promise<void> {
    while (monotonicNow() < deadline) {
      const waitMs = nextWait(deadline, idlePollMs);
      const call = { query: { waitMs }, waitMs, signal };
      if ((await this.send<{ available: boolean }>("wait", "GET", "/wait", call)).available) return;
    }
  }

  /** Returns a job that has reached no handler. If that fails, the job returns when its lease expires. */
  async #release({ id, receipt }: JobJson): Promise<void> {
    await this.#transport.json(finishCall(this.#path, "release", { receipt })).catch((error: unknown) =>
      this.#transport.warn(`Job ${id} reached no handler, but has lost an attempt. ${String(error)}`));
  }
}
