/// <reference lib="esnext.disposable" preserve="true" />
export type { Bytes } from "./bytes.js";
export { Client, type Permits } from "./client.js";
export { Election, Leadership, type Leader } from "./election.js";
export { Entry } from "./entry.js";
export { KvError } from "./error.js";
export { Lease, type LeaseOptions } from "./lease.js";
export { Lock, type LockOptions } from "./lock.js";
export type * from "./operations.js";
export type * from "./options.js";
export { Job, Queue, type TakeOptions, type WorkOptions } from "./queue.js";
export { Transaction } from "./transaction.js";
export { parseTupleKey, tupleKey, type TupleElement } from "./tuple.js";
export { Watch, type Change } from "./watch.js";
