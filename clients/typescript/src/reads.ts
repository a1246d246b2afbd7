import { copy, toBase64Url, toBytes, type Bytes, type BytesMember } from "./bytes.js";
import type { Reply } from "./connector.js";
import { Entry, type EntryJson } from "./entry.js";
import type { PageOptions, Range, RangeReadOptions, ReadOptions, ScanOptions } from "./options.js";
import { classOf } from "./platform.js";
import type { Transport } from "./transport.js";
import { keyQuery, type Call, type Query } from "./wire.js";

export interface PageJson {
  items: EntryJson[];
  prefixes?: BytesMember<"prefix">[];
  cursor?: string;
  /** Identifies the keys that the page covers, for the condition `unchanged`. */
  readToken?: string;
}

export function keyPath(transport: Transport, key: Bytes): string {
  const encoded = toBase64Url(transport.prefix.add(key));
  if (encoded === "") throw new TypeError("A key must not be empty.");
  return `${transport.keyspace}/keys/${encoded}`;
}

/** Returns a copy of a range. It refuses the slips that would select all keys, such as an undefined prefix. */
export function checkRange(range: unknown): Range {
  if (classOf(range) !== "Object")
    throw new TypeError("Expected a range of keys, such as { prefix: 'orders/' }, or {} for all keys.");
  const bounds = Object.entries(range as Record<string, Bytes | undefined>);
  const defined = bounds.filter((bound): bound is [string, Bytes] => bound[1] !== undefined);
  // An undefined start or end is an open bound, as on the first page of a listing.
  const slip = bounds.find(([name, key]) => key === undefined && name !== "start" && name !== "end");
  if (slip) throw new TypeError(`The range's ${slip[0]} is undefined. To select all keys, pass {}.`);
  return Object.fromEntries(defined.map(([name, key]) => [name, copy(key)]));
}

/** Returns a read, whose keys are in the encoding that reaches every key. */
export function readCall(operation: string, path: string, options: ReadOptions, query?: Query): Call {
  const { consistency, maxStalenessMs, signal } = options;
  return {
    operation, method: "GET", path, signal, query: { keyEncoding: "base64url", consistency, maxStalenessMs, ...query },
  };
}

export async function getEntry(transport: Transport, key: Bytes, options: ReadOptions, query?: Query):
  Promise<Entry | undefined> {
  const ownKey = copy(key);
  return transport.send(readCall("get", keyPath(transport, ownKey), options, query), reply => {
    if (reply.status === 404) return undefined;
    const ttlMs = reply.header("kvstore-ttl-ms");
    return new Entry({
      modRevision: revisionOf(reply), createRevision: reply.header("kvstore-create-revision"),
      version: reply.header("kvstore-version"), lease: reply.header("kvstore-lease"),
      ttlMs: ttlMs === undefined ? undefined : Number(ttlMs),
    }, toBytes(ownKey), reply.body);
  });
}

/** A proxy that compresses a response can mark its tag as weak, or add a suffix. */
export function revisionOf(reply: Reply): string {
  return /\d+/.exec(reply.header("etag") ?? "")?.[0] as string;
}

/** The keys that come from one snapshot: those of all pages, of one range, or by default of one page. */
export type SnapshotExtent = "all" | "range" | undefined;

export function extentOf({ snapshot }: RangeReadOptions): SnapshotExtent {
  return snapshot === false ? "range" : undefined;
}

export function readPage(transport: Transport, range: Range, options: PageOptions, delimiter?: Bytes,
  snapshot = extentOf(options)): Promise<PageJson> {
  const { reverse, keysOnly, cursor, limit } = options;
  const keys = keyQuery({ ...transport.prefix.addToRange(range), delimiter });
  const query = { ...keys, reverse, keysOnly, cursor, limit, snapshot };
  return transport.json(readCall("scan", `${transport.keyspace}/keys`, options, query));
}

export function readPages(transport: Transport, range: Range, options: ScanOptions, delimiter?: Bytes):
  AsyncGenerator<PageJson, void> {
  return paginate(options,
    (limit, cursor, extent) => readPage(transport, range, { ...options, cursor, limit }, delimiter, extent));
}

/** Follows the cursors until the pages have `limit` items together. With `snapshot`, they hold one snapshot. */
export async function* paginate(options: Pick<ScanOptions, "limit" | "pageSize" | "snapshot">,
  read: (size: number, cursor?: string, extent?: SnapshotExtent) => Promise<PageJson>): AsyncGenerator<PageJson, void> {
  const { limit = Infinity, pageSize = 1000, snapshot = true } = options;
  if (!(limit >= 0)) throw new RangeError(`The limit is ${limit}. Expected 0 or more.`);

  if (snapshot && limit > 0 && limit <= pageSize) {
    // A limit that one page satisfies needs no snapshot of the remaining keys.
    const page = await read(limit);
    if (page.items.length === limit || page.cursor === undefined) {
      yield page;
      return;
    }
  }

  let cursor: string | undefined;
  for (let left = limit; left > 0;) {
    const page = await read(Math.min(left, pageSize), cursor, snapshot ? "all" : undefined);
    yield page;
    cursor = page.cursor;
    left = cursor === undefined ? 0 : left - page.items.length;
  }
}
