// modules.test.ts runs this file with Jest, once in each of its environments.
/* global test, expect, require, process, Buffer */
/* eslint-disable @typescript-eslint/no-require-imports */
const { Client, tupleKey } = require("@kvstore/client");
const { startNode } = require("@kvstore/client/testing");

test("stores text and bytes, and watches them", async () => {
  const kv = new Client(process.env.ENDPOINT);
  const key = tupleKey("jest", new Date(), Buffer.from("a"));
  const watch = await kv.watch({ key });
  await kv.put(key, "hello");
  await kv.commit({ then: [{ put: { key, value: Buffer.from("é") } }] });
  const texts = [];
  for await (const change of watch) if (texts.push(change.entry.text) === 2) break;
  expect(texts).toEqual(["hello", "é"]);
  expect((await kv.get(key)).value).toStrictEqual(Uint8Array.of(0xc3, 0xa9));
  expect(startNode).toBeInstanceOf(Function);
  await kv.close();
});
