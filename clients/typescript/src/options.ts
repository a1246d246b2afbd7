import type { Bytes } from "./bytes.js";

export interface ClientOptions {
  /** The default is `default`. */
  keyspace?: string;
  /** The client signs in with these credentials, and again when its token expires. They require TLS. */
  credentials?: { name: string; password: string };
  /** The time limit of a request with all its retries. The default is 30,000. */
  timeoutMs?: number;
  /** The time after which a request moves to the next node. It doubles with each use. The default is 5,000. */
  attemptTimeoutMs?: number;
  /**
   * Replaces the platform's `fetch`, for example to present a client certificate. It must return a whole `Response`.
   * The type is looser, because the declarations of `Response` differ between implementations.
   */
  fetch?: (url: string, init: FetchInit) => Promise<Pick<Response, "ok" | "status" | "arrayBuffer">>;
}

/** The options that the client passes to `fetch`. */
export interface FetchInit {
  method: string;
  headers: Record<string, string>;
  body: Uint8Array<ArrayBuffer> | undefined;
  signal: AbortSignal;
  redirect: "manual";
}

export interface CallOptions {
  /** Aborts the call, which then throws the signal's reason. An aborted write may still take effect. */
  signal?: AbortSignal;
}

export interface ReadOptions extends CallOptions {
  /** The default is `linearizable`. */
  consistency?: "linearizable" | "quorum" | "follower" | "bounded" | "stale";
  /** The greatest age of a `bounded` read. */
  maxStalenessMs?: number;
}

/** The keys that start with `prefix` and lie between `start` (inclusive) and `end` (exclusive). */
export interface Range {
  prefix?: Bytes;
  start?: Bytes;
  end?: Bytes;
}

export interface ScanOptions extends ReadOptions {
  /** The greatest number of entries. By default, the scan returns all. */
  limit?: number;
  reverse?: boolean;
  /** Leaves the values empty. */
  keysOnly?: boolean;
  /** The number of entries per request. The default is 1,000. */
  pageSize?: number;
}

/** Identifies a holder of a lock. A write with a fence fails with `FENCED` once the lock has a newer holder. */
export interface Fence {
  lock: string;
  token: bigint;
}

export interface FenceOptions extends CallOptions {
  fence?: Fence;
}

export interface WriteOptions extends FenceOptions {
  /** Fails with the status 412 unless the key has this `modRevision`, which is `0n` for a missing key. */
  ifRevision?: bigint;
}

export interface Expiry {
  /** The time after which the key is deleted. */
  ttlMs?: number;
  /** The id of the lease with which the key is deleted. */
  lease?: string;
}

export interface PutOptions extends WriteOptions, Expiry {
  /** Keeps the key's current TTL instead of removing it. */
  keepTtl?: boolean;
}

export interface WatchOptions extends CallOptions {
  /** Continues after the `resumeToken` of an earlier watch of the same keys. */
  after?: string;
  /** Includes the entry that each change replaced. */
  previous?: boolean;
}
