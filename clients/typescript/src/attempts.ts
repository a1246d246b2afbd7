import type { Endpoint } from "./endpoints.js";
import type { KvError } from "./error.js";
import { certificateRefusal, closedAfterHandshake, retryAfter } from "./failures.js";
import { awaitsNewToken } from "./token-source.js";

/** Whether a node's refusal holds for all attempts with one idempotency key. RefusalProof.cs gives the reasons. */
function provesNotApplied({ status, code, reason = "" }: KvError): boolean {
  if (status === undefined || ["STANDBY", "CLUSTER_VERSION_TOO_LOW", "MIGRATING", "RESULT_DISCARDED"].includes(reason))
    return false;
  return ["FAILED_PRECONDITION", "FENCED", "LOCK_NOT_FOUND", "LEASE_NOT_FOUND", "QUOTA_EXCEEDED"].includes(code)
    || reason === "IDEMPOTENCY_KEY_REUSED";
}

/** Decides whether a call is sent again, from what its failed attempts have shown. It does no I/O. */
export class Attempts {
  failures = 0;
  mayHaveApplied = false;
  closedSites = 0;
  /** The factor of the next attempt's time limit. */
  patience = 1;
  /** The last error with which a node has answered. */
  refusal: KvError | undefined;
  readonly #hasIdempotencyKey: boolean;
  #distrust: KvError | undefined;
  #refusedTokens = 0;
  #closedHandshakes = 0;
  #notBefore: Map<Endpoint, number> | undefined;

  constructor(hasIdempotencyKey: boolean) {
    this.#hasIdempotencyKey = hasIdempotencyKey;
  }

  /** Counts a failed attempt, and makes its error report the outcome of the whole call. */
  record(error: KvError, token: string | undefined): void {
    this.failures++;
    this.mayHaveApplied ||= error.outcomeUnknown;
    if (error.status !== undefined) this.refusal = error;
    if (error.status === 401 && token) this.#refusedTokens++;
    if (error.code === "DEADLINE_EXCEEDED") this.patience *= 2;
    if (error.code === "UNTRUSTED_CERTIFICATE") this.#distrust = error;
    if (error.reason === "STANDBY") this.closedSites++;
    if (error.reason === closedAfterHandshake) this.#closedHandshakes++;
    if (!(this.#hasIdempotencyKey && provesNotApplied(error))) error.outcomeUnknown = this.mayHaveApplied;
  }

  /** Whether to sign in again and repeat the call without a pause. */
  isFirstRefusedToken(error: KvError, token: string | undefined): boolean {
    return error.status === 401 && !!token && this.#refusedTokens === 1;
  }

  hasTriedAllInVain(nodes: number): boolean {
    return !this.refusal && this.failures >= nodes;
  }

  /**
   * Whether the error can pass, so that another node is worth trying.
   * @param wasSent False for the error of a sign-in, which has already made its own retries.
   * @param hasOpenSite Whether the endpoints may include a cluster that is not a standby.
   */
  canPass(error: KvError, wasSent: boolean, hasOpenSite: boolean): boolean {
    return error.isTransient || awaitsNewToken(error) || error.reason === "STANDBY" && hasOpenSite
      || wasSent && error.code === "UNTRUSTED_CERTIFICATE";
  }

  /** A proxy speaks only for its own endpoint, so its Retry-After applies once all endpoints have sent one. */
  requiredDelayMs({ reason, retryAfterMs = 0 }: KvError, endpoint: Endpoint | undefined, nodes: number, now: number):
    number {
    if (reason !== retryAfter || !endpoint) return retryAfterMs;
    const times = (this.#notBefore ??= new Map<Endpoint, number>()).set(endpoint, now + retryAfterMs);
    return times.size >= nodes ? Math.max(Math.min(...times.values()) - now, 0) : 0;
  }

  /** Returns the error that ends the call although its last error can pass, or undefined. */
  finalError(error: KvError, nodes: number): KvError | undefined {
    // Retries cannot repair a certificate. They are useful only while another node is trusted and answers.
    if (this.#distrust && this.hasTriedAllInVain(nodes))
      return Object.assign(this.#distrust, { outcomeUnknown: this.mayHaveApplied });
    // A node that stops can close one connection in the same way, but not several in a row.
    const refusesCertificate = error.reason === closedAfterHandshake && this.#closedHandshakes >= nodes + 2;
    return refusesCertificate ? certificateRefusal(error) : undefined;
  }
}
