import "./virtual-time.js";
import os from "node:os";
import { Client, type ClientOptions, type KvError } from "@kvstore/client";
import { afterEach, beforeEach, expect, test, vi } from "vitest";

type Answer = () => Response | Promise<Response>;

const deleted: Answer = () => Response.json({ deleted: 1 });
const page = (status: number, headers: Record<string, string> = {}): Answer => () =>
  new Response("down", { status, headers });
const refusal = (status: number, code: string): Answer => () =>
  Response.json({ status, code, detail: "" }, { status, headers: { "Content-Type": "application/problem+json" } });

/** Returns a response that can be read many times, because thousands of real ones take seconds. */
function reusable(status: number, text: string, headers: Record<string, string> = {}): Response {
  const { buffer } = new TextEncoder().encode(text);
  return { status, headers: new Headers(headers), arrayBuffer: async () => buffer } as Response;
}

/** Requests that start together share a timer, because each fake timer that fires searches all others. */
function slow(milliseconds: number): Answer {
  const answers: Record<number, Promise<Response>> = {};
  return () => answers[performance.now()] ??=
    new Promise(resolve => setTimeout(() => resolve(reusable(200, '{"deleted":1}')), milliseconds));
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  // A lease would count the real time of a test as sleep.
  vi.spyOn(os, "uptime").mockImplementation(() => performance.now() / 1000);
  vi.spyOn(Math, "random").mockReturnValue(0);
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

/**
 * Returns a client, a log of its requests, and their idempotency keys. Each endpoint gives its answers in order, and
 * repeats the last.
 */
function connect(answers: Answer[][], options: ClientOptions = {}):
  [Client, { node: number; second: number }[], Set<string>] {
  const keys = new Set<string>();
  const [asked, start] = [[] as { node: number; second: number }[], performance.now()];
  const fetch = async (url: string, { headers }: { headers: Record<string, string> }) => {
    if (url.endsWith("/v1/nodes")) return reusable(200, "{}");
    keys.add(headers["Idempotency-Key"]);
    const node = Number(new URL(url).port) - 1;
    asked.push({ node, second: Math.floor((performance.now() - start) / 1000) });
    return (answers[node].length > 1 ? answers[node].shift() as Answer : answers[node][0])();
  };
  const urls = answers.map((_, node) => `http://127.0.0.1:${node + 1}`);
  return [new Client(urls, { ...options, fetch, logger: { warn: () => undefined } }), asked, keys];
}

/** Deletes keys while the clock runs, and returns the result or the error of each call. */
async function deleteKeys(kv: Client, count = 1): Promise<unknown[]> {
  const calls = Array.from({ length: count }, (_, key) => kv.delete(`${key}`));
  const results = Promise.all(calls.map(call => call.catch((error: unknown) => error)));
  await vi.runAllTimersAsync();
  return results;
}

test.for<[number, Record<string, string>, number]>([
  [408, {}, 0],
  [429, { "Retry-After": "7" }, 7],
  [403, { "Retry-After": "0" }, 0],
  [503, { "Date": "Mon, 01 Jan 2001 00:00:00 GMT", "Retry-After": "Mon, 01 Jan 2001 00:00:07 GMT" }, 7],
  [503, { "Retry-After": "-5" }, 0],
])("a write is repeated after a proxy's %i with %o", async ([status, headers, second]) => {
  const [kv, asked] = connect([[page(status, headers), deleted]]);
  expect([await deleteKeys(kv), asked[1]]).toEqual([[true], { node: 0, second }]);
});

test("a call does not wait beyond its deadline", async () => {
  const [kv] = connect([[page(503, { "Retry-After": "3600" }), deleted]]);
  expect(await deleteKeys(kv)).toMatchObject([{ code: "UNAVAILABLE", retryAfterMs: 3_600_000 }]);
});

test("the delay of one proxy does not hold up another", async () => {
  const [kv, asked] = connect([[page(503, { "Retry-After": "3600" })], [page(429, { "Retry-After": "7" }), deleted]]);
  expect([await deleteKeys(kv), asked.map(each => each.second)]).toEqual([[true], [0, 0, 7, 7]]);
});

test("a throttled call does not return to an isolated node", async () => {
  const throttled = refusal(429, "RESOURCE_EXHAUSTED");
  const [kv, asked] = connect([[refusal(503, "UNAVAILABLE")], [throttled, deleted], [throttled]]);
  expect([await deleteKeys(kv), asked.map(each => each.node)]).toEqual([[true], [0, 1, 2, 1]]);
});

test("a burst of writes is sent in portions, and those that get no turn are not applied", async () => {
  const [kv, asked] = connect([[slow(900)]], { timeoutMs: 2000 });
  const errors = (await deleteKeys(kv, 1368)).filter(each => each !== true) as KvError[];
  expect([asked.length, errors.length]).toEqual([256 + 1024, 88]);
  expect(errors.filter(each => each.code !== "RESOURCE_EXHAUSTED" || each.outcomeUnknown)).toEqual([]);
});

test.for([[20, 256], [100, 500], [300, 1024]])(
  "at a round trip of %i ms, a burst uses %i idempotency keys", async ([roundTripMs, keys]) => {
    const [kv, , used] = connect([[slow(roundTripMs)]], { timeoutMs: 5000 });
    expect([new Set(await deleteKeys(kv, 4000)), used.size]).toEqual([new Set([true]), keys]);
  });

test("an outage does not give each write of a burst its own idempotency key", async () => {
  const down = reusable(503, "down", { "Retry-After": "7" });
  const [kv, , used] = connect([[() => down]]);
  const writes = Promise.allSettled(Array.from({ length: 3000 }, (_, key) => kv.delete(`${key}`)));
  await vi.advanceTimersByTimeAsync(1500);
  expect(used.size).toBeLessThanOrEqual(2048 + 2 * 256);
  await Promise.all([kv.close(), writes]);
});

test("a call that waits too long for an earlier one on its key is not applied", async () => {
  const [kv, asked] = connect([[slow(1900)]], { timeoutMs: 2000 });
  const outcomes = Promise.all([kv.delete("key"), kv.delete("key").catch((error: unknown) => error)]);
  await vi.runAllTimersAsync();
  expect(await outcomes).toMatchObject([true, { code: "DEADLINE_EXCEEDED", outcomeUnknown: false }]);
  expect(asked).toHaveLength(1);
});

test("stalled writes do not hold up the others", async () => {
  const [kv, asked] = connect([[slow(4000)]]);
  await deleteKeys(kv, 257);
  expect(asked.slice(-2).map(each => each.second)).toEqual([0, 1]);
});

test("writes that are retried give up their slots", async () => {
  const [kv, asked] = connect([[...Array<Answer>(256).fill(page(503, { "Retry-After": "7" })), deleted]]);
  await deleteKeys(kv, 257);
  expect(asked[256].second).toBe(0);
});

const throttling = reusable(429, '{"status":429,"code":"RESOURCE_EXHAUSTED","detail":"","retryAfterMs":100}',
  { "Content-Type": "application/problem+json" });

test("a node that refuses everything receives few attempts, and no outcome is unknown", async () => {
  const [kv, asked] = connect([[() => throttling]], { timeoutMs: 3000 });
  const errors = await deleteKeys(kv, 600) as KvError[];
  expect(asked.filter(each => each.second === 1).length).toBeLessThanOrEqual(160);
  expect(errors.filter(each => each.code !== "RESOURCE_EXHAUSTED" || each.outcomeUnknown)).toEqual([]);
});

test("a burst succeeds after throttling", async () => {
  const [kv] = connect([[...Array<Answer>(300).fill(() => throttling), slow(20)]], { timeoutMs: 3000 });
  expect(new Set(await deleteKeys(kv, 2000))).toEqual(new Set([true]));
});

test("the retry budget does not delay the calls that ride out a failover", async () => {
  const down = reusable(503, "down", { "Retry-After": "1" });
  const [kv, asked] = connect([[() => throttling, ...Array<Answer>(100).fill(() => down), slow(5000)]],
    { attemptTimeoutMs: 10_000 });
  await deleteKeys(kv, 100);
  expect([asked.length, asked.at(-1)?.second]).toEqual([201, 1]);
});

test("the retry budget does not delay a renewal", async () => {
  const fetch = async (url: string) => url.includes("/keyspaces/") ? throttling
    : url.endsWith("/renew") ? reusable(204, "") : reusable(200, '{"lease":"1","ttlMs":1000}');
  const kv = new Client("http://127.0.0.1:1", { fetch, timeoutMs: 3000 });
  const lease = await kv.lease({ ttlMs: 1000 });
  const reads = Promise.allSettled(Array.from({ length: 300 }, (_, key) => kv.get(`${key}`)));
  await vi.advanceTimersByTimeAsync(1500);
  expect(lease.signal.aborted).toBe(false);
  await Promise.all([kv.close(), reads, vi.advanceTimersByTimeAsync(100)]);
});

test("a proxy cannot delay a renewal beyond its lease", async () => {
  const grant: Answer = () => Response.json({ lease: "1", ttlMs: 60_000 });
  const renewed: Answer = () => new Response(null, { status: 204 });
  const [kv] = connect([[grant, page(503, { "Retry-After": "50" }), renewed]], { timeoutMs: 60_000 });
  const lease = await kv.lease({ ttlMs: 60_000 });
  await vi.advanceTimersByTimeAsync(60_000);
  expect(lease.signal.aborted).toBe(false);
  await kv.close();
});
