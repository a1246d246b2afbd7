// A user's program for the TypeScript SDK of 0.5.0. Later releases must compile it in strict mode, and run it, without a change. sdks.sh does both.
// usage: node program.js ENDPOINTS KEYSPACE    The keyspace must be empty. It prints one line for each check, and exits with 1 if one failed.
import { Client, KvError, parseTupleKey, tupleKey } from "@kvstore/client";
import type { Change, ClientOptions, Commit, Entry, Fence, Job, Leader, Permits, Transaction, TupleElement, Update } from "@kvstore/client";

declare const process: { argv: string[]; exitCode?: number };
const [endpoints = "", keyspace = ""] = process.argv.slice(2);
const hour = 3_600_000;
let requests = 0;
const options: ClientOptions = { keyspace, timeoutMs: 60_000, attemptTimeoutMs: 20_000, credentials: undefined, fetch: (url, init) => (requests++, fetch(url, init)) };
const kv = new Client(endpoints.split(","), options);

const show = (value: unknown) => JSON.stringify(value, (_, each: unknown) => typeof each === "bigint" ? `${each}n` : each instanceof Uint8Array ? [...each] : each);
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

function same(actual: unknown, expected: unknown): void {
  if (show(actual) !== show(expected)) throw new Error(`expected ${show(expected)}, got ${show(actual)}`);
}

async function refusal(call: Promise<unknown>): Promise<KvError> {
  const error = await call.then(() => new Error("expected a KvError"), (thrown: unknown) => thrown);
  if (error instanceof KvError) return error;
  throw error;
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

async function check(name: string, body: () => unknown): Promise<void> {
  try {
    await body();
    console.log(`ok    TypeScript: ${name}`);
  } catch (error) {
    console.log(`FAIL  TypeScript: ${name}: ${String(error)}`);
    process.exitCode = 1;
  }
}

await check("keys", async () => {
  const revision: bigint = await kv.put("greeting", "hello", { ttlMs: hour, ifRevision: 0n });
  const later = await kv.put("greeting", "hi", { ifRevision: revision, keepTtl: true, signal: AbortSignal.timeout(hour) });
  const entry: Entry = (await kv.get("greeting", { consistency: "quorum" }))!;
  same([entry.keyText, text(entry.key), entry.text, entry.modRevision, entry.createRevision, entry.version, entry.lease, entry.ttlMs! > hour / 2], ["greeting", "greeting", "hi", later, revision, 2n, undefined, true]);
  same((await refusal(kv.put("greeting", "late", { ifRevision: revision }))).status, 412);
  const odd = Uint8Array.of(0, 255, 47, 46, 46, 47);
  await kv.put(odd, odd);
  await kv.putJson("doc", { a: [1] });
  same((await kv.getMany([odd, "none"])).map(each => each?.value), [odd, undefined]);
  same([await kv.getJson<{ a: number[] }>("doc"), (await kv.get("doc"))?.json(), await kv.get("none", { consistency: "bounded", maxStalenessMs: 60_000 })], [{ a: [1] }, { a: [1] }, undefined]);
  same([await kv.delete("greeting", { ifRevision: later }), await kv.delete("greeting"), requests > 0], [true, false, true]);
});

await check("scans", async () => {
  for (const key of ["a", "b/1", "b/2", "c"]) await kv.put(`list/${key}`, key);
  same((await all(kv.scan({ prefix: "list/" }, { pageSize: 1 }))).map(entry => entry.text), ["a", "b/1", "b/2", "c"]);
  same((await all(kv.scan({ start: "list/b", end: "list/c" }, { reverse: true, limit: 1, keysOnly: true }))).map(entry => entry.keyText), ["list/b/2"]);
  same([(await all(kv.prefixes("list/", "/"))).map(text), await kv.count({ prefix: "list/" })], [["list/b/"], 4]);
});

await check("updates", async () => {
  same([await kv.increment("stock", 5), await kv.increment("stock"), await kv.increment("large", 2n ** 62n + 1n)], [5n, 6n, 2n ** 62n + 1n]);
  const tooMany: Update = { increment: -9, min: 0, max: 10n };
  const error = await refusal(kv.update("stock", tooMany));
  same([error.code, error.reason, error.status, error.currentValue, error.outcomeUnknown, error.isTransient], ["FAILED_PRECONDITION", "OUT_OF_BOUNDS", 409, 6n, false, false]);
  same([(await kv.update("stock", { keepMin: 2 })).text, (await kv.update("stock", { keepMax: 10 }, { ttlMs: hour })).text], ["2", "10"]);
  same((await kv.update("log/last", { append: { prefix: "log/entry/", value: "a" } })).keyText, "log/entry/00000000000000000001");
  await kv.update("user", { mergePatch: { name: "Ann" }, initialTtlMs: hour });
  same([(await kv.update("user", { jsonPatch: [{ op: "add", path: "/age", value: 41 }] })).json(), (await kv.get("user"))!.ttlMs! > 0], [{ name: "Ann", age: 41 }, true]);
});

await check("transactions", async () => {
  await kv.put("seats", "10");
  const sale: Commit = {
    if: [{ key: "seats", op: "ge", integer: 9 }, { key: "none", exists: false }, { key: "seats", value: "10" }, { prefix: "list/", op: "lt", version: 2 }, { key: "seats", op: "ne", modRevision: 0n }, { key: "none", createRevision: 0 }],
    then: [{ update: { key: "seats", increment: -2 } }, { put: { key: "order/1", value: "2", ttlMs: hour } }, { get: { prefix: "list/", limit: 1, reverse: true } },
      { get: { start: "list/", end: "list0", countOnly: true } }, { delete: { key: "list/a" } }],
    else: [{ get: { key: "seats" } }],
  };
  const { succeeded, results } = await kv.commit(sale);
  same([succeeded, results[0]?.entries[0]?.text, results[2]?.entries[0]?.keyText, results[3]?.count, results[4]?.count], [true, "8", "list/c", 4, 1]);
  const again = await kv.commit(sale);
  same([again.succeeded, again.results[0]?.entries[0]?.text], [false, "8"]);
  const seen: number[] = [];
  const left: number = await kv.transaction(async (tx: Transaction) => {
    const seats = await tx.getJson<number>("seats") ?? 0;
    if (seen.push(seats) === 1) await kv.put("seats", "5");
    tx.putJson("seats", seats - 1);
    tx.put("order/2", "1");
    tx.delete("order/1");
    tx.update("sold", { increment: 1 });
    same([(await tx.scan({ prefix: "order/" }, { limit: 5 })).map(entry => entry.keyText), await tx.get("order/1")], [["order/2"], undefined]);
    return seats - 1;
  });
  same([left, seen, await kv.getJson("seats"), await kv.getJson("sold")], [4, [8, 5], 4, 1]);
});

await check("tuple keys", () => {
  const values: TupleElement[] = ["a b", -10, true, { double: 1.5 }, { decimal: "-1.25" }, Uint8Array.of(0, 255), { uuid: "80000000-0000-0000-0000-000000000000" }, { date: "2026-03-01" },
    new Date("2026-03-01T12:00:00Z"), { time: "2026-03-01T12:00:00.0000001Z" }, -(2n ** 63n)];
  const key = "t/s:a%20b#i:Y89#b:true#f:bff8000000000000#n:Z7.75#x:00FF#g:80000000-0000-0000-0000-000000000000#d:2026-03-01#t:2026-03-01T12:00:00.0000000Z#t:2026-03-01T12:00:00.0000001Z#i:H0776627963145224191#";
  same([tupleKey("t", ...values), parseTupleKey(key)], [key, ["t", ...values]]);
});

await check("watches", async () => {
  const watch = await kv.watch({ prefix: "config/" }, { previous: true });
  await kv.put("config/mode", "fast");
  await kv.delete("config/mode");
  const changes: Change[] = [];
  for await (const change of watch) if (changes.push(change) === 2) break;
  same(changes.map(change => [change.type, change.entry.keyText, change.previous?.text]), [["put", "config/mode", undefined], ["delete", "config/mode", "fast"]]);
  await kv.put("config/next", "1");
  // A resumed watch may repeat the last batch.
  for await (const change of await kv.watch({ prefix: "config/" }, { after: watch.resumeToken })) if (change.entry.keyText === "config/next") break;
  await (await kv.watch({ key: "config/mode" })).close();
});

await check("leases, locks and elections", async () => {
  const lease = await kv.lease({ ttlMs: hour });
  await kv.put("member", "1", { lease: lease.id });
  same([(await kv.get("member"))?.lease, lease.signal.aborted], [lease.id, false]);
  await lease.revoke();
  const name = `${keyspace}/typescript`;
  let old: Fence;
  {
    await using lock = await kv.lock(name, { ttlMs: hour });
    await kv.put("report", "1", { fence: old = lock.fence, signal: lock.signal });
    same([lease.signal.aborted, old.lock, (await refusal(kv.lock(name, { waitMs: 100 }))).code], [true, name, "LOCK_TIMEOUT"]);
  }
  const next = await kv.lock(name, { ttlMs: hour, waitMs: 60_000 });
  same([next.fence.token > old.token, (await refusal(kv.put("report", "2", { fence: old }))).code], [true, "FENCED"]);
  await next.release();
  const election = kv.election(`${name}-boss`);
  same(await election.leader(), undefined);
  await using leadership = await election.campaign("ann", { ttlMs: hour });
  await leadership.proclaim("bob");
  const leader: Leader = (await election.leader())!;
  same([leader.token, text(leader.value)], [leadership.fence.token, "bob"]);
  for await (const observed of election.observe()) if (observed && text(observed.value) === "bob") break;
});

await check("queues and rate limits", async () => {
  const mails = kv.queue("mails");
  const policy = { ttlMs: hour, maxAttempts: 5, retryDelayMs: 1, maxRetryDelayMs: 1, keyspaceLocks: true };
  const id: string = await mails.enqueue('{"to":"ann"}');
  await mails.enqueue("later", { notBefore: new Date("2200-01-01T00:00:00Z") });
  {
    await using job: Job = (await mails.take({ ...policy, waitMs: 60_000 }))!;
    same([job.id, job.text, job.json(), job.attempt, job.signal.aborted, job.fence.token > 0n], [id, '{"to":"ann"}', { to: "ann" }, 1, false, true]);
    await job.fail("no ink");
  }
  const stop = new AbortController();
  const errors: unknown[] = [];
  await mails.work(async job => {
    stop.abort();
    await job.complete(tx => tx.put(`sent/${job.attempt}`, job.payload));
  }, { ...policy, concurrency: 1, signal: stop.signal, onError: error => errors.push(String(error)) });
  same([errors, await mails.take({ ...policy, waitMs: 0 }), await kv.getJson("sent/2"), await mails.count()], [[], undefined, { to: "ann" }, 1]);
  const acquire = (): Promise<Permits> => kv.acquirePermits("sms", { limit: 3, windowMs: hour, permits: 2 });
  const [first, second] = [await acquire(), await acquire()];
  same([first.granted, first.remaining, second.granted, second.retryAfterMs! > 0], [true, 1, false, true]);
});
