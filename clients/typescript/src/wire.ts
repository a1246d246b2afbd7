import { checkText, copy, isUint8Array, toBase64Url, toBinary, type Bytes } from "./bytes.js";
import type { Endpoint } from "./endpoints.js";
import { stringifyJson } from "./json.js";

export type Query = Record<string, string | number | bigint | boolean | undefined>;

/** The members of requests that hold an application's JSON, which is sent unchanged. */
const documents = new Set(["mergePatch", "jsonPatch", "eq", "gt", "ge", "lt", "le"]);

/** One request of the HTTP API, with all its attempts. */
export interface Call {
  /** The name of the call's span. Background requests have none. */
  operation?: string;
  method: string;
  /** The path after `/v1/`. */
  path: string;
  query?: Query;
  headers?: Record<string, string>;
  /** The body, either as raw bytes or as an object that becomes JSON. */
  body?: Bytes | object;
  /** Whether the call needs an idempotency key to be safe to repeat. */
  isWrite?: boolean;
  /** For a call that concerns one key although its path names none, the path of that key. */
  orderedAs?: string;
  /** Whether the call changes nothing, although its method is not GET. */
  isRead?: boolean;
  /** Whether the response is a stream of events. */
  isStream?: boolean;
  /** Whether the signal only prevents further attempts, because a response must not be lost. */
  finishesAttempt?: boolean;
  /** How long the server may wait for a lock or a job, which extends the time limits. */
  waitMs?: number;
  attemptTimeoutMs?: number;
  /** The longest delay before a retry that a node or a proxy can demand. */
  delayMaxMs?: number;
  /** The only node to ask. The call then has a single attempt. */
  endpoint?: Endpoint;
  /** For a call that is valid in only one cluster, the value of `Transport.takeovers` in that cluster. */
  takeovers?: number;
  signal?: AbortSignal;
}

/** Encodes the name of a keyspace, index, lock, election, queue or rate limiter as a path segment. */
export function segment(name: string): string {
  if (typeof name !== "string") throw new TypeError(`A name must be a string, but this one is ${typeof name}.`);
  if (["", ".", ".."].includes(name)) throw new TypeError(`'${name}' is not a valid name, because URLs omit it.`);
  return encodeURIComponent(checkText(name));
}

/** Returns the query parameters that select keys, for `keyEncoding=base64url`. */
export function keyQuery(keys: Record<string, Bytes | undefined>): Query {
  const query: Query = {};
  for (const [name, key] of Object.entries(keys)) if (key !== undefined) query[name] = toBase64Url(key);
  return query;
}

export function targetOf({ path, query }: Call): string {
  let parameters = "";
  for (const name in query) {
    const value = query[name];
    if (value !== undefined) parameters += `${parameters ? "&" : "?"}${name}=${encodeURIComponent(`${value}`)}`;
  }
  return `/v1/${path}${parameters}`;
}

export function bodyOf({ body }: Pick<Call, "body">): string | Uint8Array<ArrayBuffer> | undefined {
  if (body === undefined) return undefined;
  return typeof body === "string" || isUint8Array(body) ? copy(body) : stringifyJson(toWire(body));
}

/** Converts a request to the JSON of the HTTP API, in which bytes and big integers are strings. */
function toWire(request: unknown): unknown {
  if (typeof request === "bigint") return request.toString();
  if (typeof request === "string") return checkText(request);
  // JSON would turn NaN into null, which the server reads as an absent limit or bound.
  if (typeof request === "number" && !Number.isSafeInteger(request))
    throw new RangeError(`${request} is not a safe integer. Use a bigint for large numbers.`);
  if (typeof request !== "object" || request === null) return request;
  if (Array.isArray(request)) return request.map(toWire);
  return Object.fromEntries(Object.entries(request).map(([name, member]: [string, unknown]) => {
    if (isUint8Array(member)) return [`${name}Base64`, btoa(toBinary(member))];
    if (name === "append") return ["numberedPut", toWire(member)];
    return [name, documents.has(name) ? member : toWire(member)];
  }));
}
