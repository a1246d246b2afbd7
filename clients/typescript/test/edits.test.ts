// The stored elements have a price, which the schemas of these tests do not declare.
import { Client, type Codec, type Edit } from "@kvstore/client";
import { randomUUID } from "node:crypto";
import { expect, inject, test } from "vitest";
import { z } from "zod";

const kv = new Client(inject("endpoint"));
const Lines = z.array(z.object({ id: z.string(), sku: z.string(), status: z.string() }).partial());

async function edited<T>(stored: unknown, codec: Codec<T>, edit: Edit<T>): Promise<unknown> {
  const key = `edits/${randomUUID()}`;
  await kv.putJson(key, stored);
  await kv.editJson(key, edit, { codec });
  return kv.getJson(key);
}

test("an element keeps its undeclared fields when it gets an id", async () => {
  expect(await edited([{ id: "", sku: "a", price: 2 }], Lines, ([line]) => [{ ...line, id: "L-1" }]))
    .toEqual([{ id: "L-1", sku: "a", price: 2 }]);
});

test("a copy with another text keeps the undeclared fields in its place", async () => {
  expect(await edited([{ sku: "a", status: "new", price: 2 }], Lines, ([line]) => [{ ...line, status: "paid" }]))
    .toEqual([{ sku: "a", status: "paid", price: 2 }]);
});

test("renumbered objects keep their undeclared fields", async () => {
  const result = await edited([{ id: "1", price: 2 }, { id: "2", price: 3 }], Lines, lines => {
    lines.shift();
    lines[0].id = "1";
  });

  expect(result).toEqual([{ id: "1", price: 3 }]);
});

test("equal objects take their undeclared fields along", async () => {
  const [first, second] = [{ sku: "a", price: 2 }, { sku: "a", price: 3 }];
  expect(await edited([first, second], Lines, lines => lines.reverse())).toEqual([second, first]);
});

test("a copy that moves and gets another id is refused unless its schema is loose", async () => {
  const stored = [{ id: "1", price: 2 }, { id: "2", price: 3 }];
  const move = <T>([first, second]: T[]): T[] => [second, { ...first, id: "3" }];

  await expect(edited(stored, Lines, move)).rejects.toThrow(/'price'.*z\.looseObject/);
  expect(await edited(stored, z.array(z.looseObject({ id: z.string() })), move))
    .toEqual([{ id: "2", price: 3 }, { id: "3", price: 2 }]);
});

test("a codec that reorders elements does not confuse their objects", async () => {
  const codec: Codec<z.infer<typeof Lines>> = { parse: Lines.parse, encode: lines => [...lines].reverse() };
  const [first, second] = [{ sku: "a", price: 2 }, { sku: "b", price: 3 }];
  expect(await edited([first, second], codec, lines => lines.slice(1))).toEqual([second]);
});

test("a codec that reorders elements tells their objects apart by a fraction", async () => {
  const Parcels = z.array(z.object({ weight: z.number() }));
  const codec: Codec<z.infer<typeof Parcels>> = { parse: Parcels.parse, encode: parcels => [...parcels].reverse() };
  const [first, second] = [{ weight: 2.5, price: 2 }, { weight: 1.5, price: 3 }];
  expect(await edited([first, second], codec, parcels => parcels.slice(1))).toEqual([second]);
});
