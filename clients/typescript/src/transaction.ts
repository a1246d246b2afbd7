import { toBinary, toBytes, toJson, type Bytes } from "./bytes.js";
import { Entry } from "./entry.js";
import { KvError } from "./error.js";
import type { Operation, Update } from "./operations.js";
import type { Expiry, Range, ScanOptions } from "./options.js";
import { getEntry, readPages } from "./reads.js";
import { backoff, sleep } from "./time.js";
import type { Call, Transport } from "./transport.js";

/** One attempt of a transaction function. Reads see the attempt's own writes, which are buffered until the commit. */
export class Transaction {
  readonly #transport: Transport;
  readonly #signal: AbortSignal | undefined;
  /** One condition for each read. All of them hold if nothing that was read has changed. */
  readonly #conditions: object[] = [];
  readonly #reads = new Map<string, Promise<Entry | undefined>>();
  readonly #writes = new Map<string, Operation>();
  #isFinished = false;

  private constructor(transport: Transport, signal: AbortSignal | undefined) {
    this.#transport = transport;
    this.#signal = signal;
  }

  /**
   * Runs the function until its reads are still valid at the commit.
   * @param commit The request that commits. The conditions and the writes are added to its body.
   * @internal
   */
  static async run<T>(transport: Transport, commit: Call & { body: object },
    body: (transaction: Transaction) => T | Promise<T>): Promise<T> {
    const deadline = performance.now() + transport.timeoutMs;
    const check = { method: "POST", path: `${transport.keyspace}/transactions`, signal: commit.signal };
    const succeeds = async (call: Call): Promise<boolean> =>
      (await transport.json<{ succeeded: boolean }>(call)).succeeded;
    for (let conflicts = 0; ; conflicts++) {
      const attempt = new Transaction(transport, commit.signal);
      const [outcome] = await Promise.allSettled([(async () => body(attempt))()]);
      attempt.#isFinished = true;
      const reads = { if: attempt.#conditions };
      if (outcome.status === "fulfilled") {
        const request = { ...commit.body, ...reads, then: [...attempt.#writes.values()] };
        // The server refuses an empty transaction, but completing a job needs no other writes.
        if (commit.path === check.path && request.if.length + request.then.length === 0) return outcome.value;
        if (await succeeds({ ...commit, isWrite: true, body: request })) return outcome.value;
      } else {
        // The reads are no snapshot, so the error counts only if the function has seen a consistent state.
        if (reads.if.length === 0 || await succeeds({ ...check, body: reads })) throw outcome.reason;
      }
      if (performance.now() >= deadline) {
        const detail = `The transaction conflicted ${conflicts + 1} times. Read fewer keys, or use atomic updates.`;
        throw new KvError({ code: "CONFLICT", detail });
      }
      await sleep(backoff(conflicts), commit.signal);
    }
  }

  /** Returns the key's entry, or undefined if it is missing. The revisions of an uncommitted entry are 0. */
  async get(key: Bytes): Promise<Entry | undefined> {
    const id = toBinary(key);
    const write = this.#writes.get(id);
    if (write) return entryAfter(write);
    const ownKey = copy(key);
    const read = this.#reads.get(id) ?? getEntry(this.#transport, ownKey, { signal: this.#signal }).then(entry => {
      this.#conditions.push({ key: copy(ownKey), modRevision: entry?.modRevision ?? 0 });
      return entry;
    });
    this.#reads.set(id, read);
    return read;
  }

  async getJson<T = unknown>(key: Bytes): Promise<T | undefined> {
    return (await this.get(key))?.json<T>();
  }

  /** Returns the entries of a range. The transaction also conflicts with keys that others add to the range. */
  async scan(range: Range, options: Pick<ScanOptions, "limit" | "reverse"> = {}): Promise<Entry[]> {
    const { limit = Infinity, reverse } = options;
    const [prefix, start, end] = [toBinary(range.prefix ?? ""), toBinary(range.start ?? ""), toBinary(range.end ?? "")];
    const writes = [...this.#writes].filter(([id]) => id.startsWith(prefix) && id >= start && (!end || id < end));
    const entries = new Map<string, Entry | undefined>();
    // Each buffered write can hide one stored entry.
    const stored = { reverse, limit: limit + writes.length, signal: this.#signal };
    for await (const page of readPages(this.#transport, range, stored)) {
      this.#conditions.push({ unchanged: page.readToken });
      for (const entry of page.items.map(item => new Entry(item))) entries.set(toBinary(entry.key), entry);
    }
    for (const [id, write] of writes) entries.set(id, entryAfter(write));
    const ids = [...entries.keys()].sort();
    return (reverse ? ids.reverse() : ids).flatMap(id => entries.get(id) ?? []).slice(0, limit);
  }

  put(key: Bytes, value: Bytes, expiry: Expiry = {}): void {
    this.#write(key, { put: { key: copy(key), value: copy(value), ...expiry } });
  }

  putJson(key: Bytes, value: unknown, expiry: Expiry = {}): void {
    this.put(key, toJson(value), expiry);
  }

  delete(key: Bytes): void {
    this.#write(key, { delete: { key: copy(key) } });
  }

  /** Applies an atomic update at the commit. It must be the key's only write, and the key cannot be read after it. */
  update(key: Bytes, update: Update, expiry: Expiry = {}): void {
    const ownUpdate = "append" in update
      ? { ...update, append: { prefix: copy(update.append.prefix), value: copy(update.append.value) } } : update;
    this.#write(key, { update: { key: copy(key), ...ownUpdate, ...expiry } });
  }

  #write(key: Bytes, write: Operation): void {
    if (this.#isFinished) throw new TypeError("The transaction function has returned. Await all its work inside it.");
    const id = toBinary(key);
    const earlier = this.#writes.get(id);
    if (earlier && ("update" in earlier || "update" in write))
      throw new TypeError("An atomic update must be the only write of its key in a transaction. Use get and put.");
    this.#writes.set(id, write);
  }
}

/** Copies bytes that are kept until the commit, because the caller may reuse its buffer before then. */
function copy(data: Bytes): Bytes {
  return data instanceof Uint8Array ? new Uint8Array(data) : data;
}

function entryAfter(write: Operation): Entry | undefined {
  if ("update" in write) throw new TypeError("A transaction cannot read a key after updating it. Use get and put.");
  return "put" in write ? new Entry({}, toBytes(write.put.key), toBytes(write.put.value)) : undefined;
}
