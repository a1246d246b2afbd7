/** An error document of the HTTP API. */
export interface Problem {
  code: string;
  detail: string;
  status?: number;
  reason?: string;
  outcomeUnknown?: boolean;
  retryAfterMs?: number;
  currentValue?: string;
  index?: string;
  indexValues?: unknown[];
}

const brand = Symbol.for("@kvstore/client.KvError");

/** A request has failed. The client has already retried a transient error until its timeout. */
export class KvError extends Error {
  override readonly name = "KvError";
  /**
   * The server's error code, such as `FENCED`. The client's own codes are `CONFLICT`, `LEASE_LOST`, `LOCK_TIMEOUT`,
   * `UNTRUSTED_CERTIFICATE` and `CLOSED`.
   */
  readonly code: string;
  /** A more specific cause, such as `OUT_OF_BOUNDS`. */
  readonly reason: string | undefined;
  /** The HTTP status, if a node answered. */
  readonly status: number | undefined;
  readonly retryAfterMs: number | undefined;
  /** The stored integer, if the reason is `OUT_OF_BOUNDS`. */
  readonly currentValue: bigint | undefined;
  /** The name of the index that the error concerns. */
  readonly index: string | undefined;
  /** The values that another record has, if the reason is `UNIQUE_VIOLATION`. */
  readonly indexValues: unknown[] | undefined;
  /** Whether the write may have taken effect despite the error. */
  outcomeUnknown: boolean;

  constructor(problem: Problem, options?: ErrorOptions) {
    super(problem.detail, options);
    this.code = problem.code;
    this.reason = problem.reason;
    this.status = problem.status;
    this.retryAfterMs = problem.retryAfterMs;
    this.currentValue = problem.currentValue === undefined ? undefined : BigInt(problem.currentValue);
    this.index = problem.index;
    this.indexValues = problem.indexValues;
    this.outcomeUnknown = problem.outcomeUnknown ?? false;
  }

  /**
   * A process can load both the ES module and the CommonJS module, and `instanceof` accepts the errors of both.
   * @internal
   */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return this === KvError ? brand in Object(value) : super[Symbol.hasInstance](value);
  }

  /** @internal */
  get [brand](): boolean {
    return true;
  }

  /** Whether the same request can succeed later. */
  get isTransient(): boolean {
    // A node omits the retry delay if it would refuse the request again, because the request must be smaller.
    const isTooLarge = this.code === "RESOURCE_EXHAUSTED" && this.reason === "MEMORY_FULL" && !this.retryAfterMs;
    return ["UNAVAILABLE", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED"].includes(this.code) && !isTooLarge;
  }
}

export function isTransient(error: unknown): error is KvError {
  return error instanceof KvError && error.isTransient;
}

export function hasCode(error: unknown, code: string): error is KvError {
  return error instanceof KvError && error.code === code;
}
