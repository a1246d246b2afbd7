import { copy, readBytes, type Bytes, type BytesMember } from "./bytes.js";
import { KvError } from "./error.js";
import { indexCall, IndexReader } from "./index-reader.js";
import type { CallOptions } from "./options.js";
import type { KeyPrefix } from "./prefix.js";
import { readPage } from "./reads.js";
import type { Transport } from "./transport.js";
import type { Call } from "./wire.js";

/** A field of an index. A record in which it is missing or null is left out, unless it is required. */
export interface IndexField {
  /** A JSON Pointer, such as `/address/city`. It is empty for a tenant. */
  pointer: string;
  /** The default is `text`. */
  type?: "text" | "integer" | "number" | "boolean" | "time" | "uuid" | "tenant";
  /** Converts stored and queried text to lower case. */
  lowercase?: boolean;
  /** Indexes each element of an array. */
  each?: boolean;
  /** Compares text by Unicode case folding and canonical equivalence. */
  fold?: boolean;
  /** Refuses a record in which the field is missing or null. */
  required?: boolean;
  /** For a tenant, the number of key segments that form it. The default is 1. */
  segments?: number;
  /** For a tenant, the text that follows its slash in the keys of the records. */
  subprefix?: string;
}

/**
 * Returns the first field of a per-tenant index, whose entries are stored with the tenant's records. With the prefix
 * `t/`, the tenant of `t/acme/users/1` is `acme`. A query gives it as its first value, and a unique index is unique
 * within each tenant. With the subprefix `users/`, the index ignores `t/acme/files/1`.
 */
export function tenantField(options: Pick<IndexField, "segments" | "subprefix"> = {}): IndexField {
  return { pointer: "", type: "tenant", segments: 1, ...options };
}

export interface IndexDefinition {
  fields: readonly IndexField[];
  /** Refuses a second record with the same values, with the reason `UNIQUE_VIOLATION`. */
  unique?: boolean;
}

/** A difference between an index and a record, or the reason why a build has failed. */
export interface IndexProblem {
  kind: "missingEntry" | "staleEntry" | "duplicate" | "invalidRecord";
  key: Uint8Array;
  /** For a duplicate, the key of the other record. */
  otherKey: Uint8Array | undefined;
  message: string;
  repaired: boolean;
}

export interface IndexStatus extends Required<IndexDefinition> {
  prefix: Uint8Array;
  name: string;
  /** Only a ready index serves queries. */
  state: "building" | "ready" | "failed" | "dropping";
  recordsIndexed: number;
  /** During a build, the approximate number of records. */
  recordsEstimate: number | undefined;
  failure: IndexProblem | undefined;
  /** Set for one tenant's view of a per-tenant index, which omits the tenant field, the progress and the failure. */
  tenant?: string;
}

export interface IndexVerification {
  recordsChecked: number;
  /** The number of records without an entry, because a field is missing, null or an empty array. */
  recordsLeftOut: number;
  entriesChecked: number;
  problemCount: number;
  /** The first 1,000 problems. */
  problems: IndexProblem[];
}

type ProblemJson = Pick<IndexProblem, "kind" | "message"> & BytesMember<"key" | "otherKey"> & { repaired?: boolean };

/** @internal */
export type StatusJson = Omit<IndexStatus, "prefix" | "failure"> & BytesMember<"prefix">
  & { failure?: ProblemJson; warning?: string };

interface VerificationJson extends Pick<IndexVerification, "recordsChecked" | "entriesChecked"> {
  recordsLeftOut?: number;
  problems: ProblemJson[];
  cursor?: string;
}

/** A longer wait repeats the request. */
const pollMs = 5000;
const problemsMax = 1000;
/** Limits the search for a first record, which applications repeat at every start. */
const partsSampled = 4;

/** An index of the JSON values under a key prefix. The cluster keeps it up to date with every write. */
export class Index extends IndexReader {
  readonly #transport: Transport;
  readonly #call: Pick<Call, "path" | "query">;
  readonly #prefix: Bytes;

  /** @internal */
  constructor(transport: Transport, prefix: Bytes, name: string, consistency?: string) {
    super(transport, prefix, name, undefined, consistency);
    this.#transport = transport;
    this.#prefix = copy(prefix);
    this.#call = indexCall(transport, prefix, name);
  }

  /**
   * Declares the index, and waits until it is built unless `wait` is false. Declaring the same index again does
   * nothing, except that it restarts a failed build. A build that fails throws a `KvError` with the reason
   * `UNIQUE_VIOLATION` or `NOT_INDEXABLE`. An index that leaves out all its records is logged as a warning.
   */
  async create({ fields, unique }: IndexDefinition, { wait = true, signal }: CallOptions & { wait?: boolean } = {}):
    Promise<IndexStatus> {
    const call = { path: "", waitMs: wait ? pollMs : 0, signal };
    let json = await this.#send<StatusJson>("create", { ...call, method: "PUT", body: { fields, unique } });
    if (json.warning) this.#transport.warn(`The index '${json.name}' was created, but ${json.warning}.`);

    while (wait && json.state === "building") json = await this.#send("describe", { ...call, method: "GET" });
    if (wait && json.state !== "ready") throw buildError(json);
    if (wait) await this.#warnIfEmpty(json, signal);
    return readStatus(this.#transport.prefix, json);
  }

  /** Returns the definition and the state. Throws `NOT_FOUND` if the index does not exist. */
  async status({ signal }: CallOptions = {}): Promise<IndexStatus> {
    return readStatus(this.#transport.prefix, await this.#send("describe", { method: "GET", path: "", signal }));
  }

  /** Compares the index with its records while writes continue, and optionally repairs the differences. */
  async verify({ repair, signal }: CallOptions & { repair?: boolean } = {}): Promise<IndexVerification> {
    const total: IndexVerification =
      { recordsChecked: 0, recordsLeftOut: 0, entriesChecked: 0, problemCount: 0, problems: [] };
    let cursor: string | undefined;
    do {
      const call = { method: "POST", path: "/verify", body: { repair, cursor }, signal };
      const part: VerificationJson = await this.#send("verify", call);
      total.recordsChecked += part.recordsChecked;
      total.recordsLeftOut += part.recordsLeftOut ?? 0;
      total.entriesChecked += part.entriesChecked;
      total.problemCount += part.problems.length;
      for (const problem of part.problems.slice(0, problemsMax - total.problems.length))
        total.problems.push(readProblem(this.#transport.prefix, problem));
      cursor = part.cursor;
    } while (cursor !== undefined);
    return total;
  }

  /** Removes the index, keeps its records, and returns whether it existed. */
  async drop({ signal }: CallOptions = {}): Promise<boolean> {
    const call = { method: "POST", path: "/drop", body: {}, waitMs: pollMs, signal };
    const step = () => this.#send<{ existed: boolean; done: boolean }>("drop", call);
    const first = await step();
    for (let progress = first; !progress.done;) progress = await step();
    return first.existed;
  }

  async #warnIfEmpty({ name, fields }: StatusJson, signal: AbortSignal | undefined): Promise<void> {
    try {
      // The records are read first, so that a concurrent first write causes no warning.
      const records = await readPage(this.#transport, { prefix: this.#prefix }, { limit: 1, keysOnly: true, signal });
      if (records.items.length === 0 || !(await this.query({}, { limit: 1, signal }).next()).done) return;
      if (fields[0]?.type !== "tenant" || await this.#leavesRecordsOut(signal))
        this.#transport.warn(`The index '${name}' leaves out all its records. Check the spelling of its fields.`);
    } catch (error) {
      if (!(error instanceof KvError) || signal?.aborted) throw error;
      this.#transport.warn(`The index '${name}' is ready, but reading it has failed with ${error.code}.`);
    }
  }

  /** Checks the first records, which only the cluster can tell from other keys under the prefix. */
  async #leavesRecordsOut(signal: AbortSignal | undefined): Promise<boolean> {
    let cursor: string | undefined;
    for (let parts = 0; parts < partsSampled; parts++) {
      const call = { method: "POST", path: "/verify", body: { cursor }, signal };
      const part: VerificationJson = await this.#send("verify", call);
      if (part.recordsChecked > 0 || part.cursor === undefined) return (part.recordsLeftOut ?? 0) > 0;
      cursor = part.cursor;
    }
    return false;
  }

  #send<T>(action: string, call: Call): Promise<T> {
    const { path, query } = this.#call;
    return this.#transport.json(
      { ...call, operation: `index.${action}`, path: path + call.path, query: { ...query, waitMs: call.waitMs } });
  }
}

/** @internal */
export function readStatus(prefix: KeyPrefix, json: StatusJson): IndexStatus {
  const { name, fields, unique, state, recordsIndexed, recordsEstimate, failure, tenant } = json;
  return {
    prefix: prefix.remove(readBytes(json, "prefix")), name, fields, unique, state, recordsIndexed, recordsEstimate,
    failure: failure && readProblem(prefix, failure), ...tenant !== undefined && { tenant },
  };
}

function readProblem(prefix: KeyPrefix, json: ProblemJson): IndexProblem {
  const { kind, message, repaired = false } = json;
  const otherKey = kind === "duplicate" ? prefix.remove(readBytes(json, "otherKey")) : undefined;
  return { kind, key: prefix.remove(readBytes(json, "key")), otherKey, message, repaired };
}

function buildError({ name, state, failure }: StatusJson): KvError {
  if (state !== "failed" && state !== "dropping") {
    const detail = `The index '${name}' has the state '${state}', which this SDK does not know. Upgrade it.`;
    return new KvError({ code: "FAILED_PRECONDITION", reason: "INDEX_NOT_READY", detail, index: name });
  }

  const [reason, detail] = failure
    ? [failure.kind === "duplicate" ? "UNIQUE_VIOLATION" : "NOT_INDEXABLE",
      `The build of the index '${name}' has failed: ${failure.message}`]
    : ["INDEX_NOT_READY", `The index '${name}' was dropped during its build.`];
  return new KvError({ code: "FAILED_PRECONDITION", reason, detail, index: name });
}
