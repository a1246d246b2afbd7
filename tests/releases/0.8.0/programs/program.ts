// A user's program for what the TypeScript SDK has gained since 0.7.0. Later releases must compile it in strict mode, and run it, without a change. sdks.sh does both.
// usage: node program.js    It starts $KVSTORE_SERVER.
// It prints one line for each check, and exits with 1 if one failed.
import { Client, JobFailure, tenantField } from "@kvstore/client";
import { startNode } from "@kvstore/client/testing";
import { z } from "zod";

const hour = 3_600_000, past = new Date("2020-01-01T00:00:00Z"), far = new Date("2200-01-01T00:00:00Z");
const node = await startNode({ timeoutMs: 120_000 });
const connection = await node.createKeyspace();
const kv = new Client(connection, { attemptTimeoutMs: 20_000 });
const show = (value: unknown) => JSON.stringify(value);

function same(actual: unknown, expected: unknown): void {
  if (show(actual) !== show(expected)) throw new Error(`expected ${show(expected)}, got ${show(actual)}`);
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

await check("per-tenant indexes", async () => {
  const login = kv.index("org/", "login");
  const [field] = (await login.create({ fields: [tenantField({ segments: 1, subprefix: "users/" }), { pointer: "/login" }], unique: true })).fields;
  for (const key of ["acme/users/1", "zeta/users/1", "acme/files/1"]) await kv.putJson(`org/${key}`, { login: "ann" });
  same([field.type, field.segments, field.subprefix, await login.count({ eq: ["acme"] }), (await login.find(["zeta", "ann"]))?.keyText], ["tenant", 1, "users/", 1, "org/zeta/users/1"]);
});

await check("job ids in transactions", async () => {
  same(await kv.transaction(async tx => [await tx.tryEnqueue("mails", "a", "x"), await tx.tryEnqueueJson("mails", "b", {}, { notBefore: far })]), [true, true]);
  const { ready, delayed } = await kv.queue("mails").status();
  same([await kv.transaction(tx => tx.tryEnqueue("mails", "b", "copy")), ready, delayed], [false, 1, 1]);
});

await check("dayMatch and failures", async () => {
  const days = kv.scheduler("days"), once = kv.scheduler("once");
  await days.schedule("job", { cron: "0 0 13 * 5", dayMatch: "either" });
  same((await all(days.jobs())).map(job => [job.cron, job.dayMatch, job.scheduleError]), [["0 0 13 * 5", "either", undefined]]);
  await once.schedule("job", { at: past, payload: "order", maxAttempts: 1 });
  await (await once.take({ ttlMs: hour, waitMs: 60_000 }))!.fail("no ink");
  same((await all(once.failures())).map(each => [each instanceof JobFailure, each.id, each.text, each.scheduledFor, each.attempts, each.reason]), [[true, "job", "order", past, 1, "no ink"]]);
});

await check("undeclared fields follow their element", async () => {
  const codec = z.object({ lines: z.array(z.object({ item: z.string(), count: z.number() })) });
  await kv.putJson("order", { lines: [{ item: "pen", count: 1, price: 2 }] });
  await kv.editJson("order", () => ({ lines: [{ item: "ink", count: 1 }, { item: "pen", count: 3 }] }), { codec });
  same(await kv.getJson("order"), { lines: [{ item: "ink", count: 1 }, { item: "pen", count: 3, price: 2 }] });
});

await kv.close();
await node.stop();
