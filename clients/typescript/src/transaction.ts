import { copy, lenientDecoder, toBinary, toBytes, type Bytes } from "./bytes.js";
import { encodeJson, type CodecOptions } from "./codec.js";
import { combine } from "./combining.js";
import { applyEdit } from "./edit.js";
import { trace } from "./edits/identity.js";
import { Entry } from "./entry.js";
import { KvError } from "./error.js";
import { IndexReader } from "./index-reader.js";
import { parseJson, stringifyJson } from "./json.js";
import type { Integer, Operation, Update } from "./operations.js";
import type { EnqueueOptions, Expiry, PutOptions, Range, ScanOptions } from "./options.js";
import { checkRange, getEntry, readPages } from "./reads.js";
import { monotonicNow } from "./real-time.js";
import { readSnapshot } from "./snapshot-read.js";
import { backoff } from "./time.js";
import type { Transport } from "./transport.js";
import { segment, type Call } from "./wire.js";

/** When a key that a transaction puts is deleted. By default, the put removes the key's TTL. */
export type PutExpiry = Pick<PutOptions, "ttlMs" | "lease" | "keepTtl">;

/** Returns the new value of a record, or changes its argument and returns nothing. */
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type -- `() => void` would accept any result.
export type Edit<T> = (value: T) => T | void | Promise<T | void>;

/** The job that a transaction completes, with the path of its queue. */
interface CompletedJob {
  path: string;
  id: string;
}

/** One attempt of a transaction function. Reads see the attempt's own writes, which are buffered until the commit. */
export class Transaction {
  readonly #transport: Transport;
  readonly #signal: AbortSignal | undefined;
  /** One condition for each read. All of them hold if nothing that was read has changed. */
  readonly #conditions: object[] = [];
  readonly #reads = new Map<string, Promise<Entry | undefined>>();
  readonly #writes = new Map<string, Operation>();
  readonly #jobs: Extract<Operation, { enqueue: unknown }>[] = [];
  readonly #completed: CompletedJob | undefined;
  #isFinished = false;

  private constructor(transport: Transport, signal: AbortSignal | undefined, completed: CompletedJob | undefined) {
    this.#completed = completed;
    this.#transport = transport;
    this.#signal = signal;
  }

  /**
   * Runs the function until its reads are still valid at the commit.
   * @param commit The request that commits. The conditions and the writes are added to its body.
   * @internal
   */
  static async run<T>(transport: Transport, commit: Call & { body: object },
    body: (transaction: Transaction) => T | Promise<T>, completed?: CompletedJob): Promise<T> {
    const deadline = monotonicNow() + transport.timeoutMs;
    const path = `${transport.keyspace}/transactions`;
    const check = { operation: "transaction", method: "POST", path, signal: commit.signal };
    const headers = { Prefer: "return=minimal" };
    for (let conflicts = 0; ; conflicts++) {
      const attempt = new Transaction(transport, commit.signal, completed);
      const { takeovers } = transport;
      const send = (call: Call) => sendTransaction(transport, { ...call, takeovers });
      const [outcome] = await Promise.allSettled([(async () => body(attempt))()]);
      attempt.#isFinished = true;
      const reads = transport.prefix.addTo({ if: attempt.#conditions });
      const areReadsCurrent = async () => reads.if.length === 0 || await send({ ...check, body: reads });
      if (outcome.status === "fulfilled") {
        const writes = transport.prefix.addTo({ then: [...attempt.#writes.values(), ...attempt.#jobs] });
        const request = { ...commit.body, ...reads, ...writes };
        // The server refuses an empty transaction, but completing a job needs no other writes.
        if (commit.path === path && request.if.length + request.then.length === 0) return outcome.value;
        try {
          if (await send({ ...commit, headers, isWrite: true, body: request })) return outcome.value;
        } catch (error) {
          // An index's refusal is a conflict if the reads that led to the write are stale.
          if (!isIndexRefusal(error) || await areReadsCurrent()) throw error;
        }
      } else {
        // The reads are no snapshot, so the error counts only if the function has seen a consistent state.
        if (await areReadsCurrent()) throw outcome.reason;
      }
      if (monotonicNow() >= deadline) {
        const detail = `The transaction conflicted ${conflicts + 1} times. Read fewer keys or use atomic updates, `
          + "and check that the function writes through its transaction and not through the client.";
        throw new KvError({ code: "CONFLICT", detail });
      }
      await transport.pause(backoff(conflicts), commit.signal);
    }
  }

  /** Returns the key's entry, or undefined if it is missing. The revisions of an uncommitted entry are 0. */
  async get(key: Bytes): Promise<Entry | undefined> {
    const id = toBinary(key);
    const write = this.#writes.get(id);
    if (write && !("setTtl" in write)) return entryAfter(write);
    const ownKey = copy(key);
    return this.#reads.get(id) ?? this.#recordRead(ownKey, getEntry(this.#transport, ownKey, { signal: this.#signal }));
  }

  /** Returns the entries of several keys like `get`, but with few requests. Missing keys conflict too. */
  async getMany(keys: readonly Bytes[]): Promise<(Entry | undefined)[]> {
    const distinct = new Map(keys.map(key => [toBinary(key), copy(key)]));
    // A buffered change of a TTL always follows a read of its key.
    const unread = [...distinct].flatMap(([id, key]) => this.#writes.has(id) || this.#reads.has(id) ? [] : [key]);

    const entries = readSnapshot(this.#transport, unread, this.#signal);
    unread.forEach((key, index) => void this.#recordRead(key, entries.then(all => all[index])));

    return Promise.all(keys.map(key => this.get(key)));
  }

  /** Returns the key's value parsed as JSON, or undefined if it is missing. */
  async getJson<T = unknown>(key: Bytes, { codec }: CodecOptions<T> = {}): Promise<T | undefined> {
    return (await this.get(key))?.json(codec);
  }

  /** Returns the entries of a range. The transaction also conflicts with keys that others add to the range. */
  async scan(range: Range, options: Pick<ScanOptions, "limit" | "reverse"> = {}): Promise<Entry[]> {
    const { limit = Infinity, reverse } = options;
    const keys = checkRange(range);
    const [prefix, start, end] = [toBinary(keys.prefix ?? ""), toBinary(keys.start ?? ""), toBinary(keys.end ?? "")];
    const writes = [...this.#writes].filter(([id, write]) =>
      !("setTtl" in write) && id.startsWith(prefix) && id >= start && (!end || id < end));
    const entries = new Map<string, Entry | undefined>();
    // Each buffered write can hide one stored entry.
    const stored = { reverse, limit: limit + writes.length, snapshot: false, signal: this.#signal };
    for await (const page of readPages(this.#transport, keys, stored)) {
      this.#conditions.push({ unchanged: page.readToken });
      for (const entry of page.items.map(item => this.#transport.prefix.entry(item)))
        entries.set(toBinary(entry.key), entry);
    }
    for (const [id, write] of writes) entries.set(id, entryAfter(write));
    const ids = [...entries.keys()].sort();
    return (reverse ? ids.reverse() : ids).flatMap(id => entries.get(id) ?? []).slice(0, limit);
  }

  /** Returns an index whose queries see this attempt's writes. They also conflict with records that others add. */
  index(prefix: Bytes, name: string): IndexReader {
    const start = toBinary(prefix);
    const writes = (): Operation[] => [...this.#writes].flatMap(([id, write]) => {
      if (!id.startsWith(start) || "setTtl" in write) return [];
      if (!("update" in write)) return [this.#transport.prefix.addTo(write)];
      throw new TypeError("A transaction cannot query an index after updating one of its records. Use get and put.");
    });
    return new IndexReader(this.#transport, prefix, name,
      { signal: this.#signal, writes, require: unchanged => void this.#conditions.push({ unchanged }) });
  }

  /** Stores a value at the commit. */
  put(key: Bytes, value: Bytes, expiry: PutExpiry = {}): void {
    const earlier = this.#writes.get(toBinary(key));
    // The server sees only the last write of each key, so the TTL to keep may be that of an earlier write.
    const { ttlMs = expiry.ttlMs, keepTtl } = earlier && expiry.keepTtl ? ttlAfter(earlier) : expiry;
    this.#write(key, { put: { key: copy(key), value: copy(value), ttlMs, lease: expiry.lease, keepTtl } });
  }

  /** Stores a value as JSON at the commit. */
  putJson<T>(key: Bytes, value: T, options: PutExpiry & CodecOptions<T> = {}): void {
    this.put(key, encodeJson(value, options.codec), options);
  }

  /**
   * Changes a JSON value, and keeps its TTL, its lease and the fields that the codec does not declare. The function
   * returns the new value, or changes its argument. The result is the new value, or undefined if the key is missing.
   * Throws a `TypeError` if it is unclear which element of an array keeps such a field.
   */
  async editJson<T>(key: Bytes, edit: Edit<T>, { codec }: CodecOptions<T> = {}): Promise<T | undefined> {
    const entry = await this.get(key);
    if (!entry) return undefined;
    const old = entry.json(codec);
    const before = trace(old, encodeJson(old, codec));
    const value = await edit(old) as T | undefined ?? old;
    if (typeof old === "object" && old !== null && typeof value !== "object")
      throw new TypeError(`The function of editJson has returned a ${typeof value}. Return the record, or nothing.`);
    const written = this.#writes.get(toBinary(entry.key));
    const lease = written && "put" in written ? written.put.lease : written ? undefined : entry.lease;
    const after = trace(value, encodeJson(value, codec));
    const edited = applyEdit(lenientDecoder().decode(entry.key), entry.text, before, after);
    this.put(entry.key, edited, lease ? { lease } : { keepTtl: true });
    return value;
  }

  /** Changes only the key's TTL at the commit, or removes it for null. Returns false if the key is missing. */
  async setTtl(key: Bytes, ttlMs: number | null): Promise<boolean> {
    const change = ttlChange(key, ttlMs);
    const entry = await this.get(change.key);
    const earlier = this.#writes.get(toBinary(change.key));
    if (!entry) return false;
    const isPut = earlier && "put" in earlier;
    this.#write(change.key, isPut ? { put: { ...earlier.put, ...change, keepTtl: undefined } } : { setTtl: change });
    return true;
  }

  /**
   * Adds a job to a queue of the same keyspace, if the transaction commits. If the option `id` is in use, the
   * transaction fails with the reason `ALREADY_EXISTS`. To commit without the job, use `tryEnqueue`.
   */
  enqueue(queue: string, payload: Bytes, { notBefore, id }: EnqueueOptions & { id?: string } = {}): void {
    this.#checkOpen();
    this.#jobs.push({ enqueue: { queue, payload: copy(payload), notBeforeMs: notBefore?.getTime(), id } });
  }

  /** Like `enqueue`, with a JSON payload. */
  enqueueJson<T>(queue: string, value: T, options: EnqueueOptions & { id?: string } & CodecOptions<T> = {}): void {
    this.enqueue(queue, encodeJson(value, options.codec), options);
  }

  /**
   * Adds a job with this id at the commit, or returns false if one is waiting, running or a dead letter. In the
   * transaction that completes a job, the id of that job is already free.
   */
  async tryEnqueue(queue: string, id: string, payload: Bytes, { notBefore }: EnqueueOptions = {}): Promise<boolean> {
    this.#transport.prefix.refuse("Queues");
    const content = copy(payload);
    const isSuccessor =
      this.#completed?.id === id && this.#completed.path === `${this.#transport.keyspace}/queues/${segment(queue)}`;
    const keys = isSuccessor ? [] : [`jobs.ids/${id}`, `jobs/${id}`, `jobs.failed/${id}/payload`];
    const entries = await Promise.all(keys.map(key => this.get(`queue/${queue}/${key}`)));
    if (entries.some(Boolean) || this.#jobs.some(({ enqueue }) => enqueue.queue === queue && enqueue.id === id))
      return false;
    this.enqueue(queue, content, { notBefore, id });
    return true;
  }

  /** Like `tryEnqueue`, with a JSON payload. */
  async tryEnqueueJson<T>(queue: string, id: string, value: T, options: EnqueueOptions & CodecOptions<T> = {}):
    Promise<boolean> {
    return this.tryEnqueue(queue, id, encodeJson(value, options.codec), options);
  }

  /** Deletes a key at the commit. */
  delete(key: Bytes): void {
    this.#write(key, { delete: { key: copy(key) } });
  }

  /** Applies an atomic update at the commit. Only further updates of the same kind may use its key. */
  update(key: Bytes, update: Update, expiry: Expiry = {}): void {
    this.#write(key, { update: { key: copy(key), ...copyUpdate(update), ...expiry } });
  }

  #recordRead(key: Bytes, pending: Promise<Entry | undefined>): Promise<Entry | undefined> {
    const read = pending.then(entry => {
      this.#conditions.push({ key: copy(key), modRevision: entry?.modRevision ?? 0 });
      return entry;
    });
    this.#reads.set(toBinary(key), read);
    return read;
  }

  #checkOpen(): void {
    if (this.#isFinished) throw new TypeError("The transaction function has returned. Await all its work inside it.");
  }

  #write(key: Bytes, write: Operation): void {
    this.#checkOpen();
    const id = toBinary(key);
    const earlier = this.#writes.get(id);
    const update = earlier && "update" in earlier && "update" in write && combine(earlier.update, write.update);
    if (earlier && !update && ("update" in earlier || "update" in write))
      throw new TypeError("An atomic update can share its key only with updates of the same kind, options and prefix "
        + "in a transaction. Use get and put.");
    this.#writes.set(id, update ? { update } : write);
  }
}

/**
 * Returns the operand of `setTtl`. An undefined TTL is refused, because it would make the key permanent by mistake.
 * @internal
 */
export function ttlChange(key: Bytes, ttlMs: number | null): { key: Bytes; ttlMs: number | undefined } {
  if (ttlMs === undefined) throw new TypeError("The TTL is undefined. To remove a key's TTL, pass null.");
  return { key: copy(key), ttlMs: ttlMs ?? undefined };
}

/** @internal */
export async function incrementClearingTtl(attempt: Transaction, key: Bytes, delta: Integer): Promise<bigint> {
  const stored = toBinary((await attempt.get(key))?.value ?? "0");
  const total = /^-?\d{1,100}$/.test(stored) ? BigInt(stored) + BigInt(delta) : undefined;
  if (total !== undefined && BigInt.asIntN(64, total) === total) attempt.put(key, `${total}`);
  // The server refuses this update, with the same error as for any other increment.
  else attempt.update(key, { increment: delta });
  return total ?? 0n;
}

/** Copies the parts of an update that the caller can change before the commit. */
function copyUpdate(update: Update): Update {
  const copyPut = (put: { prefix: Bytes; value: Bytes }) => ({ prefix: copy(put.prefix), value: copy(put.value) });
  if ("append" in update) return { ...update, append: copyPut(update.append) };
  if ("numberedPut" in update) return { ...update, numberedPut: copyPut(update.numberedPut) };
  return "mergePatch" in update || "jsonPatch" in update ? parseJson(stringifyJson(update)) as Update : update;
}

/** Returns whether the conditions hold. They do not if a standby has taken over, whose revisions are its own. */
async function sendTransaction(transport: Transport, call: Call): Promise<boolean> {
  try {
    return (await transport.json<{ succeeded: boolean }>(call)).succeeded;
  } catch (error) {
    const isUnapplied = error instanceof KvError && !(call.isWrite && error.outcomeUnknown);
    if (isUnapplied && call.takeovers !== transport.takeovers) return false;
    throw error;
  }
}

function isIndexRefusal(error: unknown): boolean {
  return error instanceof KvError && (error.reason === "UNIQUE_VIOLATION" || error.reason === "NOT_INDEXABLE");
}

function ttlAfter(write: Operation): PutExpiry {
  const { ttlMs, keepTtl }: PutExpiry = "put" in write ? write.put : "setTtl" in write ? write.setTtl : {};
  return { ttlMs, keepTtl };
}

function entryAfter(write: Operation): Entry | undefined {
  if ("update" in write) throw new TypeError("A transaction cannot read a key after updating it. Use get and put.");
  return "put" in write ? new Entry({}, toBytes(write.put.key), toBytes(write.put.value)) : undefined;
}
