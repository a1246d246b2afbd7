import { isUint8Array, toBinary } from "./bytes.js";
import type { Reply } from "./connector.js";
import type { Endpoint, Endpoints } from "./endpoints.js";
import type { KvError } from "./error.js";
import type { Commit } from "./operations.js";
import { monotonicNow } from "./real-time.js";
import type { Call } from "./wire.js";

const hintsMax = 2048;
const probeIntervalMs = 10_000;
const hintFormat = /^([^;]+);((?:[0-9a-f]{2}){0,512});((?:[0-9a-f]{2}){0,512})$/;
const anyReplica: unknown[] = ["follower", "bounded", "stale"];

/** The bounds have one character per byte. An empty end is unbounded. */
interface Hint {
  start: string;
  end: string;
  address: string;
}

/** Whether an error concerns the request itself, so that another node would report it too. */
export function isVerdict({ status, isTransient, reason }: KvError): boolean {
  return status !== undefined && status !== 401 && !isTransient && reason !== "STANDBY";
}

/**
 * Chooses the node that can serve a call without forwarding it, from the header KvStore-Leader of earlier replies
 * (docs/internals/formats/leader-hints.md). A wrong choice costs only a hop, because every node forwards.
 */
export class Leaders {
  readonly #endpoints: Endpoints;
  readonly #keysPath: string;
  readonly #transactionsPath: string;
  /** The nodes that have answered a probe and not failed since. Only they receive calls. */
  readonly #working = new WeakSet<Endpoint>();
  readonly #probeAt = new WeakMap<Endpoint, number>();
  /** The intervals are disjoint and in order. */
  #hints: Hint[] = [];

  /** @param keyspace The path of the client's keyspace. */
  constructor(endpoints: Endpoints, keyspace: string) {
    this.#endpoints = endpoints;
    this.#keysPath = `${keyspace}/keys/`;
    this.#transactionsPath = `${keyspace}/transactions`;
  }

  /** Returns the call's leader if it is known and works. Also makes the request ask for a hint. */
  route({ path, query, body }: Call, headers: Record<string, string>): Endpoint | undefined {
    const nodes = this.#endpoints.discovered;
    if (nodes.size < 2 || anyReplica.includes(query?.consistency)) return undefined;
    const isOnKey = path.startsWith(this.#keysPath);
    if (!isOnKey && path !== this.#transactionsPath) return undefined;
    headers["KvStore-Accept-Leader"] = "1";
    if (this.#hints.length === 0) return undefined;
    const key = isOnKey ? fromBase64Url(path.slice(this.#keysPath.length)) : firstKey(body as Commit);
    const hint = key === undefined ? undefined : this.#find(key);
    const node = hint && nodes.get(hint.address);
    return node && this.#working.has(node) ? node : undefined;
  }

  /** Stores the reply's hint. Returns its node if the caller must probe it, and report a success to `markWorking`. */
  learn(reply: Reply): Endpoint | undefined {
    const [, address, start = "", end = ""] = hintFormat.exec(reply.header("kvstore-leader") ?? "") ?? [];
    if (!address) return undefined;
    this.#store({ start: fromHex(start), end: fromHex(end), address });
    const node = this.#endpoints.discovered.get(address);
    if (!node || this.#working.has(node) || monotonicNow() < (this.#probeAt.get(node) ?? 0)) return undefined;
    this.#probeAt.set(node, monotonicNow() + probeIntervalMs);
    return node;
  }

  markWorking(node: Endpoint): void {
    this.#working.add(node);
  }

  /** Sends no calls to a node until it has answered a later probe. Returns whether it was in use. */
  suspend(node: Endpoint): boolean {
    this.#probeAt.set(node, monotonicNow() + probeIntervalMs);
    return this.#working.delete(node);
  }

  #store(hint: Hint): void {
    const known = this.#find(hint.start);
    if (known?.start === hint.start && known.end === hint.end && known.address === hint.address) return;
    const kept = this.#hints.length < hintsMax ? this.#hints : [];
    this.#hints = [
      ...kept.filter(each => !endsAfter(each, hint.start)), hint, ...kept.filter(each => !endsAfter(hint, each.start)),
    ];
  }

  #find(key: string): Hint | undefined {
    let [low, high] = [0, this.#hints.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#hints[middle] as Hint).start <= key) low = middle + 1;
      else high = middle;
    }
    const hint = low > 0 ? this.#hints[low - 1] : undefined;
    return hint && endsAfter(hint, key) ? hint : undefined;
  }
}

function endsAfter({ end }: Hint, key: string): boolean {
  return end === "" || key < end;
}

/** Returns the key by which the nodes route a transaction. */
function firstKey(commit: Commit): string | undefined {
  const operations = [...commit.then ?? [], ...commit.else ?? []].flatMap(each => Object.values<unknown>(each));
  for (const members of [...commit.if ?? [], ...operations]) {
    const { key, prefix, start } = Object(members) as Record<string, unknown>;
    const first = key ?? prefix ?? start;
    if (typeof first === "string" || isUint8Array(first)) return toBinary(first);
  }
  return undefined;
}

function fromBase64Url(text: string): string {
  return atob(text.replaceAll("-", "+").replaceAll("_", "/"));
}

function fromHex(text: string): string {
  return text.replace(/../g, digits => String.fromCharCode(parseInt(digits, 16)));
}
