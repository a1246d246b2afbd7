// Deletes a range of any size with many short transactions. SteppedDeletion.cs in the .NET SDK explains the design.
import { toBytes } from "./bytes.js";
import type { EntryJson } from "./entry.js";
import { KvError } from "./error.js";
import type { Keys } from "./operations.js";
import type { Range } from "./options.js";
import { checkRange, readPage } from "./reads.js";
import type { Transport } from "./transport.js";

const stepKeysMax = 1000;

/** Returns a copy of a range. It refuses a bound that is named but empty, which would select more keys. */
export function checkDeletableRange(range: Range): Range {
  const checked = checkRange(range);
  for (const name of Object.keys(range) as (keyof Range)[])
    if (toBytes(checked[name] ?? "").length === 0)
      throw new TypeError(`The ${name} of a deletion must not be empty. Omit it, or pass {} to delete all keys.`);
  return checked;
}

/**
 * Returns the number of deleted keys.
 * @param deleteStep Deletes the keys of one step atomically, and returns their number.
 */
export async function deleteInSteps(transport: Transport, range: Range, signal: AbortSignal | undefined,
  deleteStep: (keys: Keys) => Promise<number>): Promise<number> {
  const keyOf = (item: EntryJson | undefined): Uint8Array => transport.prefix.entry(item as EntryJson).key;
  let deleted = 0;

  for (let rest = range, limit = stepKeysMax, reverse = false; ;) {
    const listing = { limit, reverse, keysOnly: true, snapshot: false, signal };
    const { items, cursor } = await readPage(transport, rest, listing);
    if (items.length === 0) return deleted;
    if (reverse) items.reverse();
    const step = { start: keyOf(items[0]), end: new Uint8Array([...keyOf(items.at(-1)), 0]) };

    try {
      deleted += await deleteStep(step);
    } catch (error) {
      const lacksMemory = error instanceof KvError && error.reason === "MEMORY_FULL" && !error.outcomeUnknown;
      if (!lacksMemory || items.length === 1) throw error;
      limit = Math.max(Math.floor(items.length / 4), 1);
      continue;
    }

    if (cursor === undefined) return deleted;
    rest = reverse ? { ...rest, end: step.start } : { ...rest, start: step.end };
    reverse = !reverse;
    limit = Math.min(limit + Math.floor(limit / 16) + 1, stepKeysMax);
  }
}
