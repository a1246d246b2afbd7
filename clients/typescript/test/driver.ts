// Runs the commands of tests/clients/test_scenarios.py with this SDK. tests/clients/commands.py is the Python
// counterpart. The process prints its port, takes one command per HTTP request, and exits when its input is closed.
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import {
  Client, KvError, parseTupleKey, tupleKey, type Change, type Leadership, type Lease, type Lock, type TupleElement,
  type Watch,
} from "@kvstore/client";

const ttlMs = 600_000;
const hex = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString("hex");

const tupleElements: Record<string, (text: string) => TupleElement> = {
  bool: text => text === "true", date: date => ({ date }), double: text => ({ double: Number(text) }),
  uuid: uuid => ({ uuid }), integer: BigInt, decimal: decimal => ({ decimal }), string: String,
  time: text => new Date(text), bytes: text => Buffer.from(text, "hex"),
};

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

function connect(endpoints: string[], password: string, timeout: number) {
  const timeoutMs = timeout * 1000;
  const kv = new Client(endpoints, { credentials: { name: "app", password }, timeoutMs, attemptTimeoutMs: timeoutMs });
  const held = new Map<string, Watch | Lease | Lock>();
  const changes = new Map<string, AsyncIterator<Change>>();
  return {
    put: (key: string, value: string, ifRevision?: number) =>
      kv.put(key, value, { ifRevision: ifRevision === undefined ? undefined : BigInt(ifRevision) }),
    put_leased: (key: string, lease: string) => kv.put(key, "", { lease }),
    put_fenced: (key: string, lock: string, token: number) =>
      kv.put(key, "", { fence: { lock, token: BigInt(token) } }),
    get: async (key: string) => (await kv.get(key))?.text,
    get_many: async (keys: string[]) => (await kv.getMany(keys)).map(entry => entry?.text),
    delete: (key: string) => kv.delete(key),
    increment: (key: string) => kv.increment(key),
    reserve: (key: string, max: number) => kv.update(key, { increment: 1, max }).then(entry => entry.text),
    scan: async (prefix: string, limit?: number, reverse?: boolean) =>
      (await collect(kv.scan({ prefix }, { limit, reverse, pageSize: 7 }))).map(entry => entry.keyText),
    count: (prefix: string) => kv.count({ prefix }),
    prefixes: async (prefix: string) => (await collect(kv.prefixes(prefix))).map(each => `${Buffer.from(each)}`),

    async store_and_read(keyHex: string) {
      const key = Buffer.from(keyHex, "hex");
      await kv.put(key, key, { ttlMs });
      const [entry, [listed]] = [await kv.get(key), await collect(kv.scan({ prefix: key }, { limit: 1 }))];
      return [hex(entry?.value), hex(listed?.key), hex((await kv.getMany([key]))[0]?.value), Boolean(entry?.ttlMs)];
    },
    async increment_across_pause(key: string) {
      const [send, now] = [fetch, performance.now];
      const pause = (): void => void (performance.now = () => now.call(performance) + ttlMs);
      // This timer fires during the backoff that follows the first attempt.
      globalThis.fetch = (url, init) => send(url, init).finally(() => setTimeout(pause));
      try {
        await kv.increment(key);
      } finally {
        [globalThis.fetch, performance.now] = [send, now];
      }
    },
    async patch(key: string, document: object, mergePatch: object) {
      await kv.putJson(key, document);
      await kv.update(key, { mergePatch });
      return kv.getJson(key);
    },
    async sell(key: string, amount: number) {
      const { succeeded, results } = await kv.commit({
        if: [{ key, op: "ge", integer: amount }],
        then: [{ update: { key, increment: -amount } }],
        else: [{ get: { key } }],
      });
      return [succeeded, results[0]?.entries[0]?.text];
    },
    transfer: (source: string, target: string) => kv.transaction(async tx => {
      tx.putJson(source, (await tx.getJson<number>(source) ?? 0) - 1);
      tx.putJson(target, (await tx.getJson<number>(target) ?? 0) + 1);
    }),
    write_from_one_buffer: (prefix: string) => kv.transaction(async tx => {
      const buffer = Buffer.from(`${prefix}1`);
      await tx.get(buffer);
      tx.put(buffer, buffer);
      buffer.write("2", prefix.length);
      tx.update(buffer, { append: { prefix: buffer, value: buffer } });
      buffer.write("3", prefix.length);
    }),
    empty_transaction: () => kv.transaction(() => "result"),
    scan_own_writes: (prefix: string, reverse: boolean) => kv.transaction(async tx => {
      tx.delete(`${prefix}1`);
      tx.put(`${prefix}25`, "new");
      const entries = await tx.scan({ prefix }, { limit: 2, reverse });
      return [...entries.map(entry => entry.keyText), (await tx.get(`${prefix}25`))?.text];
    }),
    count_with_phantom: (prefix: string, least: number) => kv.transaction(async tx => {
      const { length } = await tx.scan({ prefix });
      if (length === 0) await kv.put(`${prefix}phantom`, "");
      if (length < least) throw new RangeError("too few");
      return length;
    }),

    async watch(prefix: string, after?: string) {
      const watch = await kv.watch({ prefix }, { after, previous: true });
      held.set(prefix, watch);
      changes.set(prefix, watch[Symbol.asyncIterator]());
    },
    async next_change(prefix: string) {
      const { type, entry, previous } = (await changes.get(prefix)?.next())?.value as Change;
      return [type, entry.keyText, entry.text, previous?.text];
    },
    resume_token: (prefix: string) => (held.get(prefix) as Watch).resumeToken,
    async lease(name: string, ttl: number) {
      const lease = await kv.lease({ ttlMs: ttl * 1000 });
      held.set(name, lease);
      return lease.id;
    },
    async lock(name: string, wait?: number) {
      const lock = await kv.lock(name, { ttlMs, waitMs: wait });
      held.set(name, lock);
      return lock.fence.token;
    },
    campaign: async (name: string, value: string) =>
      void held.set(name, await kv.election(name).campaign(value, { ttlMs })),
    proclaim: (name: string, value: string) => (held.get(name) as Leadership).proclaim(value),
    async observe(name: string) {
      for await (const leader of kv.election(name).observe()) return leader && `${Buffer.from(leader.value)}`;
    },
    lost: (name: string) => (held.get(name) as Lease).signal.aborted,
    close: (name: string) => held.get(name)?.[Symbol.asyncDispose](),

    enqueue: (queue: string, payload: string) => kv.queue(queue).enqueue(payload),
    count_jobs: (queue: string) => kv.queue(queue).count(),
    async abandon(queue: string) {
      await using job = await kv.queue(queue).take({ ttlMs, waitMs: 0 });
      return job?.text;
    },
    async work(queue: string, deliveries: number) {
      const [stop, seen] = [new AbortController(), [] as [string, number][]];
      await kv.queue(queue).work(async job => {
        if (seen.push([job.text, job.attempt]) === deliveries) stop.abort();
        if (job.text === "flaky" && job.attempt === 1) throw new Error("flaky");
        if (job.text !== "plain") await job.complete(tx => tx.update(`${queue}/done`, { increment: 1 }));
      }, { signal: stop.signal, ttlMs, retryDelayMs: 1, onError: () => undefined });
      return seen;
    },
    acquire_permit: async (name: string, limit: number) =>
      (await kv.acquirePermits(name, { limit, windowMs: 8e12 })).granted,

    tuple_key: (type: string, text: string) => tupleKey("n", tupleElements[type](text)),
    encode_again: (key: string) => tupleKey(...parseTupleKey(key)),
  };
}

const connections = new Map<string, ReturnType<typeof connect>>();
const server = createServer(async (request, response) => {
  const [id, settings, command, args] = await json(request) as [string, Parameters<typeof connect>, string, unknown[]];
  let reply: object;
  try {
    if (!connections.has(id)) connections.set(id, connect(...settings));
    const run = Reflect.get(connections.get(id) ?? {}, command) as (...args: unknown[]) => unknown;
    reply = { result: await run(...args.map(arg => arg ?? undefined)) ?? null };
  } catch (error) {
    reply = error instanceof KvError ? { problem: { ...error, status: error.status ?? null, detail: error.message,
      retryAfterMs: undefined } } : { error: String(error), isBadValue: error instanceof RangeError };
  }
  response.end(JSON.stringify(reply, (_, value: unknown) => typeof value === "bigint" ? Number(value) : value));
}).listen(0, "127.0.0.1", () => console.log((server.address() as AddressInfo).port));
process.stdin.on("end", () => process.exit()).resume();
