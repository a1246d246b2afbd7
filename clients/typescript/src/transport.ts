import { toBase64Url, toBytes, toWire, type Bytes } from "./bytes.js";
import { KvError, type Problem } from "./error.js";
import type { ClientOptions } from "./options.js";
import { anySignal, backoff, sleep, startTimer } from "./time.js";

/** Nodes remember a result for five minutes. A later retry could apply the write again. */
const writeTimeoutMaxMs = 240_000;
const sequenceMax = 1_000_000;

export interface Call {
  method: string;
  /** The path after `/v1/`. */
  path: string;
  query?: Record<string, string | number | bigint | boolean | undefined>;
  headers?: Record<string, string>;
  /** The body, either as raw bytes or as an object for `toWire`. */
  body?: Bytes | object;
  /** Whether the call needs an idempotency key to be safe to repeat. */
  isWrite?: boolean;
  /** How long the server may wait for a lock or a job, which extends the time limits. */
  waitMs?: number;
  attemptTimeoutMs?: number;
  signal?: AbortSignal;
}

/** Encodes the name of a keyspace, lock, election, queue or rate limiter as a path segment. */
export function segment(name: string): string {
  if (["", ".", ".."].includes(name)) throw new TypeError(`'${name}' is not a valid name, because URLs omit it.`);
  return encodeURIComponent(name);
}

/** Returns the query parameters that select keys, in the encoding that reaches every key. */
export function keyQuery(keys: Record<string, Bytes | undefined>): Record<string, string> {
  const query: Record<string, string> = { keyEncoding: "base64url" };
  for (const [name, key] of Object.entries(keys)) if (key !== undefined) query[name] = toBase64Url(key);
  return query;
}

/** Sends requests to the first node that works. It signs in, retries, and applies each write exactly once. */
export class Transport {
  readonly timeoutMs: number;
  /** The path of the client's keyspace. */
  readonly keyspace: string;
  readonly #endpoints: string[];
  readonly #options: ClientOptions;
  /** Idempotency keys that no request is using, with the last sequence number of each. */
  readonly #idleKeys: { key: string; sequence: number }[] = [];
  /** Counts the failovers. The current node is this number modulo the number of endpoints. */
  #node = 0;
  #token: Promise<string> | undefined;

  constructor(endpoints: string | readonly string[], options: ClientOptions) {
    this.#endpoints = (typeof endpoints === "string" ? endpoints.split(",") : endpoints).map(endpoint => {
      const url = endpoint.trim().replace(/\/$/, "");
      if (!/^https?:\/\//.test(url) || !URL.canParse(url))
        throw new TypeError(`'${endpoint}' is not a valid endpoint. Expected http://HOST:PORT or https://HOST:PORT.`);
      if (options.credentials && !url.startsWith("https:"))
        throw new TypeError(`A password cannot be sent to '${endpoint}' without TLS. Use https://.`);
      return url;
    });
    if (this.#endpoints.length === 0) throw new TypeError("The client needs at least one endpoint.");
    this.#options = options;
    this.timeoutMs = options.timeoutMs ?? 30_000;
    this.keyspace = `keyspaces/${segment(options.keyspace ?? "default")}`;
  }

  /** Returns the response's JSON, or undefined if it has no content. */
  json<T>(call: Call): Promise<T> {
    return this.send(call, async response => (response.status === 204 ? undefined : await response.json()) as T);
  }

  /** Sends a request. `read` is part of each attempt, so a response that breaks off is retried too. */
  async send<T>(call: Call, read: (response: Response) => Promise<T>): Promise<T> {
    if (!call.isWrite) return this.#retry(call, read);
    const lent = this.#idleKeys.pop() ?? { key: crypto.randomUUID(), sequence: 0 };
    const headers = { ...call.headers, "Idempotency-Key": lent.key, "Idempotency-Sequence": `${++lent.sequence}` };
    try {
      return await this.#retry({ ...call, headers }, read);
    } finally {
      if (lent.sequence < sequenceMax) this.#idleKeys.push(lent);
    }
  }

  async #retry<T>(call: Call, read: (response: Response) => Promise<T>): Promise<T> {
    const { body: content, waitMs = 0 } = call;
    const isRaw = typeof content === "string" || content instanceof Uint8Array;
    // The copy keeps all attempts equal, even if the caller reuses its buffer.
    const body = content === undefined ? undefined
      : new Uint8Array(toBytes(isRaw ? content : JSON.stringify(toWire(content))));
    const deadline = performance.now() + waitMs + Math.min(this.timeoutMs, call.isWrite ? writeTimeoutMaxMs : Infinity);
    let attemptMs = call.attemptTimeoutMs ?? this.#options.attemptTimeoutMs ?? 5000;
    let mayHaveApplied = false;
    let hasNewToken = false;
    for (let failures = 0; ; failures++) {
      let node = this.#node;
      const token = call.path === "tokens" ? undefined : this.#signIn();
      try {
        const bearer = token && await abortable(token, call.signal);
        node = this.#node;
        // A pause or a slow sign-in can outlast the time for which the nodes remember an earlier attempt.
        if (mayHaveApplied && performance.now() >= deadline) {
          const detail = "The request's time limit passed before it could be retried.";
          throw new KvError({ code: "DEADLINE_EXCEEDED", detail });
        }
        const limitMs = Math.min(waitMs + attemptMs, deadline - performance.now());
        return await this.#attempt(call, body, bearer, limitMs, read);
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        mayHaveApplied ||= error.outcomeUnknown;
        // These statuses report the write's result, which is the same for all attempts.
        if (![404, 409, 412].includes(error.status ?? 0)) error.outcomeUnknown = mayHaveApplied;
        if (error.status === 401 && token && !hasNewToken) {
          if (this.#token === token) this.#token = undefined;
          hasNewToken = true;
          continue;
        }
        if (!error.isTransient) throw error;
        // Concurrent requests that fail on one node cause a single failover.
        if (this.#node === node) this.#node++;
        if (error.code === "DEADLINE_EXCEEDED") attemptMs *= 2;
        const delayMs = (error.retryAfterMs ?? 0) + backoff(failures);
        if (performance.now() + delayMs >= deadline) throw error;
        await sleep(delayMs, call.signal);
      }
    }
  }

  async #attempt<T>(call: Call, body: Uint8Array<ArrayBuffer> | undefined, token: string | undefined, limitMs: number,
    read: (response: Response) => Promise<T>): Promise<T> {
    const endpoint = this.#endpoints[this.#node % this.#endpoints.length] as string;
    const query = new URLSearchParams();
    for (const [name, value] of Object.entries(call.query ?? {})) if (value !== undefined) query.set(name, `${value}`);
    const url = `${endpoint}/v1/${call.path}${query.size > 0 ? "?" : ""}${query.toString()}`;
    const headers = { ...call.headers, "Sec-KvStore-Client": "1", ...token && { Authorization: `Bearer ${token}` } };
    const mayWrite = call.method !== "GET" && call.path !== "tokens";
    const expiry = new AbortController();
    const timer = startTimer(() => expiry.abort(), limitMs);
    try {
      const signal = anySignal(expiry.signal, call.signal);
      const send = this.#options.fetch ?? fetch;
      const response = await send(url, { method: call.method, headers, body, signal, redirect: "manual" }) as Response;
      if (response.ok) return await read(response);
      const [text, { status }] = [await response.text(), response];
      if (response.headers.get("Content-Type") === "application/problem+json")
        throw new KvError(JSON.parse(text) as Problem);
      throw new KvError({
        code: status >= 500 || status === 429 ? "UNAVAILABLE" : "INTERNAL", status, outcomeUnknown: mayWrite,
        detail: `${endpoint} returned the status ${status} without an error of KvStore's HTTP API.`,
      });
    } catch (cause) {
      call.signal?.throwIfAborted();
      if (cause instanceof KvError) throw cause;
      const origin = (cause as { cause?: Error & { code?: string } }).cause;
      throw new KvError({
        code: expiry.signal.aborted ? "DEADLINE_EXCEEDED" : "UNAVAILABLE",
        detail: `${endpoint} did not answer${expiry.signal.aborted ? " in time." : `: ${String(origin ?? cause)}`}`,
        outcomeUnknown: mayWrite && origin?.code !== "ECONNREFUSED",
      }, { cause });
    } finally {
      clearTimeout(timer);
    }
  }

  /** Returns the bearer token. Concurrent requests share one sign-in, and a failed sign-in is not remembered. */
  #signIn(): Promise<string> | undefined {
    const body = this.#options.credentials;
    return body && (this.#token ??= this.json<{ token: string }>({ method: "POST", path: "tokens", body }).then(
      result => result.token,
      (error: unknown) => {
        this.#token = undefined;
        throw error;
      }));
  }
}

/** Waits for a promise that others share, so that aborting the signal only stops this wait. */
function abortable<T>(shared: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (!signal) return shared;
  return new Promise((resolve, reject) => {
    const own = anySignal(signal);
    const abort = (): void => reject(signal.reason as Error);
    if (own.aborted) abort();
    own.addEventListener("abort", abort);
    void shared.then(resolve, reject).finally(() => own.removeEventListener("abort", abort));
  });
}
