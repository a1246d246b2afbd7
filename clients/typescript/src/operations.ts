import type { Bytes } from "./bytes.js";
import type { Entry, EntryJson } from "./entry.js";
import type { Expiry } from "./options.js";
import type { KeyPrefix } from "./prefix.js";

/** A signed 64-bit integer. */
export type Integer = number | bigint;

/** One key, all keys with a prefix, or the keys from `start` (inclusive) to `end` (exclusive). */
export type Keys = { key: Bytes } | { prefix: Bytes } | { start: Bytes; end?: Bytes } | { end: Bytes };

/** Selects all keys of the client for a deletion, which refuses an empty prefix. */
export interface AllKeys {
  all: true;
}

/** Compares a property of keys. For a missing key, the integer, the revisions and the version are 0. */
export type Condition = Keys & { op?: "eq" | "ne" | "lt" | "le" | "gt" | "ge" } & (
  | { value: Bytes } | { integer: Integer } | { exists: boolean } | { lease: string }
  | { modRevision: Integer } | { createRevision: Integer } | { version: Integer });

/**
 * A change that the server computes from the stored value, so that it never conflicts. `numberedPut` increments the
 * key, and stores the value under the prefix and the new number. `append` is its earlier name.
 */
export type Update = { initialTtlMs?: number } & (
  | { increment: Integer; min?: Integer; max?: Integer }
  | { keepMin: Integer }
  | { keepMax: Integer }
  | { numberedPut: { prefix: Bytes; value: Bytes } }
  | { append: { prefix: Bytes; value: Bytes } }
  | { jsonPatch: readonly object[] }
  | { mergePatch: object });

/**
 * A step of a commit. `setTtl` needs an existing key, and removes its TTL if `ttlMs` is absent. `enqueue` fails the
 * commit if its `id` is in use, unless it has `ifAbsent`.
 */
export type Operation =
  | { get: Keys & { limit?: number; reverse?: boolean; keysOnly?: boolean; countOnly?: boolean } }
  | { put: { key: Bytes; value: Bytes; keepTtl?: boolean } & Expiry }
  | { delete: Keys | AllKeys }
  | { update: { key: Bytes } & Update & Expiry }
  | { setTtl: { key: Bytes; ttlMs?: number } }
  | { enqueue: { queue: string; payload: Bytes; notBeforeMs?: number; id?: string; ifAbsent?: boolean } };

/** Runs `then` if all conditions in `if` hold, and otherwise `else`. */
export interface Commit {
  if?: readonly Condition[];
  then?: readonly Operation[];
  else?: readonly Operation[];
}

export interface CommitResult {
  /** Whether all conditions held. */
  succeeded: boolean;
  /** One result for each operation that ran. */
  results: OperationResult[];
  /** Explains a surprising result, such as a condition on an integer that found other text. */
  warning?: string;
}

export interface OperationResult {
  /** The entries of a get, or the key and the value that an update returned. */
  entries: Entry[];
  /** The number of keys that a get matched, a delete removed or an update changed. */
  count: number;
  /** The id of the job that an enqueue added. It is absent if `ifAbsent` has found the `id` in use. */
  id?: string;
}

/** @internal */
export type ResultJson = EntryJson &
  { items?: EntryJson[]; count?: number; deleted?: number; changed?: boolean; id?: string };

/** @internal */
export type CommitJson = Omit<CommitResult, "results"> & { results: ResultJson[] };

/** @internal */
export function readResult(prefix: KeyPrefix, json: ResultJson): OperationResult {
  if (json.id !== undefined) return { entries: [], count: 1, id: json.id };
  return json.changed === undefined
    ? { entries: json.items?.map(item => prefix.entry(item)) ?? [], count: json.count ?? json.deleted ?? 0 }
    : { entries: [prefix.entry(json)], count: Number(json.changed) };
}
