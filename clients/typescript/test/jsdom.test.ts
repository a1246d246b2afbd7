// @vitest-environment jsdom
import { runInNewContext } from "node:vm";
import { Client, tupleKey } from "@kvstore/client";
import { expect, inject, test } from "vitest";

const kv = new Client(inject("endpoint"));

test("a put stores its text", async () => {
  await kv.put("jsdom/text", "hello", { signal: new AbortController().signal });
  const entry = await kv.get("jsdom/text");
  expect(entry?.text).toBe("hello");
  expect(entry?.key).toBeInstanceOf(Uint8Array);
});

test("bytes and dates of another realm keep their meaning", async () => {
  const [bytes, date] = runInNewContext("[Uint8Array.of(0, 255), new Date(0)]") as [Uint8Array, Date];
  const key = tupleKey("jsdom", bytes, date);
  expect(key).toBe("jsdom/x:00FF#t:1970-01-01T00:00:00.0000000Z#");
  await kv.transaction(tx => tx.put(key, bytes));
  expect((await kv.get(key))?.value).toStrictEqual(Uint8Array.of(0, 255));
});
