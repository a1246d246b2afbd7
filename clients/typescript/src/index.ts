/// <reference lib="esnext.disposable" preserve="true" />
export type { Bytes } from "./bytes.js";
export { Client, type Page, type Permits } from "./client.js";
export type { Codec, CodecOptions } from "./codec.js";
export { DeadLetter } from "./dead-letter.js";
export { formatDuration, parseDuration } from "./duration.js";
export { Election, Leadership, type Leader } from "./election.js";
export { Entry } from "./entry.js";
export { KvError, type Problem } from "./error.js";
export {
  IndexReader, type IndexFilter, type IndexValue, type QueryOptions, type QueryPageOptions,
} from "./index-reader.js";
export { JobFailure } from "./job-failure.js";
export { Job, JobRun, type JobContent, type RetryOptions } from "./job.js";
export { Decimal, parseJson, stringifyJson } from "./json.js";
export { Lease, type GrantOptions, type LeaseOptions } from "./lease.js";
export { Lock, type LockOptions } from "./lock.js";
export type * from "./operations.js";
export type * from "./options.js";
export { Queue, type QueueStatus, type TakeOptions, type WorkOptions } from "./queue.js";
export { ScheduledJob, Scheduler, type Schedule } from "./scheduler.js";
export {
  Index, tenantField, type IndexDefinition, type IndexField, type IndexProblem, type IndexStatus,
  type IndexVerification,
} from "./secondary-index.js";
export type { Span, Tracer } from "./tracing.js";
export { Transaction, type Edit, type PutExpiry } from "./transaction.js";
export { parseTupleKey, tupleKey, type TupleElement } from "./tuple.js";
export { Watch, type Change } from "./watch.js";
export type { ClaimOptions, WorkerOptions } from "./worker.js";
