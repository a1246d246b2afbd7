import { copy, type Bytes, type BytesMember } from "./bytes.js";
import { JobFailure, type JobFailureJson } from "./job-failure.js";
import { JobContent, JobRun } from "./job.js";
import type { CallOptions } from "./options.js";
import type { Transport } from "./transport.js";
import { segment } from "./wire.js";
import { Worker, type ClaimOptions, type WorkerOptions } from "./worker.js";

/** When a job runs, and how it is retried. */
export type Schedule = ({
  /** Five fields, or six with seconds first, or a macro such as `@daily`. */
  cron: string;
  /** An id such as `Europe/Berlin`. The default is UTC. */
  timeZone?: string;
  /**
   * Whether the day of the month and the day of the week must both match, or either as in crontab. A new `cron`
   * that restricts both is refused without it.
   */
  dayMatch?: "both" | "either";
  at?: undefined;
} | {
  /** The time of a one-off job, which is deleted when it has run. */
  at: Date;
  cron?: undefined;
}) & {
  /** Data for the handler, at most 64 KiB. */
  payload?: Bytes;
  /** Which overdue occurrences run. The default is the latest one. */
  missedRuns?: "latest" | "all" | "skip";
  /** How late an occurrence may start with `skip`. The default is 60,000. */
  missedAfterMs?: number;
  /** The attempts after which an occurrence counts as failed. The default is 5. */
  maxAttempts?: number;
  /** The delay before the second attempt, which then doubles. The default is 10,000. */
  retryDelayMs?: number;
};

type ScheduledJobJson = BytesMember<"payload"> & {
  id: string; cron?: string; timeZone?: string; paused: boolean; nextRunMs: number; attempts: number;
  lastRunMs?: number; lastError?: string; dayMatch?: "both" | "either"; scheduleError?: string;
};

/** A job of a scheduler, with its last and next run. */
export class ScheduledJob extends JobContent {
  /** Undefined for a one-off job. */
  readonly cron: string | undefined;
  readonly timeZone: string | undefined;
  /** Undefined unless `cron` restricts both day fields. */
  readonly dayMatch: "both" | "either" | undefined;
  /** Why the job cannot be scheduled, such as a time zone that the node or the last worker does not know. */
  readonly scheduleError: string | undefined;
  readonly paused: boolean;
  /** The time of the next occurrence. It is in the past if the occurrence is running or overdue. */
  readonly nextRun: Date;
  /** The attempts that have started for that occurrence. */
  readonly attempts: number;
  /** The time of the last occurrence that has finished. */
  readonly lastRun: Date | undefined;
  /** Why that occurrence has failed in all its attempts, if it has. */
  readonly lastError: string | undefined;

  /** @internal */
  constructor(json: ScheduledJobJson) {
    super(json);
    this.cron = json.cron;
    this.timeZone = json.timeZone;
    this.dayMatch = json.dayMatch;
    this.scheduleError = json.scheduleError;
    this.paused = json.paused;
    this.nextRun = new Date(json.nextRunMs);
    this.attempts = json.attempts;
    this.lastRun = json.lastRunMs === undefined ? undefined : new Date(json.lastRunMs);
    this.lastError = json.lastError;
  }
}

/** Cron jobs and one-off jobs, which all SDKs share under the same name. A job never overlaps itself. */
export class Scheduler {
  readonly #worker: Worker<JobRun>;
  readonly #warn: (message: string) => void;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.#worker = new Worker(transport, `${transport.keyspace}/schedulers/${segment(name)}`, JobRun);
    this.#warn = transport.warn;
  }

  /**
   * Creates or replaces a job, and returns the time of its next run. Every process can define the same cron jobs when
   * it starts. Runs that are already due still happen after a change, unless a one-off job is moved.
   */
  async schedule(id: string, { at, payload, ...rest }: Schedule, { signal }: CallOptions = {}): Promise<Date> {
    if ((rest.cron === undefined) === (at === undefined)) throw new TypeError("A job needs either cron or at.");
    const call = { body: { ...rest, atMs: at?.getTime(), payload: copy(payload ?? "") }, isWrite: true, signal };
    const { nextRunMs, warning } =
      await this.#worker.send<{ nextRunMs: number; warning?: string }>("schedule", "PUT", `/jobs/${segment(id)}`, call);
    if (warning !== undefined) this.#warn(warning);
    return new Date(nextRunMs);
  }

  /** Yields the jobs in the order of their ids. */
  async *jobs({ signal }: CallOptions = {}): AsyncGenerator<ScheduledJob, void> {
    let page: { items?: ScheduledJobJson[]; cursor?: string } = {};
    do {
      page = await this.#worker.send("list", "GET", "/jobs", { query: { cursor: page.cursor }, signal });
      for (const item of page.items ?? []) yield new ScheduledJob(item);
    } while (page.cursor !== undefined);
  }

  /** Yields the last failed occurrence of each job, including one-off jobs, until `delete` removes it. */
  async *failures({ signal }: CallOptions = {}): AsyncGenerator<JobFailure, void> {
    let page: { items?: JobFailureJson[]; cursor?: string } = {};
    do {
      page = await this.#worker.send("list_failures", "GET", "/failures", { query: { cursor: page.cursor }, signal });
      for (const item of page.items ?? []) yield new JobFailure(item);
    } while (page.cursor !== undefined);
  }

  /** Keeps workers from starting a job, and returns whether it exists. A running attempt continues. */
  pause(id: string, options: CallOptions = {}): Promise<boolean> {
    return this.#change("pause", "POST", id, "/pause", options);
  }

  /** Ends a pause, and returns whether the job exists. `missedRuns` applies to the occurrences meanwhile. */
  resume(id: string, options: CallOptions = {}): Promise<boolean> {
    return this.#change("resume", "POST", id, "/resume", options);
  }

  /** Makes a job due now, even if it is paused, and returns whether it exists. */
  runNow(id: string, options: CallOptions = {}): Promise<boolean> {
    return this.#change("run_now", "POST", id, "/run", options);
  }

  /** Deletes a job and its failure, and returns whether the job existed. A running attempt can no longer complete. */
  delete(id: string, options: CallOptions = {}): Promise<boolean> {
    return this.#change("delete", "DELETE", id, "", options);
  }

  /** Claims a due occurrence, like `Queue.take`. */
  take(options: ClaimOptions = {}): Promise<JobRun | undefined> {
    return this.#worker.take(options);
  }

  /** Runs the handler for each due occurrence, like `Queue.work`. */
  work(handler: (run: JobRun) => unknown, options: WorkerOptions<JobRun> = {}): Promise<void> {
    return this.#worker.work(handler, options);
  }

  async #change(operation: string, method: string, id: string, action: string, { signal }: CallOptions):
    Promise<boolean> {
    const path = `/jobs/${segment(id)}${action}`;
    return (await this.#worker.send<{ count: number }>(operation, method, path, { isWrite: true, signal })).count > 0;
  }
}
