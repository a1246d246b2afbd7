import { Client, Decimal, parseJson, stringifyJson, tupleKey } from "@kvstore/client";
import { expect, expectTypeOf, inject, test } from "vitest";
import { z } from "zod";

const kv = new Client(inject("endpoint"));

test("a zod schema checks and converts values", async () => {
  const date = z.codec(z.iso.datetime(), z.date(), { decode: text => new Date(text), encode: at => at.toISOString() });
  const codec = z.object({ count: z.number().positive(), at: date });
  const order = { count: 2, at: new Date(0) };
  await kv.putJson("zod/order", order, { codec });
  const read = await kv.getJson("zod/order", { codec });
  expectTypeOf(read).toEqualTypeOf<typeof order | undefined>();
  expect([read, await kv.transaction(tx => tx.getJson("zod/order", { codec }))]).toEqual([order, order]);

  await expect(kv.putJson("zod/order", { ...order, count: 0 }, { codec })).rejects.toThrow(/count/);
  await kv.put("zod/order", "{}");
  await expect(kv.getJson("zod/order", { codec })).rejects.toThrow(/'zod\/order' was refused by its codec/);
});

test("a zod number reads a long fraction but no large integer, and an edit keeps the digits", async () => {
  const codec = z.object({ share: z.number(), parts: z.array(z.union([z.string(), z.number()])), count: z.number() });
  const json = (count: string) => `{"share":33.333333333333333333,"parts":[0.66666666666666666667],"count":${count}}`;
  await kv.put("zod/share", json("1"));
  expect(await kv.editJson("zod/share", value => ({ ...value, count: 2 }), { codec }))
    .toEqual({ share: 100 / 3, parts: [2 / 3], count: 2 });
  expect((await kv.get("zod/share"))?.text).toBe(json("2"));
  await expect(kv.editJson("zod/share", value => value.count++ as never, { codec })).rejects.toThrow("a number");
  await kv.put("zod/share", json("9007199254740993"));
  await expect(kv.getJson("zod/share", { codec })).rejects.toThrow(/count/);
});

test("a schema with a transform writes the values that it reads back unchanged", async () => {
  const codec = z.object({
    email: z.string().transform(text => text.toLowerCase()), at: z.string().transform(text => new Date(text)),
  });
  await kv.putJson("zod/transform", { at: new Date(0), email: "ann" }, { codec });
  expect(await kv.getJson("zod/transform", { codec })).toEqual({ email: "ann", at: new Date(0) });
  const cents = z.number().transform(amount => amount / 100);
  await expect(kv.putJson("zod/transform", 5, { codec: cents })).rejects.toThrow("z.codec");
});

test("a slip in a deletion or a lookup selects nothing", async () => {
  for (const keys of [{ start: "zz", end: undefined }, { start: null, end: "!" }, { prefix: undefined, start: "zz" }])
    await expect(kv.commit({ then: [{ delete: keys as never }] })).rejects.toThrow("For an open bound");
  await expect(kv.count({ prefix: undefined, start: "a" })).rejects.toThrow("prefix is undefined");
  await expect(kv.index("a/", "a").find([])).rejects.toThrow(TypeError);
  await expect(kv.index("a/", "a").count({ startsWith: null as never })).rejects.toThrow(TypeError);
});

test("nothing is stored or deleted outside a prefix", async () => {
  const app = new Client(inject("endpoint"), { prefix: "view/" });
  for (const key of ["view.", "view/", "view/a/1", "view/b", "view/c", "view0"]) await kv.put(key, "");
  expect((await app.prefixes("").next()).value).toEqual(new TextEncoder().encode("a/"));
  await using watch = await app.watch({ key: "b" }, { initial: true });
  expect(watch.initial.map(entry => entry.keyText)).toEqual(["b"]);
  for (const [keys, count] of [[{ end: "b" }, 1], [{ start: "c" }, 1], [{ all: true }, 1]] as const)
    expect((await app.commit({ then: [{ delete: keys }] })).results[0]?.count).toBe(count);
  expect(await kv.count({ prefix: "view" })).toBe(3);
  expect(() => app.queue("mails")).toThrow("Prefix");
  expect(() => app.scheduler("mails")).toThrow("Prefix");
  await expect(app.transaction(tx => tx.enqueue("mails", ""))).rejects.toThrow("Prefix");
  await expect(app.acquirePermits("mails", { limit: 1, windowMs: 1 })).rejects.toThrow("Prefix");
});

test("merge patches that have no common form are refused", async () => {
  await expect(kv.transaction(tx => {
    tx.update("patched", { mergePatch: { a: null } });
    tx.update("patched", { mergePatch: { a: { b: 1 } } });
  })).rejects.toThrow("Use get and put");
});

test("numbers that JavaScript would round keep their digits", async () => {
  const json = '{"id":9007199254740993,"sum":[-0.1234567890123456789,1e400],"text":"\\"9007199254740993","pi":3.14}';
  await kv.put("numbers", json);
  const value = await kv.getJson<object>("numbers");
  expect(value).toEqual({
    id: 9007199254740993n, sum: [new Decimal("-0.1234567890123456789"), new Decimal("1e400")],
    text: '"9007199254740993', pi: 3.14,
  });
  await kv.putJson("numbers", { ...value });
  expect((await kv.get("numbers"))?.text).toBe(json);
});

class Account {
  #balance = 100;

  get balance(): number {
    return this.#balance;
  }
}

test.for<[unknown, string]>([
  [new Set([1]), "Set"], [new Map([["a", 1]]), "Map"], [NaN, "NaN"], [-Infinity, "Infinity"], [new Date(NaN), "Date"],
  [new Uint8Array(1), "Uint8Array"], [new Error("failed"), "Error"], [/a/, "RegExp"], [Promise.resolve(1), "Promise"],
  [new Account(), "'balance'"],
])("%o is refused with its path, wherever it is written", async ([lost, cause]) => {
  const value = { lines: [{}, { extra: lost }] };
  const writes = [
    () => kv.putJson("lossy", value), () => kv.queue("lossy").enqueueJson(value),
    () => kv.transaction(tx => tx.putJson("lossy", value)), () => kv.update("lossy", { mergePatch: value }),
  ];

  for (const write of writes)
    await expect(async () => write()).rejects.toThrow(new RegExp(`\\.lines\\[1\\]\\.extra .*${cause}`));
  expect(await kv.get("lossy")).toBeUndefined();
});

test("a class with a computed getter, and a set that a codec converts, are stored", async () => {
  class Line {
    count = 2;

    get double(): number {
      return 2 * this.count;
    }
  }
  const codec =
    z.codec(z.array(z.number()), z.set(z.number()), { decode: all => new Set(all), encode: all => [...all] });

  await kv.putJson("set", new Set([1]), { codec });

  expect(await kv.getJson("set", { codec })).toEqual(new Set([1]));
  expect(stringifyJson([new Line(), new Date(0), null])).toBe('[{"count":2},"1970-01-01T00:00:00.000Z",null]');
});

test("numbers that JavaScript has written stay numbers", () => {
  const numbers = [0.1 + 0.2, 1e20, 1e21, 5e-324, Number.MAX_VALUE, Number.MIN_SAFE_INTEGER, 1 / 3e6, 2 ** 60];
  expect(parseJson(stringifyJson(numbers))).toEqual(numbers);
});

test("an undefined start is an open bound, and an undefined prefix is a slip", async () => {
  await kv.put("bounds", "");
  expect(await kv.count({ start: undefined })).toBeGreaterThan(0);
  await expect(kv.count({ start: undefined, prefix: undefined })).rejects.toThrow("prefix is undefined");
});

test("a time in a tuple key can have the ISO 8601 form of another language", () => {
  expect(tupleKey("n", { time: "2026-03-01T00:30:00.123456+01:00" })).toBe("n/t:2026-02-28T23:30:00.1234560Z#");
  for (const time of ["2026-03-01T12:00:00", "2026-02-30T12:00:00Z", "2026-03-01T12:00:00.12345678Z"])
    expect(() => tupleKey("n", { time })).toThrow(RangeError);
});

test.for([[undefined], [null], [{ prefix: undefined }], [{ start: null }], [Promise.resolve({})], [[]]])(
  "the selector %o does not select all keys", async ([range]) => {
    await expect(kv.count(range as never)).rejects.toThrow(TypeError);
    await expect(kv.scan(range as never).next()).rejects.toThrow(TypeError);
    await expect(kv.watch(range as never)).rejects.toThrow(TypeError);
    await expect(kv.transaction(tx => tx.scan(range as never))).rejects.toThrow(TypeError);
  });

test("a transaction copies the buffers and patches that it is given", async () => {
  await kv.transaction(async tx => {
    const [buffer, mergePatch] = [Buffer.from("buffer/1"), { id: 1 }];
    await tx.get(buffer);
    tx.put(buffer, buffer);
    buffer.write("buffer/2");
    tx.update(buffer, { numberedPut: { prefix: buffer, value: buffer } });
    buffer.write("buffer/3");
    tx.update(buffer, { mergePatch });
    mergePatch.id = 2;
  });
  const { entries } = await kv.page({ prefix: "buffer/" });
  expect(entries.map(entry => entry.text)).toEqual(["buffer/1", "1", "buffer/2", '{"id":1}']);
});

test("keepTtl keeps the TTL of an earlier write in the same transaction", async () => {
  await kv.transaction(tx => {
    tx.put("ttl/kept", "1", { ttlMs: 600_000 });
    tx.put("ttl/kept", "2", { keepTtl: true });
  });
  expect((await kv.get("ttl/kept"))?.ttlMs).toBeGreaterThan(0);
});

test("keepTtl falls back to its own TTL if an earlier write in the same transaction has none", async () => {
  await kv.transaction(tx => {
    tx.put("ttl/fallback", "1");
    tx.put("ttl/fallback", "2", { keepTtl: true, ttlMs: 600_000 });
  });
  expect((await kv.get("ttl/fallback"))?.ttlMs).toBeGreaterThan(0);
});

test("the writes of a key that share a request have separate results, also if the request is refused", async () => {
  const outcomes = (calls: Promise<unknown>[]) => Promise.all(calls.map(call => call.catch((error: unknown) => error)));
  const stop = new AbortController();
  const shared = outcomes([
    kv.put("line", "1"), kv.update("line", { increment: 5, max: 3 }), kv.put("line", "7", { signal: stop.signal }),
    kv.increment("line"), kv.get("line"),
  ]);
  stop.abort("stopped");
  expect(await shared).toMatchObject([expect.any(BigInt), { reason: "OUT_OF_BOUNDS" }, "stopped", 2n, { text: "2" }]);

  const refused = outcomes([kv.delete("line"), kv.put("line", "9", { ttlMs: 0 }), kv.increment("line")]);
  expect(await refused).toMatchObject([true, { code: "INVALID_ARGUMENT" }, 1n]);
});
