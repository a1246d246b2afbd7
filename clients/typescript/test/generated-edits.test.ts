// Edits objects in place. An edit must have the same result whether or not the schema declares the price.
import { Client } from "@kvstore/client";
import { expect, inject, test } from "vitest";
import { z } from "zod";
import { range, seeded } from "./seeded.js";

const kv = new Client(inject("endpoint"));
const Lines = z.array(z.object({ number: z.number(), count: z.number() }));
const Order = z.object({ open: Lines, done: Lines });

function editInPlace(order: z.infer<typeof Order>, seed: number): void {
  const random = seeded(seed);
  const lists = [order.open, order.done];
  for (let step = 0; step < 3; step++) {
    const lines = lists[random(2)];
    const at = random(lines.length);

    const edits = [
      () => lines[at].count = 1 + random(2),
      () => lines.forEach((line, number) => line.number = number),
      () => lines.splice(at, 1),
      () => lists[random(2)].push(...lines.splice(at, 1)),
      () => lines.reverse(),
    ];
    edits[random(edits.length)]();
  }
}

test.for(range(40))("objects keep their undeclared fields (seed %i)", async seed => {
  // Many lines differ only in their price.
  const lines = range(8).map(at => ({ number: at % 3, count: 1, price: at }));
  const [key, order] = [`generated-edits/${seed}`, { open: lines.slice(0, 4), done: lines.slice(4) }];
  await kv.putJson(key, order);

  await kv.editJson(key, stored => editInPlace(stored, seed), { codec: Order });

  editInPlace(order, seed);
  expect(await kv.getJson(key)).toEqual(order);
});
