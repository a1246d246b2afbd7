import { toBase64Url, toBytes, type Bytes, type BytesMember } from "./bytes.js";
import { Entry, type EntryJson } from "./entry.js";
import { KvError } from "./error.js";
import type { Range, ReadOptions, ScanOptions } from "./options.js";
import { keyQuery, type Call, type Transport } from "./transport.js";

export interface Page {
  items: EntryJson[];
  prefixes?: BytesMember<"prefix">[];
  cursor?: string;
  /** Identifies the keys that the page covers, for the condition `unchanged`. */
  readToken?: string;
}

export function keyPath(transport: Transport, key: Bytes): string {
  if (key.length === 0) throw new TypeError("A key must not be empty.");
  return `${transport.keyspace}/keys/${toBase64Url(key)}`;
}

export function readCall(path: string, range: Range, options: ReadOptions, query: Call["query"] = {}): Call {
  if (typeof range !== "object" || range instanceof Uint8Array)
    throw new TypeError("Expected a range of keys, such as { prefix: 'orders/' }.");
  const { consistency, maxStalenessMs, signal } = options;
  return { method: "GET", path, signal, query: { ...keyQuery({ ...range }), consistency, maxStalenessMs, ...query } };
}

export async function getEntry(transport: Transport, key: Bytes, options: ReadOptions): Promise<Entry | undefined> {
  try {
    return await transport.send(readCall(keyPath(transport, key), {}, options), async response => {
      const header = (name: string): string | undefined => response.headers.get(`KvStore-${name}`) ?? undefined;
      const ttlMs = header("Ttl-Ms");
      return new Entry({
        modRevision: revisionOf(response), createRevision: header("Create-Revision"), version: header("Version"),
        lease: header("Lease"), ttlMs: ttlMs === undefined ? undefined : Number(ttlMs),
      }, toBytes(key), new Uint8Array(await response.arrayBuffer()));
    });
  } catch (error) {
    if (error instanceof KvError && error.reason === "KEY_NOT_FOUND") return undefined;
    throw error;
  }
}

export function revisionOf(response: Response): string {
  return response.headers.get("ETag")?.replace(/\D/g, "") ?? "0";
}

export async function* readPages(transport: Transport, range: Range, options: ScanOptions, delimiter?: Bytes):
  AsyncGenerator<Page, void> {
  const { reverse, keysOnly, pageSize = 1000 } = options;
  let cursor: string | undefined;
  for (let left = options.limit ?? Infinity; left > 0;) {
    const query = { ...keyQuery({ delimiter }), reverse, keysOnly, cursor, limit: Math.min(left, pageSize) };
    const page: Page = await transport.json(readCall(`${transport.keyspace}/keys`, range, options, query));
    yield page;
    cursor = page.cursor;
    left = cursor === undefined ? 0 : left - page.items.length;
  }
}
