import { isUint8Array, toBase64Url, type Bytes } from "./bytes.js";
import type { Page } from "./client.js";
import type { Entry } from "./entry.js";
import type { Decimal } from "./json.js";
import type { CallOptions } from "./options.js";
import { classOf } from "./platform.js";
import { paginate, type PageJson, type SnapshotExtent } from "./reads.js";
import type { Transport } from "./transport.js";
import { segment, type Call } from "./wire.js";

/** A value of an indexed field. It must have the field's type. A UUID is a string, and a time can be one too. */
export type IndexValue = string | number | bigint | boolean | Date | Decimal;

/** Selects records by the leading fields of an index, and by bounds or a prefix of the next field. */
export interface IndexFilter {
  /** The value of the first field, or the values of several leading fields. */
  eq?: IndexValue | readonly IndexValue[];
  gt?: IndexValue;
  ge?: IndexValue;
  lt?: IndexValue;
  le?: IndexValue;
  startsWith?: string;
}

export interface QueryOptions extends CallOptions {
  /** The greatest number of records. By default, the query returns all. */
  limit?: number;
  reverse?: boolean;
  /**
   * Whether all records come from one snapshot, which is the default. A loop that outlasts the history then throws
   * `COMPACTED`. With false, each page reads the current state.
   */
  snapshot?: boolean;
}

export interface QueryPageOptions extends Omit<QueryOptions, "snapshot"> {
  /** The greatest number of records. The default is 100, and a page has at most 1,000. */
  limit?: number;
  /** The cursor of the previous page, which had the same filter and direction. */
  cursor?: string;
}

/**
 * The transaction that a query belongs to.
 * @internal
 */
export interface QueryScope {
  signal: AbortSignal | undefined;
  /** Returns the buffered writes under the index's prefix. */
  writes(): object[];
  /** Makes the commit conditional on the query's result. */
  require(readToken: string | undefined): void;
}

/** Queries an index. */
export class IndexReader {
  readonly #transport: Transport;
  readonly #call: Pick<Call, "path" | "query">;
  readonly #scope: QueryScope | undefined;

  /** @internal */
  constructor(transport: Transport, prefix: Bytes, name: string, scope?: QueryScope, consistency?: string) {
    const { path, query } = indexCall(transport, prefix, name);
    this.#transport = transport;
    this.#call = { path, query: { ...query, consistency } };
    this.#scope = scope;
  }

  /** Returns the first record with this value or these values, which is the only one in a unique index. */
  async find(eq: IndexValue | readonly IndexValue[], { signal }: CallOptions = {}): Promise<Entry | undefined> {
    if (Array.isArray(eq) && eq.length === 0) throw new TypeError("find needs the value of at least one field.");
    for await (const entry of this.query({ eq }, { limit: 1, signal })) return entry;
    return undefined;
  }

  /** Yields the records from one snapshot, in the order of the index. */
  async *query(filter: IndexFilter, options: QueryOptions = {}): AsyncGenerator<Entry, void> {
    const read = (limit: number, cursor?: string, extent?: SnapshotExtent) =>
      this.#page(filter, { ...options, limit, cursor }, extent);
    // In a transaction, the commit validates each page.
    const snapshot = this.#scope ? false : options.snapshot;
    for await (const page of paginate({ limit: options.limit, snapshot }, read))
      for (const item of page.items) yield this.#transport.prefix.entry(item);
  }

  /** Returns one page of records from one snapshot. */
  async page(filter: IndexFilter, options: QueryPageOptions = {}): Promise<Page> {
    const { items, cursor } = await this.#page(filter, options);
    return { entries: items.map(item => this.#transport.prefix.entry(item)), cursor };
  }

  /** Counts the records that `query` would yield, in one snapshot. */
  async count(filter: IndexFilter, { signal }: CallOptions = {}): Promise<number> {
    return (await this.#read<{ count: number }>("count", checkFilter(filter), signal)).count;
  }

  #page(filter: IndexFilter, { limit, reverse, cursor, signal }: QueryPageOptions, snapshot?: SnapshotExtent):
    Promise<PageJson> {
    return this.#read("query", { ...checkFilter(filter), limit, reverse, cursor, snapshot }, signal);
  }

  async #read<T>(action: string, members: object, signal = this.#scope?.signal): Promise<T> {
    const body = { ...members, transaction: this.#scope && { writes: this.#scope.writes() } };
    const { path, query } = this.#call;
    const result = await this.#transport.json<T & { readToken?: string }>(
      { operation: `index.${action}`, method: "POST", path: `${path}/${action}`, query, body, signal, isRead: true });
    this.#scope?.require(result.readToken);
    return result;
  }
}

/** @internal */
export function indexCall(transport: Transport, prefix: Bytes, name: string): Pick<Call, "path" | "query"> {
  const query = { keyEncoding: "base64url", prefix: toBase64Url(transport.prefix.addToPrefix(prefix)) };
  return { path: `${transport.keyspace}/indexes/${segment(name)}`, query };
}

/** Refuses the slips that JSON would omit or turn into null, because the query would then select more records. */
function checkFilter(filter: IndexFilter): IndexFilter {
  if (classOf(filter) !== "Object")
    throw new TypeError("Expected a filter, such as { eq: 'a' }, or {} for all records.");
  const eq: unknown[] = "eq" in filter ? [filter.eq].flat() : [];
  const bounds = [filter.gt, filter.ge, filter.lt, filter.le, filter.startsWith].filter(bound => bound !== undefined);
  for (const value of [...eq, ...bounds]) {
    const isNumeric = typeof value === "number" || classOf(value) === "Date";
    if (value === undefined || value === null || isUint8Array(value) || isNumeric && !Number.isFinite(Number(value)))
      throw new TypeError("A value of a query is undefined, null, binary, or not a finite number or a valid date.");
  }
  return { ...filter, eq: eq as IndexValue[] };
}
