// A user's program for what the TypeScript SDK has gained since 0.6.0. Later releases must compile it in strict mode, and run it, without a change. sdks.sh does both.
// usage: node program.js    It starts $KVSTORE_SERVER.
// It prints one line for each check, and exits with 1 if one failed.
import { Client, Decimal, JobRun, KvError, ScheduledJob, formatDuration, parseDuration } from "@kvstore/client";
import type { ClaimOptions, Edit, GrantOptions, IncrementOptions, JobContent, Schedule, Scheduler, WorkerOptions } from "@kvstore/client";
import { startNode } from "@kvstore/client/testing";
import { z } from "zod";

const hour = 3_600_000, past = new Date("2020-01-01T00:00:00Z"), far = new Date("2200-01-01T00:00:00Z");
const node = await startNode({ timeoutMs: 120_000 });
const connection = await node.createKeyspace();
const kv = new Client(connection, { attemptTimeoutMs: 20_000 });
const claim: ClaimOptions = { ttlMs: hour, waitMs: 60_000 };
const show = (value: unknown) => JSON.stringify(value, (_, each: unknown) => typeof each === "bigint" ? `${each}n` : each instanceof Uint8Array ? [...each] : each);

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

await check("job ids", async () => {
  const mails = kv.queue("mails");
  same([await mails.tryEnqueue("order-1", "one"), await mails.tryEnqueueJson("order-1", {}), await mails.tryEnqueue("later", "x", { notBefore: far })], [true, false, true]);
  await kv.transaction(tx => (tx.enqueue("mails", "copy", { id: "order-1" }), tx.enqueueJson("mails", 2, { id: "json", notBefore: far })));
  const { results } = await kv.commit({ then: [{ enqueue: { queue: "mails", payload: "x", id: "later" } }, { enqueue: { queue: "mails", payload: "x", id: "op", notBeforeMs: far.getTime() } }] });
  const job = (await mails.take(claim))!, cancelled: boolean[] = [];
  for (const id of ["order-1", "later", "json", "op", "op"]) cancelled.push(await mails.cancel(id));
  same([results.map(each => each.id), job.id, job.text, cancelled], [[undefined, "op"], "order-1", "one", [false, true, true, true, false]]);
  await job.complete();
  same([await mails.count(), await mails.tryEnqueue("order-1", "again")], [0, true]);
});

await check("cron jobs", async () => {
  const billing: Scheduler = kv.scheduler("billing");
  const schedule: Schedule = { cron: "0 3 29 2 *", timeZone: "Europe/Berlin", payload: "[1]", missedRuns: "skip", missedAfterMs: 1, maxAttempts: 1, retryDelayMs: 0 };
  const first = await billing.schedule("leap", schedule);
  same([first.getUTCDate(), await billing.pause("leap"), await billing.pause("none"), await billing.schedule("once", { at: far })], [29, true, false, far]);
  const [leap, once] = await all(billing.jobs()), content: JobContent = leap;
  same([leap instanceof ScheduledJob, leap.id, leap.cron, leap.timeZone, leap.paused, leap.nextRun, leap.attempts, leap.lastRun, content.json()], [true, "leap", "0 3 29 2 *", "Europe/Berlin", true, first, 0, undefined, [1]]);
  same([once.cron, await billing.runNow("leap")], [undefined, true]);
  const run = (await billing.take(claim))!;
  same([run instanceof JobRun, run.id, run.attempt, run.text], [true, "leap", 1, "[1]"]);
  await run.fail("no ink");
  const [failed] = await all(billing.jobs());
  same([failed.lastRun, failed.lastError, await billing.resume("leap"), await billing.delete("leap"), await billing.delete("leap")], [run.scheduledFor, "no ink", true, true, false]);
  await billing.schedule("once", { at: past });
  const stop = new AbortController(), options: WorkerOptions<JobRun> = { concurrency: 2, ttlMs: hour, signal: stop.signal, onError: () => stop.abort() };
  await billing.work(async each => (await each.complete(tx => tx.put("ran", each.scheduledFor.toISOString())), stop.abort()), options);
  same([(await kv.get("ran"))?.text, await all(billing.jobs())], [past.toISOString(), []]);
});

await check("shared records", async () => {
  const term = z.codec(z.string(), z.number(), { decode: parseDuration, encode: formatDuration });
  const Bill = z.object({ total: z.number(), id: z.bigint(), exact: z.instanceof(Decimal), at: z.date(), term });
  const stored = (total: number) => `{"total":${total},"id":7,"exact":19.90,"at":"2026-03-01T09:30:00.123456+01:00","term":"30.02:00:00","note":"kept"}`;
  await kv.put("bills/1", stored(1), { ttlMs: hour });
  const double: Edit<z.infer<typeof Bill>> = bill => ({ ...bill, total: bill.total * 2 });
  const bill = (await kv.editJson("bills/1", double, { codec: Bill }))!;
  same([bill.total, bill.id, Number(bill.exact), bill.at, bill.term, formatDuration(bill.term)], [2, 7n, 19.9, new Date("2026-03-01T08:30:00.123Z"), 722 * hour, "P30DT2H"]);
  await kv.transaction(tx => tx.editJson("bills/1", each => { each.total++; }, { codec: Bill }));
  const entry = (await kv.get("bills/1"))!;
  same([entry.text, entry.ttlMs! > 0, await kv.editJson("none", double)], [stored(3), true, undefined]);
  const Name = z.object({ name: z.string().transform(name => name.trim()) });
  await kv.putJson("name", { name: "ann" }, { codec: Name });
  same(await kv.getJson("name", { codec: Name }), { name: "ann" });
});

await check("folded and required fields", async () => {
  await kv.putJson("u/1", { email: "Straße@x" });
  const email = kv.index("u/", "email"), age = kv.index("u/", "age");
  const [field] = (await email.create({ fields: [{ pointer: "/email", fold: true, required: true }], unique: true })).fields;
  same([field.fold, field.required, (await email.find("STRASSE@X"))?.keyText, (await refusal(kv.putJson("u/2", {}))).reason], [true, true, "u/1", "NOT_INDEXABLE"]);
  await age.create({ fields: [{ pointer: "/age", type: "integer" }] });
  same((await age.verify()).recordsLeftOut, 1);
});

await check("updates, leases and watches", async () => {
  await kv.transaction(tx => ["a", "b"].forEach(value => (tx.update("log/last", { numberedPut: { prefix: "log/entry/", value } }), tx.update("n", { increment: 2 }))));
  await kv.setTtl("n", hour);
  const clear: IncrementOptions = { keepTtl: false }, near: GrantOptions = { ttlMs: hour, nearKey: "config/a" };
  same([await kv.count({ prefix: "log/entry/" }), await kv.increment("n"), (await kv.get("n"))!.ttlMs! > 0, await kv.increment("n", 1, clear), (await kv.get("n"))!.ttlMs], [2, 5n, true, 6n, undefined]);
  await kv.put("config/a", "1", { lease: (await kv.lease(near)).id });
  const watch = await kv.watch({ prefix: "config/" }, { initial: true });
  await kv.put("config/b", "2");
  for await (const change of watch) return same([watch.initial.map(entry => entry.keyText), change.entry.keyText], [["config/a"], "config/b"]);
});

await check("prefixes", async () => {
  const one = new Client(`${connection};Prefix=app/`), two = new Client(connection, { prefix: "app/" });
  await one.put("a", "1");
  same([(await all(two.scan({ prefix: "" }))).map(entry => entry.keyText), (await kv.get("app/a"))?.text], [["a"], "1"]);
  await Promise.all([one.close(), two.close()]);
});

await check("own locks, and the reset of a test node", async () => {
  await kv.createKeyspace("own", { ownLocks: true });
  const own = new Client(node.connectionString, { keyspace: "own" }), locks = [await own.lock("report", claim), await kv.lock("report", claim)];
  same(locks[0].fence.lock, "report@own");
  for (const lock of locks) await lock.release();
  await own.close();
  await node.reset();
  same((await refusal(kv.get("n"))).status, 404);
});

await kv.close();
await node.stop();
