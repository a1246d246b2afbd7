import "./virtual-time.js";
import { once } from "node:events";
import { Client, type ClientOptions } from "@kvstore/client";
import { afterEach, expect, inject, test, vi } from "vitest";
import { createCertificate } from "./certificate.js";
import { batchType, framesOf, pass, refuse, Relay, type Handler } from "./relay.js";
import { isFullSize, range, seeded } from "./seeded.js";

const seeds = range(isFullSize ? 100 : 4);
const unknownRoute = refuse(404, "NOT_FOUND", "the HTTP API has no such path");
const page = (status: number, type = "text/html"): Handler => ({ response }) =>
  response.writeHead(status, { "Content-Type": type }).end("<html>");
const afterRunning = (handler: Handler): Handler => async visit => {
  await visit.forward();
  handler(visit);
};

/** Starts calls in one turn. The first is sent alone, and the others form a batch. */
const incrementEach = (kv: Client, count: number) => Promise.all(range(count).map(key => kv.increment(`${key}`)));

/** Returns a function that moves the client's clock forward. */
function controlClock(): (milliseconds: number) => void {
  const now = performance.now.bind(performance);
  let offsetMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => now() + offsetMs);
  return milliseconds => offsetMs += milliseconds;
}

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

test("concurrent calls share a request, and each has its own result or error", async () => {
  const relay = await Relay.start();
  const kv = relay.connect();
  const revision = await kv.put("text", "é", { ttlMs: 600_000 });
  await kv.put("doomed", "");
  await kv.put("word", "é");

  const outcomes = await Promise.all([
    kv.get("first"), kv.get("text"), kv.get("missing"), kv.put("bytes", Uint8Array.of(0, 10, 255)), kv.delete("doomed"),
    kv.put("other", "", { ifRevision: revision + 1n }), kv.increment("word"), kv.get("k".repeat(5000)),
    kv.commit({ then: [{ put: { key: "committed", value: "" } }] }), kv.count({ prefix: "text" }),
  ].map(call => call.catch((error: unknown) => error)));

  expect(outcomes).toMatchObject([
    undefined, { text: "é", modRevision: revision, ttlMs: expect.any(Number) }, undefined, expect.any(BigInt), true,
    { status: 412, outcomeUnknown: false }, { code: "FAILED_PRECONDITION" }, { code: "INVALID_ARGUMENT" },
    { succeeded: true }, 1,
  ]);
  expect([relay.batches.map(batch => batch.items.length), relay.singles.length]).toEqual([[8], 5]);
  expect((await kv.get("bytes"))?.value).toStrictEqual(Uint8Array.of(0, 10, 255));
});

test("an invalid header fails only its own call", async () => {
  const kv = (await Relay.start()).connect();
  const ifRevision = "1\nIf-None-Match: *" as unknown as bigint;
  const outcomes = await Promise.allSettled([kv.get("a"), kv.get("b"), kv.put("c", "", { ifRevision }), kv.get("d")]);
  expect(outcomes.map(each => each.status)).toEqual(["fulfilled", "fulfilled", "rejected", "fulfilled"]);
});

test("calls in sequence are never batched", async () => {
  const relay = await Relay.start();
  const kv = relay.connect();
  for (const count of [1n, 2n, 3n]) expect(await kv.increment("key")).toBe(count);
  expect(relay.batches).toEqual([]);
});

test.for(seeds)("keys and values of any size stay within the limits of a batch (seed %i)", async seed => {
  const random = seeded(seed);
  const relay = await Relay.start();
  const kv = relay.connect();
  const sizes = [0, 100, 16_383, 16_384, 8000 + random(8000), random(100_000)];
  const entries = range(70 + random(60)).map(index => {
    const size = sizes[random(sizes.length)];
    const text = "é".repeat(size >> 1) + `${index % 10}`.repeat(size % 2);
    return { key: `${index}/`.padEnd(random(2) * random(4000), "k"), text };
  });

  await Promise.all(entries.map(({ key, text }) => kv.put(key, random(2) ? text : new TextEncoder().encode(text))));
  const read = await Promise.all(entries.map(({ key }) => kv.get(key)));

  expect(read.map(entry => entry?.text)).toEqual(entries.map(entry => entry.text));
  expect(read.filter(entry => entry?.value.buffer.byteLength !== entry?.value.length)).toEqual([]);
  const batched = relay.batches.flatMap(batch => batch.items).length;
  expect([batched > entries.length, batched + relay.singles.length]).toEqual([true, 2 * entries.length]);
});

test.for<[string | undefined, ClientOptions, number]>([
  [undefined, { batching: undefined }, 1],
  [undefined, { batching: false }, 0],
  ["off", { batching: undefined }, 0],
  ["off", { batching: true }, 1],
  [undefined, { fetch }, 0],
])("with KVSTORE_BATCHING=%s and %o, the client sends %i batches", async ([variable, options, batches]) => {
  vi.stubEnv("KVSTORE_BATCHING", variable);
  const relay = await Relay.start();
  await incrementEach(relay.connect(options), 5);
  expect(relay.batches).toHaveLength(batches);
});

test("an invalid KVSTORE_BATCHING is refused", () => {
  vi.stubEnv("KVSTORE_BATCHING", "0");
  expect(() => new Client(inject("endpoint"))).toThrow("KVSTORE_BATCHING is '0'");
});

test("a batch carries the token once, and each write has its own idempotency key", async () => {
  const { pem, file } = createCertificate("IP:127.0.0.1");
  const relay = await Relay.start(pem);
  await incrementEach(relay.connect({ authorityFile: file, tokenProvider: () => "secret" }), 9);

  const [{ headers, items, body }] = relay.batches;
  expect([headers.authorization, body.includes("secret")]).toEqual(["Bearer secret", false]);
  expect(new Set(items.map(head => /^Idempotency-Key: (.+)$/m.exec(head)?.[1])).size).toBe(8);
});

test.for<[string, Handler]>([
  ["a node without the route", unknownRoute],
  ["a proxy's size limit", page(413)],
  ["a firewall", page(403)],
  ["a redirect", page(302)],
  ["a maintenance page", page(200)],
  ["a malformed error", page(400, "application/problem+json")],
  ["a proxy that loses the response", afterRunning(page(502))],
])("after a refusal by %s, calls apply once and travel alone for a minute", async ([, refusal]) => {
  const advance = controlClock();
  const relay = await Relay.start();
  const kv = relay.connect();
  relay.onBatch = refusal;
  expect(await incrementEach(kv, 5)).toEqual(Array(5).fill(1n));
  expect(await incrementEach(kv, 5)).toEqual(Array(5).fill(2n));
  expect([relay.batches.length, relay.warnings]).toEqual([1, []]);

  relay.onBatch = pass;
  advance(60_000);
  expect(await incrementEach(kv, 5)).toEqual(Array(5).fill(3n));
  expect(relay.batches).toHaveLength(2);
});

test.for<[number, string]>([[401, "TOKEN_EXPIRED"], [429, "RESOURCE_EXHAUSTED"], [503, "UNAVAILABLE"]])(
  "a node's %i for a batch sends its calls alone, but does not suspend batching", async ([status, code]) => {
    const relay = await Relay.start();
    const kv = relay.connect();
    relay.onBatch = refuse(status, code);
    await incrementEach(kv, 5);
    expect(await incrementEach(kv, 5)).toEqual(Array(5).fill(2n));
    expect(relay.batches).toHaveLength(2);
  });

test("the calls of a throttled batch are not sent singly at once", async () => {
  const relay = await Relay.start();
  const kv = relay.connect();
  await kv.put("first", "");
  const problem = { status: 429, code: "RESOURCE_EXHAUSTED", detail: "", retryAfterMs: 3_600_000 };
  relay.onBatch = ({ response }) =>
    response.writeHead(429, { "Content-Type": "application/problem+json" }).end(JSON.stringify(problem));

  const outcomes = await Promise.all(range(4).map(key => kv.increment(`${key}`).catch((error: unknown) => error)));

  const refusal = { code: "RESOURCE_EXHAUSTED", outcomeUnknown: false };
  expect(outcomes).toMatchObject([1n, refusal, refusal, refusal]);
});

test.for<[string, Handler, boolean]>([
  ["a node's refusal", unknownRoute, false],
  ["a proxy's error", page(504), true],
  ["a maintenance page", page(200), true],
  ["a lost connection", ({ response }) => response.destroy(), true],
  ["an early end", ({ response }) => response.writeHead(200, batchType).end(), true],
])("the refusal of a write that follows %s reports its outcome", async ([, handler, outcomeUnknown]) => {
  const relay = await Relay.start();
  const kv = relay.connect();
  // A client's first writes wait for the cluster's id, so the read would leave before them.
  await kv.delete("first");
  [relay.onBatch, relay.onSingle] = [handler, refuse(403, "PERMISSION_DENIED")];
  const calls = [kv.delete("alone"), kv.delete("batched"), kv.get("read")];
  expect(await Promise.all(calls.map(call => call.catch((error: unknown) => error))))
    .toMatchObject([false, outcomeUnknown, false].map(each => ({ code: "PERMISSION_DENIED", outcomeUnknown: each })));
});

const withNumber = (frame: Buffer, offset: number, value: number): Buffer =>
  Buffer.from(frame).fill(Buffer.from(value.toString(16).padStart(8, "0"), "hex"), offset, offset + 4);

test.for(seeds)("only the unanswered calls of a broken response are retried, alone and once (seed %i)", async seed => {
  const random = seeded(seed);
  const faults: ((next: Buffer, previous: Buffer) => Buffer)[] = [
    next => next.subarray(0, random(next.length)),
    (_, previous) => previous,
    next => withNumber(next, 0, 64 + random(2 ** 31)),
    next => withNumber(next, 4, random(200)),
    next => withNumber(next, 8, 2 ** 17 + random(2 ** 31)),
    next => withNumber(next, 12, 2 ** 17 + random(2 ** 31)),
  ];
  for (const fault of faults) {
    const relay = await Relay.start();
    const items = 2 + random(20);
    const answered = 1 + random(items - 1);
    relay.onBatch = async batch => {
      const frames = await framesOf(batch);
      const sent = Buffer.concat([...frames.slice(0, answered), fault(frames[answered], frames[answered - 1])]);
      const { response } = batch;
      const cut = random(sent.length);
      response.writeHead(200, batchType).write(sent.subarray(0, cut));
      response.write(sent.subarray(cut), () => random(2) ? response.end() : response.socket?.end());
    };

    expect(await incrementEach(relay.connect(), items + 1)).toEqual(Array(items + 1).fill(1n));
    expect([relay.batches.length, relay.singles.length]).toEqual([1, 1 + items - answered]);
  }
});

test("a proxy that drops every batch stops getting them", async () => {
  const relay = await Relay.start();
  const kv = relay.connect();
  relay.onBatch = ({ response }) => response.destroy();
  for (let round = 0; round < 5; round++) await incrementEach(kv, 3);
  expect(relay.batches).toHaveLength(3);
});

test("a slow call delays neither the others of its batch nor a later batch", async () => {
  const relay = await Relay.start();
  const kv = relay.connect();
  const held = relay.holdBatch();
  const [alone, slow, quick] = ["0", "slow", "1"].map(key => kv.increment(key));
  const batch = await held;
  const frames = await framesOf(batch);

  batch.response.writeHead(200, batchType).write(frames[1]);
  expect([await alone, await quick, await incrementEach(kv, 3)]).toEqual([1n, 1n, [2n, 2n, 1n]]);
  batch.response.end(frames[0]);
  expect(await slow).toBe(1n);
});

test("an abort abandons one call, and the last one closes the connection", async () => {
  const relay = await Relay.start();
  const kv = relay.connect();
  const held = relay.holdBatch();
  const stops = range(5).map(() => new AbortController());
  const calls = stops.map(({ signal }, key) => kv.increment(`${key}`, 1, { signal }).catch((error: unknown) => error));
  stops[4].abort("unsent");
  const batch = await held;
  const frames = await framesOf(batch);

  stops[1].abort("first");
  batch.response.writeHead(200, batchType).write(Buffer.concat(frames.slice(0, 2)));
  await calls[2];
  stops[3].abort("last");
  await once(batch.response, "close");

  expect(await Promise.all(calls)).toEqual([1n, "first", 1n, "last", "unsent"]);
  expect([batch.items.length, relay.singles.length, await kv.get("4")]).toEqual([3, 1, undefined]);
});

test("closing the client fails the calls of a batch", async () => {
  const relay = await Relay.start();
  const kv = relay.connect();
  const held = relay.holdBatch();
  const calls = Promise.allSettled(range(3).map(key => kv.delete(`${key}`)));
  const closed = once((await held).response, "close");
  await Promise.all([kv.close(), closed]);
  expect((await calls).slice(1)).toMatchObject(Array(2).fill({ reason: { code: "CLOSED", outcomeUnknown: true } }));
});

test.for([["buffers the response", 1], ["streams the response", 2]] as const)(
  "calls that time out behind a proxy that %s apply once", async ([kind, batches]) => {
    const relay = await Relay.start();
    const kv = relay.connect();
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
    vi.spyOn(Math, "random").mockReturnValue(0);
    const held = relay.holdBatch();
    const calls = range(4).map(key => kv.increment(`${key}`));
    const batch = await held;
    const [frames] = await Promise.all([framesOf(batch), calls[0]]);
    if (kind === "streams the response") {
      batch.response.writeHead(200, batchType).write(frames[0]);
      await calls[1];
    }

    await vi.advanceTimersByTimeAsync(60_100);
    expect(await Promise.all(calls)).toEqual(Array(4).fill(1n));
    await incrementEach(kv, 4);
    expect(relay.batches).toHaveLength(batches);
  });

// The number of keys depends on the node's speed. overload.test.ts checks it in virtual time.
test.runIf(isFullSize)("a burst of puts succeeds with few idempotency keys", async () => {
  const count = 100_000;
  const relay = await Relay.start();
  const kv = relay.connect();
  await Promise.all(range(count).map(key => kv.put(`${key}`, "value")));

  const keys = relay.batches.flatMap(batch => batch.items).map(head => /^Idempotency-Key: (.+)$/m.exec(head)?.[1]);
  expect([await kv.count(), keys.length > count / 2]).toEqual([count, true]);
  expect(new Set(keys).size).toBeLessThanOrEqual(4096);
});
