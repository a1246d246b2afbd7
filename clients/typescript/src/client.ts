import { copy, readBytes, toBytes, type Bytes } from "./bytes.js";
import { encodeJson, type CodecOptions } from "./codec.js";
import { parseConnectionString } from "./connection-string.js";
import { Election } from "./election.js";
import type { Entry, EntryJson } from "./entry.js";
import { Lease, type GrantOptions } from "./lease.js";
import { claim, Lock, type LockOptions } from "./lock.js";
import {
  readResult, type AllKeys, type Commit, type CommitJson, type CommitResult, type Integer, type Update,
} from "./operations.js";
import type {
  CallOptions, ClientOptions, DropKeyspaceOptions, Expiry, FenceOptions, IncrementOptions, KeyspaceOptions, PageOptions,
  PutOptions, Range, RangeReadOptions, ReadOptions, ScanOptions, WatchOptions, WriteOptions,
} from "./options.js";
import { environmentVariable } from "./platform.js";
import { Queue } from "./queue.js";
import { checkRange, extentOf, getEntry, keyPath, readCall, readPage, readPages, revisionOf } from "./reads.js";
import { Scheduler } from "./scheduler.js";
import { Index, readStatus, type IndexStatus, type StatusJson } from "./secondary-index.js";
import { readSnapshot } from "./snapshot-read.js";
import { checkDeletableRange, checkDeletion, deleteInSteps } from "./stepped-deletion.js";
import { incrementClearingTtl, Transaction, ttlChange, type Edit } from "./transaction.js";
import { Transport } from "./transport.js";
import { Watch } from "./watch.js";
import { keyQuery, segment, type Call } from "./wire.js";

/** A part of a range or a query. It can be shorter than its limit, or empty, although more entries follow. */
export interface Page {
  entries: Entry[];
  /** The option `cursor` for the next page, or undefined after the last page. It works in any process. */
  cursor: string | undefined;
}

/** The decision of a rate limiter. */
export interface Permits {
  granted: boolean;
  /** The permits that are left in this window. */
  remaining: number;
  /** After a refusal, the rest of the window. */
  retryAfterMs?: number;
}

/** A client of one keyspace. Share one instance in a process. Failed requests throw a `KvError`. */
export class Client implements AsyncDisposable {
  readonly #transport: Transport;

  /**
   * @param connection A connection string such as `kv1:7101,kv2:7101;DefaultKeyspace=shop`, or URLs in the order of
   * preference, as an array or separated by commas. The default is the environment variable
   * `ConnectionStrings__KvStore`.
   */
  constructor(connection?: string | readonly string[], options: ClientOptions = {}) {
    const spread = connection === undefined || typeof connection === "string" && !/^\s*https?:[^;]*$/.test(connection);
    connection ??= environmentVariable("ConnectionStrings__KvStore") ?? "";
    const [endpoints, settings]: [string, ClientOptions] = typeof connection === "string"
      ? parseConnectionString(connection) : [connection.join(","), {}];
    const overrides = Object.entries(options).filter(([, value]) => value !== undefined);
    // An option for authentication replaces the connection string's method, whichever that is.
    if (options.credentials ?? options.tokenFile ?? options.tokenProvider)
      settings.credentials = settings.tokenFile = undefined;
    this.#transport = new Transport(endpoints, { spread, ...settings, ...Object.fromEntries(overrides) });
  }

  /**
   * Closes all connections, so that calls and watches fail with `CLOSED`. Leases, locks and jobs that are still
   * held expire after their TTL. A process can also exit without this call.
   */
  close(): Promise<void> {
    return Promise.resolve(this.#transport.close());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Returns the key's entry, or undefined if it is missing. */
  get(key: Bytes, options: ReadOptions = {}): Promise<Entry | undefined> {
    return getEntry(this.#transport, key, options);
  }

  /** Returns the key's value parsed as JSON, or undefined if it is missing. Only a codec checks the type. */
  async getJson<T = unknown>(key: Bytes, options: ReadOptions & CodecOptions<T> = {}): Promise<T | undefined> {
    return (await this.get(key, options))?.json(options.codec);
  }

  /**
   * Returns the entries of several keys from one snapshot, with undefined for each missing key. The values may have any
   * total size. The keys may have 3 MiB together, counting 100 additional bytes per key.
   */
  getMany(keys: readonly Bytes[], { signal }: CallOptions = {}): Promise<(Entry | undefined)[]> {
    return readSnapshot(this.#transport, keys, signal);
  }

  /** Stores a value and returns the key's new `modRevision`. */
  async put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<bigint> {
    return BigInt(await this.#transport.send(this.#write("put", "PUT", key, options, copy(value)), revisionOf));
  }

  /** Stores a value as JSON and returns the key's new `modRevision`. */
  async putJson<T>(key: Bytes, value: T, options: PutOptions & CodecOptions<T> = {}): Promise<bigint> {
    return this.put(key, encodeJson(value, options.codec), options);
  }

  /** Runs `Transaction.editJson` in a transaction of its own, so the function can run several times. */
  editJson<T>(key: Bytes, edit: Edit<T>, options: FenceOptions & CodecOptions<T> = {}): Promise<T | undefined> {
    return this.transaction(tx => tx.editJson(key, edit, options), options);
  }

  /** Changes only the key's TTL, or removes it for null. Returns false if the key is missing. */
  async setTtl(key: Bytes, ttlMs: number | null, options: FenceOptions = {}): Promise<boolean> {
    const commit = { if: [{ key, exists: true }], then: [{ setTtl: ttlChange(key, ttlMs) }] };
    return (await this.#commit(commit, options, keyPath(this.#transport, key))).succeeded;
  }

  /** Deletes a key and returns whether it existed. For a prefix, use `deleteInSteps` or `commit`. */
  async delete(key: Bytes, options: WriteOptions = {}): Promise<boolean> {
    return (await this.#transport.json<{ deleted: number }>(this.#write("delete", "DELETE", key, options))).deleted > 0;
  }

  /**
   * Deletes a range of any size with many short transactions, and returns the number of keys. The deletion is not
   * atomic, and keys that are written meanwhile may remain. After a failure, call it again to delete the rest. An empty
   * prefix or bound is refused, so pass `{ all: true }` to delete all keys.
   */
  async deleteInSteps(range: Range | AllKeys, options: FenceOptions = {}): Promise<number> {
    return deleteInSteps(this.#transport, checkDeletableRange(range), options.signal,
      async keys => (await this.commit({ then: [{ delete: keys }] }, options)).results[0]?.count ?? 0);
  }

  /** Applies an atomic update and returns the new value. `numberedPut` returns the new key and the counter. */
  async update(key: Bytes, update: Update, options: WriteOptions & Expiry = {}): Promise<Entry> {
    const { prefix } = this.#transport;
    const call = this.#write("update", "PATCH", key, options, prefix.addTo(update));
    return prefix.entry(await this.#transport.json<EntryJson>(call));
  }

  /** Adds to a counter and returns the sum. A missing key counts as 0. */
  async increment(key: Bytes, delta: Integer = 1, { keepTtl = true, ...options }: IncrementOptions = {}):
    Promise<bigint> {
    if (keepTtl || (options.ttlMs ?? options.lease) !== undefined)
      return BigInt((await this.update(key, { increment: delta }, options)).text);
    if (options.ifRevision !== undefined) throw new TypeError("An increment without keepTtl takes no ifRevision.");
    return this.transaction(tx => incrementClearingTtl(tx, key, delta), options);
  }

  /** Yields the entries of a range from one snapshot in key order, or all entries if there is no argument. */
  async *scan(...args: [range?: Range, options?: ScanOptions]): AsyncGenerator<Entry, void> {
    for await (const page of readPages(this.#transport, rangeOf(args), args[1] ?? {}))
      for (const item of page.items) yield this.#transport.prefix.entry(item);
  }

  /** Returns one page of a range from a new snapshot, for example for an API that its own callers page through. */
  async page(range: Range, options: PageOptions = {}): Promise<Page> {
    const { items, cursor } = await readPage(this.#transport, checkRange(range), options);
    return { entries: items.map(item => this.#transport.prefix.entry(item)), cursor };
  }

  /** Yields the distinct prefixes that end at the first delimiter after `prefix`, like subdirectories. */
  async *prefixes(prefix: Bytes, delimiter: Bytes = "/", options: RangeReadOptions = {}):
    AsyncGenerator<Uint8Array, void> {
    const range = checkRange({ prefix });
    for await (const page of readPages(this.#transport, range, { ...options, keysOnly: true }, delimiter))
      for (const item of page.prefixes ?? []) yield this.#transport.prefix.remove(readBytes(item, "prefix"));
  }

  /** Counts the keys of a range in one snapshot, or all keys if there is no argument. */
  async count(...args: [range?: Range, options?: RangeReadOptions]): Promise<number> {
    const options = args[1] ?? {};
    const query = { ...keyQuery({ ...this.#transport.prefix.addToRange(rangeOf(args)) }), snapshot: extentOf(options) };
    const call = readCall("count", `${this.#transport.keyspace}/count`, options, query);
    return (await this.#transport.json<{ count: number }>(call)).count;
  }

  /**
   * Returns an index of the JSON values under the prefix, without contacting the cluster. A standby serves its queries
   * only with the consistency "stale". A primary serves every level linearizably.
   */
  index(prefix: Bytes, name: string, { consistency }: Pick<ReadOptions, "consistency"> = {}): Index {
    return new Index(this.#transport, prefix, name, consistency);
  }

  /** Lists the indexes whose prefix starts with this one, and whose records the caller may read. */
  async indexes(prefix: Bytes = "", { signal }: CallOptions = {}): Promise<IndexStatus[]> {
    const query = keyQuery({ prefix: this.#transport.prefix.addToPrefix(prefix) });
    const call = readCall("index.list", `${this.#transport.keyspace}/indexes`, { signal }, query);
    const { items } = await this.#transport.json<{ items: StatusJson[] }>(call);
    return items.map(item => readStatus(this.#transport.prefix, item));
  }

  /** Commits conditions and operations over any keys in one request. */
  commit(commit: Commit, options: FenceOptions = {}): Promise<CommitResult> {
    return this.#commit(commit, options);
  }

  /**
   * Runs a function as a strictly serializable transaction and returns its result. After a conflict, the function runs
   * again, so it must have no other effects. An attempt that is going to conflict can read inconsistent values.
   */
  transaction<T>(body: (transaction: Transaction) => T | Promise<T>, { fence, signal }: FenceOptions = {}): Promise<T> {
    const path = `${this.#transport.keyspace}/transactions`;
    const commit = { operation: "transaction", method: "POST", path, body: { fence }, signal };
    return Transaction.run(this.#transport, commit, body);
  }

  /** Starts a watch of a key or a range. It misses no change that is made after the promise has resolved. */
  async watch(keys: Range | { key: Bytes }, { after, previous, initial, signal }: WatchOptions = {}): Promise<Watch> {
    if (initial && after) throw new TypeError("A watch takes either the option initial or after, but not both.");
    const range: Range & { key?: Bytes } = checkRange(keys);
    const query = { ...keyQuery({ ...this.#transport.prefix.addToRange(range) }), previous };
    const call = readCall("watch", `${this.#transport.keyspace}/watch`, { signal }, query);
    const stored = range.key === undefined ? range : { start: range.key, end: Uint8Array.of(...toBytes(range.key), 0) };
    return Watch.open(this.#transport, call, after, initial ? this.scan(stored, { signal }) : undefined);
  }

  /** Grants a lease and keeps renewing it. */
  lease(options: GrantOptions = {}): Promise<Lease> {
    return Lease.grant(this.#transport, options);
  }

  /** Waits for a lock, in the order of arrival. */
  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return new Lock(...await claim(this.#transport, this.#transport.lockName(name), options));
  }

  /** Returns the election of this name. */
  election(name: string): Election {
    return new Election(this.#transport, name);
  }

  /** Returns the work queue of this name, which needs no creation. */
  queue(name: string): Queue {
    this.#transport.prefix.refuse("Queues");
    return new Queue(this.#transport, name);
  }

  /** Returns the scheduler of this name, which needs no creation. */
  scheduler(name: string): Scheduler {
    this.#transport.prefix.refuse("Schedulers");
    return new Scheduler(this.#transport, name);
  }

  /** Takes permits (1 by default) from a rate limiter. All its callers must use the same limit and window. */
  async acquirePermits(name: string, request: { limit: number; windowMs: number; permits?: number },
    { signal }: CallOptions = {}): Promise<Permits> {
    this.#transport.prefix.refuse("Rate limiters");
    const path = `${this.#transport.keyspace}/rate-limiters/${segment(name)}/acquire`;
    const operation = "rate_limiter.acquire";
    return this.#transport.json({ operation, method: "POST", path, body: request, isWrite: true, signal });
  }

  /** Creates a keyspace, which needs the permission `admin` on the cluster. */
  async createKeyspace(name: string, { signal, ...settings }: KeyspaceOptions = {}): Promise<void> {
    await this.#transport.json({
      operation: "keyspace.create", method: "POST", path: "keyspaces", body: { name, ...settings }, isWrite: true,
      signal,
    });
  }

  /** Deletes a keyspace with all its keys and the permissions that name it. Only a backup can bring the keys back. */
  async dropKeyspace(name: string, { keepGrants, signal }: DropKeyspaceOptions = {}): Promise<void> {
    const path = `keyspaces/${segment(name)}/drop`;
    const body = keepGrants ? { keepGrants } : undefined;
    await this.#transport.json({ operation: "keyspace.drop", method: "POST", path, body, isWrite: true, signal });
  }

  async #commit(commit: Commit, { fence, signal }: FenceOptions, orderedAs?: string): Promise<CommitResult> {
    const { prefix } = this.#transport;
    const checked = { ...commit, then: commit.then?.map(checkDeletion), else: commit.else?.map(checkDeletion) };
    const isWrite = [...commit.then ?? [], ...commit.else ?? []].some(operation => !("get" in operation));
    const { succeeded, results, warning } = await this.#transport.json<CommitJson>({
      operation: "transaction", method: "POST", path: `${this.#transport.keyspace}/transactions`,
      body: { ...prefix.addTo(checked), fence }, signal, isWrite, orderedAs,
    });
    return { succeeded, results: results.map(result => readResult(prefix, result)), ...warning && { warning } };
  }

  #write(operation: string, method: string, key: Bytes, options: PutOptions, body?: Call["body"]): Call {
    const { ifRevision, fence, ttlMs, keepTtl, lease, signal } = options;
    return {
      operation, method, path: keyPath(this.#transport, key), body, isWrite: true, signal,
      query: { keyEncoding: "base64url", ttlMs, keepTtl, lease, fenceLock: fence?.lock, fenceToken: fence?.token },
      headers: ifRevision === undefined ? undefined : { "If-Match": `"${ifRevision}"` },
    };
  }
}

/** An omitted range selects all keys, also as a placeholder before the options. A lone undefined is a slip. */
function rangeOf(args: unknown[]): Range {
  return args[0] === undefined && args.length !== 1 ? {} : checkRange(args[0]);
}
