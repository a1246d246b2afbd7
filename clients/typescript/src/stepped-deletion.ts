// Deletes a range of any size with many short transactions. SteppedDeletion.cs in the .NET SDK explains the design.
import { toBytes, type Bytes } from "./bytes.js";
import type { EntryJson } from "./entry.js";
import { KvError } from "./error.js";
import type { AllKeys, Keys, Operation } from "./operations.js";
import type { Range } from "./options.js";
import { classOf } from "./platform.js";
import { checkRange, readPage } from "./reads.js";
import type { Transport } from "./transport.js";

const stepKeysMax = 1000;

/** Returns a copy of a range. It refuses a bound that is named but empty, and a range without any bound. */
export function checkDeletableRange(range: Range | AllKeys): Range {
  const members = Object.entries(classOf(range) === "Object" ? range : {}) as [string, unknown][];
  // No key is smaller than a zero byte.
  if (members.length === 1 && (range as Partial<AllKeys>).all === true) return { start: "\0" };

  const [slip] = members.find(([, key]) => key === undefined || key === null || toBytes(key as Bytes).length === 0)
    ?? (members.length === 0 ? ["range"] : []);
  if (slip === undefined) return checkRange(range);
  throw new TypeError(`The ${slip} of a deletion is empty or undefined, as if a variable were not set. For an open `
    + "bound, omit it. To delete all keys, pass { all: true } (see the upgrade steps of 0.10.0).");
}

/** Returns the operation, with the range of a deletion as `checkDeletableRange` returns it. */
export function checkDeletion(operation: Operation): Operation {
  if (!("delete" in operation) || (operation.delete as { key?: Bytes }).key !== undefined) return operation;
  return { delete: checkDeletableRange(operation.delete as Range | AllKeys) as Keys };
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
