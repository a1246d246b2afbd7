import { isUint8Array, toBytes, toText } from "./bytes.js";
import type { Reply } from "./connector.js";
import { KvError, type Problem } from "./error.js";
import { abortError } from "./failures.js";
import { parseJson, stringifyJson } from "./json.js";
import { afterThisTurn, monotonicNow } from "./real-time.js";
import { onAbort } from "./signals.js";
import { startNetworkTimer } from "./time.js";
import { bodyOf, type Call } from "./wire.js";

/** The most writes that a node takes in one request. A write counts once for each KiB that it has begun. */
const weightMax = 250;
/** A patch can return 1 MiB, and a node refuses the results of a request beyond 16 MiB. */
const patchWeight = 31;
const valueLengthMax = 16_384;
const anyReplica: unknown[] = ["follower", "bounded", "stale"];

/** A write as an element of the member `writes`. */
interface SharedWrite {
  json: string;
  weight: number;
}

interface Waiter {
  call: Call;
  startedAt: number;
  /** Undefined if the call needs a request of its own. */
  write: SharedWrite | undefined;
  state: "waiting" | "sent" | "settled";
  /** Without a reply, the call's turn has come, and it sends its own request. */
  resolve(reply?: Reply): void;
  reject(error: unknown): void;
}

/** The unfinished calls on one key. Either reads are running, or one request with writes. */
interface Line {
  running: number;
  isReading: boolean;
  waiting: Waiter[];
}

/**
 * Makes the calls on one key take effect in the order in which they were started. A call waits until the earlier ones
 * have finished with all their retries, except that consecutive reads run together. Consecutive writes that have waited
 * share one request, which the node applies in order, so a hot key needs only one consensus round for many writes.
 */
export class KeyOrder {
  readonly #keysPath: string;
  readonly #send: (call: Call, startedAt: number) => Promise<Reply>;
  readonly #lines = new Map<string, Line>();

  /**
   * @param keyspace The path of the client's keyspace.
   * @param send Sends a shared request, with its retries.
   */
  constructor(keyspace: string, send: (call: Call, startedAt: number) => Promise<Reply>) {
    this.#keysPath = `${keyspace}/keys/`;
    this.#send = send;
  }

  /** Returns the path of the call's key, or undefined if the call is not ordered. */
  keyOf({ path, query, body, orderedAs }: Call): string | undefined {
    if (!path.startsWith(this.#keysPath)) return orderedAs;
    const writesOtherKeys = typeof body === "object" && ("numberedPut" in body || "append" in body);
    return writesOtherKeys || anyReplica.includes(query?.consistency) || query?.revision ? undefined : path;
  }

  /** Returns whether the call may start at once. If so, the caller must call `leave` when it has finished. */
  tryEnter(key: string, call: Call): boolean {
    const line = this.#lines.get(key);
    if (!line) this.#lines.set(key, { running: 1, isReading: !call.isWrite, waiting: [] });
    else if (line.isReading && !call.isWrite && line.waiting.length === 0) line.running++;
    else return false;
    return true;
  }

  /**
   * Waits after `tryEnter` has failed. Returns the reply if the call has shared a request. Otherwise, the caller must
   * send the call, and then call `leave`.
   */
  wait(key: string, call: Call, milliseconds: number): Promise<Reply | undefined> {
    return new Promise((resolve, reject) => {
      const stops: (() => void)[] = [];
      const settling = <T>(settle: (outcome: T) => void) => (outcome: T): void => {
        waiter.state = "settled";
        for (const stop of stops) stop();
        settle(outcome);
      };
      call.signal?.throwIfAborted();
      const waiter: Waiter = {
        call, startedAt: monotonicNow(), write: sharedWriteOf(call), state: "waiting",
        resolve: settling<Reply | undefined>(resolve), reject: settling<unknown>(reject),
      };
      this.#lines.get(key)?.waiting.push(waiter);

      const timeOut = (): void => {
        if (waiter.state === "waiting") waiter.reject(queuedError());
      };
      stops.push(startNetworkTimer(timeOut, milliseconds),
        onAbort(call.signal, reason => waiter.reject(abortError(reason, waiter.state === "sent"))));
    });
  }

  leave(key: string): void {
    const line = this.#lines.get(key) as Line;
    if (--line.running > 0) return;
    if (line.waiting.length === 0) this.#lines.delete(key);
    else this.#advanceSoon(key, line);
  }

  /** The callers that have just been answered can still join the next request. */
  #advanceSoon(key: string, line: Line): void {
    line.isReading = false;
    afterThisTurn(() => this.#advance(key, line));
  }

  #advance(key: string, line: Line): void {
    const next = takeNext(line.waiting);
    const [first] = next;
    if (!first) {
      this.#lines.delete(key);
    } else if (first.write && next.length > 1) {
      void this.#share(key, line, next, first.startedAt);
    } else {
      line.running = next.length;
      line.isReading = !first.call.isWrite;
      for (const waiter of next) waiter.resolve();
    }
  }

  async #share(key: string, line: Line, waiters: Waiter[], startedAt: number): Promise<void> {
    for (const waiter of waiters) waiter.state = "sent";
    const body = `{"writes":[${waiters.map(waiter => waiter.write?.json).join(",")}]}`;
    const query = { keyEncoding: "base64url" };
    const call = { operation: "writes", method: "PATCH", path: key, query, body, isWrite: true };
    try {
      const reply = await this.#send(call, startedAt);
      const { results } = parseJson(toText(reply.body)) as { results: ResultJson[] };
      waiters.forEach((waiter, index) => answer(waiter, reply, results[index] as ResultJson));
    } catch (error) {
      const unsettled = waiters.filter(waiter => waiter.state === "sent");
      if (error instanceof KvError && !error.outcomeUnknown) {
        // One of the writes may be the cause, so each gets a request of its own.
        for (const waiter of unsettled) Object.assign(waiter, { state: "waiting", write: undefined });
        line.waiting.unshift(...unsettled);
      } else {
        for (const waiter of unsettled) waiter.reject(error);
      }
    }
    this.#advanceSoon(key, line);
  }
}

interface ResultJson {
  revision?: string;
  error?: Problem;
}

/** Gives a write the reply that a request of its own would have had. */
function answer(waiter: Waiter, { endpoint, status }: Reply, result: ResultJson): void {
  if (result.error) waiter.reject(new KvError(result.error));
  else waiter.resolve({ endpoint, status, header: () => result.revision, body: toBytes(stringifyJson(result)) });
}

/** Removes the calls that run next: consecutive reads, consecutive writes that can share a request, or one call. */
function takeNext(waiting: Waiter[]): Waiter[] {
  const next: Waiter[] = [];
  let [taken, weight] = [0, 0];
  for (const waiter of waiting) {
    if (waiter.state === "waiting") {
      const [first] = next;
      weight += waiter.write?.weight ?? Infinity;
      if (first && (first.call.isWrite ? weight > weightMax : waiter.call.isWrite)) break;
      next.push(waiter);
    }
    taken++;
  }
  waiting.splice(0, taken);
  return next;
}

function sharedWriteOf({ method, query = {}, headers, body, isWrite, orderedAs }: Call): SharedWrite | undefined {
  const isLarge = (typeof body === "string" || isUint8Array(body)) && body.length > valueLengthMax;
  if (!isWrite || orderedAs || headers || query.fenceLock !== undefined || isLarge) return undefined;

  const { ttlMs, keepTtl, lease } = query;
  const write = method === "PUT" ? { put: { value: body, ttlMs, keepTtl, lease } }
    : method === "PATCH" ? { update: { ...body as object, ttlMs, lease } } : { delete: {} };
  const json = bodyOf({ body: write }) as string;
  const isPatch = typeof body === "object" && ("mergePatch" in body || "jsonPatch" in body);
  return { json, weight: Math.ceil(json.length / 1024) + (isPatch ? patchWeight : 0) };
}

function queuedError(): KvError {
  const detail = "The call was not sent, because earlier calls of this client on the same key did not finish in time.";
  return new KvError({ code: "DEADLINE_EXCEEDED", detail });
}
