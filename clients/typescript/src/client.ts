import { readBytes, toBytes, toJson, type Bytes } from "./bytes.js";
import { Election } from "./election.js";
import { Entry, type EntryJson } from "./entry.js";
import { Lease, type LeaseOptions } from "./lease.js";
import { claim, Lock, type LockOptions } from "./lock.js";
import {
  readResult, type Commit, type CommitResult, type Integer, type ResultJson, type Update,
} from "./operations.js";
import type {
  CallOptions, ClientOptions, Expiry, FenceOptions, PutOptions, Range, ReadOptions, ScanOptions, WatchOptions,
  WriteOptions,
} from "./options.js";
import { Queue } from "./queue.js";
import { getEntry, keyPath, readCall, readPages, revisionOf } from "./reads.js";
import { Transaction } from "./transaction.js";
import { keyQuery, segment, Transport, type Call } from "./transport.js";
import { Watch } from "./watch.js";

/** The decision of a rate limiter. */
export interface Permits {
  granted: boolean;
  /** The permits that are left in this window. */
  remaining: number;
  /** After a refusal, the rest of the window. */
  retryAfterMs?: number;
}

/** A client of one keyspace. Share one instance in a process. Failed requests throw a `KvError`. */
export class Client {
  readonly #transport: Transport;

  /** @param endpoints The URLs of the nodes in the order of preference, as an array or separated by commas. */
  constructor(endpoints: string | readonly string[], options: ClientOptions = {}) {
    this.#transport = new Transport(endpoints, options);
  }

  /** Returns the key's entry, or undefined if it is missing. */
  get(key: Bytes, options: ReadOptions = {}): Promise<Entry | undefined> {
    return getEntry(this.#transport, key, options);
  }

  /** Returns the key's value parsed as JSON, or undefined if it is missing. The type is not checked. */
  async getJson<T = unknown>(key: Bytes, options: ReadOptions = {}): Promise<T | undefined> {
    return (await this.get(key, options))?.json<T>();
  }

  /** Returns the entries of several keys from one snapshot, with undefined for each missing key. */
  async getMany(keys: readonly Bytes[], options: CallOptions = {}): Promise<(Entry | undefined)[]> {
    if (keys.length === 0) return [];
    const { results } = await this.commit({ then: keys.map(key => ({ get: { key } })) }, options);
    return results.map(result => result.entries[0]);
  }

  /** Stores a value and returns the key's new `modRevision`. */
  async put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<bigint> {
    const call = { ...this.#write("PUT", key, options), body: toBytes(value) };
    return BigInt(await this.#transport.send(call, response => Promise.resolve(revisionOf(response))));
  }

  async putJson(key: Bytes, value: unknown, options: PutOptions = {}): Promise<bigint> {
    return this.put(key, toJson(value), options);
  }

  /** Deletes a key and returns whether it existed. To delete a range, use `commit`. */
  async delete(key: Bytes, options: WriteOptions = {}): Promise<boolean> {
    return (await this.#transport.json<{ deleted: number }>(this.#write("DELETE", key, options))).deleted > 0;
  }

  /** Applies an atomic update and returns the new value. For `append`, it returns the new key and the counter. */
  async update(key: Bytes, update: Update, options: WriteOptions & Expiry = {}): Promise<Entry> {
    return new Entry(await this.#transport.json<EntryJson>({ ...this.#write("PATCH", key, options), body: update }));
  }

  /** Adds to a counter and returns the sum. A missing key counts as 0. */
  async increment(key: Bytes, delta: Integer = 1, options: WriteOptions & Expiry = {}): Promise<bigint> {
    return BigInt((await this.update(key, { increment: delta }, options)).text);
  }

  /** Yields the entries of a range in key order. The pages are not one snapshot; use a transaction for that. */
  async *scan(range: Range = {}, options: ScanOptions = {}): AsyncGenerator<Entry, void> {
    for await (const page of readPages(this.#transport, range, options))
      for (const item of page.items) yield new Entry(item);
  }

  /** Yields the distinct prefixes that end at the first delimiter after `prefix`, like subdirectories. */
  async *prefixes(prefix: Bytes, delimiter: Bytes = "/", options: ReadOptions = {}): AsyncGenerator<Uint8Array, void> {
    for await (const page of readPages(this.#transport, { prefix }, { ...options, keysOnly: true }, delimiter))
      for (const item of page.prefixes ?? []) yield readBytes(item, "prefix");
  }

  async count(range: Range = {}, options: ReadOptions = {}): Promise<number> {
    const call = readCall(`${this.#transport.keyspace}/count`, range, options);
    return (await this.#transport.json<{ count: number }>(call)).count;
  }

  /** Commits conditions and operations over any keys in one request. */
  async commit(commit: Commit, { fence, signal }: FenceOptions = {}): Promise<CommitResult> {
    const { succeeded, results } = await this.#transport.json<{ succeeded: boolean; results: ResultJson[] }>({
      method: "POST", path: `${this.#transport.keyspace}/transactions`, body: { ...commit, fence }, signal,
      isWrite: [...commit.then ?? [], ...commit.else ?? []].some(operation => !("get" in operation)),
    });
    return { succeeded, results: results.map(readResult) };
  }

  /**
   * Runs a function as a strictly serializable transaction and returns its result. After a conflict, the function runs
   * again, so it must have no other effects. An attempt that is going to conflict can read inconsistent values.
   */
  transaction<T>(body: (transaction: Transaction) => T | Promise<T>, { fence, signal }: FenceOptions = {}): Promise<T> {
    const path = `${this.#transport.keyspace}/transactions`;
    return Transaction.run(this.#transport, { method: "POST", path, body: { fence }, signal }, body);
  }

  /** Starts a watch of a key or a range. It misses no change that is made after the promise has resolved. */
  async watch(keys: Range | { key: Bytes }, { after, previous, signal }: WatchOptions = {}): Promise<Watch> {
    const call = readCall(`${this.#transport.keyspace}/watch`, keys as Range, { signal }, { previous });
    return Watch.open(this.#transport, call, after);
  }

  /** Grants a lease and keeps renewing it. */
  lease(options: LeaseOptions = {}): Promise<Lease> {
    return Lease.grant(this.#transport, options);
  }

  /** Waits for a lock, in the order of arrival. */
  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return new Lock(...await claim(this.#transport, `locks/${segment(name)}/acquire`, name, options));
  }

  election(name: string): Election {
    return new Election(this.#transport, name);
  }

  queue(name: string): Queue {
    return new Queue(this.#transport, name);
  }

  /** Takes permits (1 by default) from a rate limiter. All its callers must use the same limit and window. */
  async acquirePermits(name: string, request: { limit: number; windowMs: number; permits?: number },
    { signal }: CallOptions = {}): Promise<Permits> {
    const path = `${this.#transport.keyspace}/rate-limiters/${segment(name)}/acquire`;
    return this.#transport.json({ method: "POST", path, body: request, isWrite: true, signal });
  }

  #write(method: string, key: Bytes, { ifRevision, fence, ttlMs, keepTtl, lease, signal }: PutOptions): Call {
    return {
      method, path: keyPath(this.#transport, key), isWrite: true, signal,
      query: { ...keyQuery({}), ttlMs, keepTtl, lease, fenceLock: fence?.lock, fenceToken: fence?.token },
      headers: ifRevision === undefined ? {} : { "If-Match": `"${ifRevision}"` },
    };
  }
}
