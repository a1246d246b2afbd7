import type { Bytes } from "./bytes.js";
import type { Tracer } from "./tracing.js";

/** The settings of a client. They override those of the connection string. */
export interface ClientOptions {
  /** The default is `default`. */
  keyspace?: string;
  /** A prefix of all keys, locks and elections. Queues and rate limiters refuse it. */
  prefix?: string;
  /**
   * The client signs in with these credentials, and again when its token is refused. They require TLS. A function is
   * called for each sign-in, so that the password can be rotated.
   */
  credentials?: { name: string; password: string | (() => string | Promise<string>) };
  /**
   * A file with a token of an identity provider, instead of `credentials`. The client notices a change of the file
   * within a second. A token requires TLS.
   */
  tokenFile?: string;
  /**
   * Returns a token of an identity provider, instead of `credentials`. It is called again after half of the token's
   * lifetime, and when a node refuses the token.
   */
  tokenProvider?: () => string | Promise<string>;
  /** The PEM file of the certificate authority (CA) to trust. The TLS files are read for each new connection. */
  authorityFile?: string;
  /** The PEM file of the client certificate. */
  certificateFile?: string;
  /** The PEM file of the client certificate's private key. The default is `certificateFile`. */
  keyFile?: string;
  /** With `keyspace`, each keyspace has its own locks, elections and job claims. The default is `cluster`. */
  lockScope?: "cluster" | "keyspace";
  /**
   * Whether the client uses a random node instead of the given order. Without `fetch`, it then also learns the
   * cluster's id and its other nodes. The default is true for a connection string, and false for a list of URLs.
   */
  spread?: boolean;
  /** Receives a line when a node starts to fail, or when a cleanup fails. The default is `console`. */
  logger?: { warn(message: string): void };
  /** An OpenTelemetry tracer, which receives one span per request. Spans contain no keys and no values. */
  tracer?: Tracer;
  /** The time limit of a request with all its retries. The default is 30,000. */
  timeoutMs?: number;
  /** The time after which a request moves to the next node. It doubles with each use. The default is 5,000. */
  attemptTimeoutMs?: number;
  /**
   * Whether concurrent calls on single keys, and transactions, share requests. Each call keeps its own result, timeout
   * and retries. The default is true, unless the environment variable `KVSTORE_BATCHING` is `off`. Calls through
   * `fetch` are never batched.
   */
  batching?: boolean;
  /**
   * Sends the requests instead of the SDK, for example through a proxy. It must return a whole `Response`.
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
  /**
   * Aborts the call, which then throws the signal's reason. An aborted write may still take effect, so a reason that is
   * a `KvError` is then thrown as a copy with `outcomeUnknown`.
   */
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

export interface RangeReadOptions extends ReadOptions {
  /**
   * Whether all keys come from one snapshot, which is the default. A loop that outlasts the history then throws
   * `COMPACTED`. With false, each page reads the current state of its ranges, one after another. A bounded or stale
   * read of several ranges does so too.
   */
  snapshot?: boolean;
}

export interface ScanOptions extends RangeReadOptions {
  /** The greatest number of entries. By default, the scan returns all. */
  limit?: number;
  reverse?: boolean;
  /** Leaves the values empty. */
  keysOnly?: boolean;
  /** The number of entries per request. The default is 1,000. */
  pageSize?: number;
}

export interface PageOptions extends Omit<ScanOptions, "pageSize"> {
  /** The greatest number of entries. The default is 100, and the maximum is 10,000. */
  limit?: number;
  /** The cursor of the previous page, which had the same range and direction. */
  cursor?: string;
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

export interface IncrementOptions extends WriteOptions, Expiry {
  /**
   * The default is true. With false, the increment removes the key's TTL and lease. It then runs as a
   * transaction, which can conflict, and takes no `ifRevision`.
   */
  keepTtl?: boolean;
}

export interface WatchOptions extends CallOptions {
  /** Continues after the `resumeToken` of an earlier watch of the same keys. */
  after?: string;
  /** Includes the entry that each change replaced. */
  previous?: boolean;
  /** Reads the current entries into `Watch.initial`. The changes continue from them without a gap. */
  initial?: boolean;
}

export interface EnqueueOptions {
  /** The time before which no worker takes the job. */
  notBefore?: Date;
}

export interface KeyspaceOptions extends CallOptions {
  /** Accepts a keyspace that already exists. */
  ifNotExists?: boolean;
  /** Where the keyspace may split into ranges. */
  sharding?: "anywhere" | "prefix" | "never";
  /** The limit for the size of all keys and values. */
  quotaBytes?: number;
  /** With `false`, the keyspace shares its locks, elections and jobs with `default`. Otherwise it has its own. */
  ownLocks?: boolean;
}

export interface DropKeyspaceOptions extends CallOptions {
  /** Keeps the permissions that name the keyspace, which then apply to a later keyspace of that name. */
  keepGrants?: boolean;
}
