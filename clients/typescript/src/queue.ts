import { readBytes, toBytes, toText, type Bytes, type BytesMember } from "./bytes.js";
import { isTransient } from "./error.js";
import { Lease, type LeaseOptions } from "./lease.js";
import { pollMs } from "./lock.js";
import type { CallOptions, Fence } from "./options.js";
import { anySignal, sleep } from "./time.js";
import { Transaction } from "./transaction.js";
import { segment, type Transport } from "./transport.js";

export interface TakeOptions extends LeaseOptions {
  /** How long to wait for a job. By default, the call waits without a limit. */
  waitMs?: number;
  /** The number of attempts after which a job becomes a dead letter. The default is 10. */
  maxAttempts?: number;
  /** The delay after the first failure, which then doubles. The default is 1,000. */
  retryDelayMs?: number;
  /** The default is 300,000. */
  maxRetryDelayMs?: number;
  /** Set this if the queue's .NET workers use `KvLockScope.Keyspace`. */
  keyspaceLocks?: boolean;
}

export interface WorkOptions extends Omit<TakeOptions, "waitMs"> {
  /** The number of jobs that run at once. The default is 1. */
  concurrency?: number;
  /** Receives the errors after which the worker continues. The default is `console.error`. */
  onError?: (error: unknown, job?: Job) => void;
}

type JobJson = BytesMember<"payload"> & {
  id: string; attempt: number; lease: string; ttlMs: number; receipt: string; fence: { lock: string; token: string };
};

/** A work queue, which .NET clients share under the same name. Each job is delivered at least once. */
export class Queue {
  readonly #transport: Transport;
  readonly #path: string;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.#transport = transport;
    this.#path = `${transport.keyspace}/queues/${segment(name)}`;
  }

  /** Adds a job and returns its id. */
  async enqueue(payload: Bytes, { notBefore, signal }: CallOptions & { notBefore?: Date } = {}): Promise<string> {
    return (await this.#transport.json<{ id: string }>({
      method: "POST", path: `${this.#path}/jobs`, query: { notBeforeMs: notBefore?.getTime() },
      body: toBytes(payload), isWrite: true, signal,
    })).id;
  }

  async count({ signal }: CallOptions = {}): Promise<number> {
    return (await this.#transport.json<{ count: number }>({ method: "GET", path: this.#path, signal })).count;
  }

  /** Claims the next job, or returns undefined after `waitMs`. Complete, fail or dispose the job. */
  async take(options: TakeOptions = {}): Promise<Job | undefined> {
    const { signal, ttlMs, keyspaceLocks, maxAttempts, retryDelayMs, maxRetryDelayMs } = options;
    const retries = { maxAttempts, retryDelayMs, maxRetryDelayMs };
    const deadline = performance.now() + (options.waitMs ?? Infinity);
    do {
      const waitMs = Math.ceil(Math.min(Math.max(deadline - performance.now(), 0), pollMs));
      const body = { ...retries, ttlMs, keyspaceLocks, waitMs };
      const json = await this.#transport.json<JobJson | undefined>(
        { method: "POST", path: `${this.#path}/take`, body, waitMs, signal });
      if (json) return new Job(this.#transport, this.#path, json, retries);
    } while (performance.now() < deadline);
    return undefined;
  }

  /**
   * Runs the handler for each job. A job is completed when the handler returns, and retried when it throws. After the
   * signal is aborted, the call returns as soon as the running handlers have finished.
   */
  async work(handler: (job: Job) => unknown, options: WorkOptions = {}): Promise<void> {
    const { concurrency = 1, onError = (error: unknown) => console.error(error) } = options;
    if (!(concurrency >= 1)) throw new RangeError("The concurrency must be at least 1.");
    const failed = new AbortController();
    await Promise.all(Array.from({ length: concurrency }, async () => {
      const signal = anySignal(options.signal, failed.signal);
      try {
        while (!signal.aborted) {
          const job = await this.take({ ...options, signal }).catch(async (error: unknown) => {
            if (!isTransient(error)) throw error;
            onError(error);
            await sleep(1000, signal);
          });
          if (job) await job.run(handler, onError);
        }
      } catch (error) {
        if (!signal.aborted) failed.abort(error);
      }
    }));
    failed.signal.throwIfAborted();
  }
}

/** A job that this process has claimed. Its lease is renewed until the job is completed, failed or disposed. */
export class Job implements AsyncDisposable {
  readonly id: string;
  readonly payload: Uint8Array;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  /** Refuses writes once another worker has claimed the job. */
  readonly fence: Fence;
  /** Aborted when the job is finished or its claim may have been lost. */
  readonly signal: AbortSignal;
  readonly #transport: Transport;
  readonly #path: string;
  readonly #receipt: string;
  readonly #retries: object;
  readonly #lease: Lease;
  #isFinished = false;

  /** @internal */
  constructor(transport: Transport, path: string, json: JobJson, retries: object) {
    this.#transport = transport;
    this.#path = path;
    this.#receipt = json.receipt;
    this.#retries = retries;
    this.#lease = new Lease(transport, json.lease, json.ttlMs);
    this.id = json.id;
    this.payload = readBytes(json, "payload");
    this.attempt = json.attempt;
    this.fence = { lock: json.fence.lock, token: BigInt(json.fence.token) };
    this.signal = this.#lease.signal;
  }

  /** The payload as text. */
  get text(): string {
    return toText(this.payload);
  }

  /** Parses the payload as JSON. The type is not checked. */
  json<T = unknown>(): T {
    return JSON.parse(this.text) as T;
  }

  /** Deletes the job. The writes of the transaction function commit with it, so they take effect exactly once. */
  async complete(effects?: (transaction: Transaction) => unknown): Promise<void> {
    const commit = { method: "POST", path: `${this.#path}/complete`, body: { receipt: this.#receipt } };
    await Transaction.run(this.#transport, commit, transaction => effects?.(transaction));
    this.#finish();
  }

  /** Schedules another attempt, or makes the job a dead letter after its last attempt. */
  async fail(reason: string): Promise<void> {
    const body = { ...this.#retries, receipt: this.#receipt, reason: reason.slice(0, 1000).toWellFormed() };
    await this.#transport.json({ method: "POST", path: `${this.#path}/fail`, body, isWrite: true });
    this.#finish();
  }

  /** Returns an unfinished job to the queue at once. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#isFinished) await this.#lease.revoke();
  }

  /** @internal */
  async run(handler: (job: Job) => unknown, onError: (error: unknown, job: Job) => void): Promise<void> {
    try {
      await handler(this);
      if (!this.#isFinished) await this.complete();
    } catch (error) {
      onError(error, this);
      if (!this.#isFinished) await this.fail(String(error)).catch((failure: unknown) => onError(failure, this));
    } finally {
      // If the job could not be failed, it returns to the queue when its lease expires.
      this.#finish();
    }
  }

  #finish(): void {
    this.#isFinished = true;
    this.#lease.stopRenewing();
  }
}
