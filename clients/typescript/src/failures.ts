import { toText } from "./bytes.js";
import type { Reply } from "./connector.js";
import type { Endpoint } from "./endpoints.js";
import { KvError, type Problem } from "./error.js";
import { parseJson } from "./json.js";
import { release } from "./release.js";

/** The codes with which Node.js refuses a server's certificate. */
const untrusted = /^(CERT_|UNABLE_TO_(GET_ISSUER|VERIFY)|INVALID_(CA|PURPOSE)$|ERR_TLS_CERT_ALTNAME)|SELF_SIGNED/;
/** The codes of errors that occur before any byte of the request is sent. */
const unsent = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN)$/;
/** Nodes refuse an unknown path or method with these words, and with the codes of other errors. */
const unknownRoute = /^(the HTTP API has no such path|this path does not accept )/;

/** The code and the reason of a connection that was closed directly after the TLS handshake. */
export const closedAfterHandshake = "CLOSED_AFTER_HANDSHAKE";
/** The reason of a proxy's response with the header Retry-After. */
export const retryAfter = "RETRY_AFTER";

/** Returns the error that a reply without success reports. */
export function replyError(reply: Reply, mayWrite: boolean): KvError {
  const { endpoint, status } = reply;
  // This refusal says nothing about the call or its earlier attempts, and another address can still be right.
  if (reply.header("kvstore-other-cluster")) {
    const detail = `${endpoint.url} now leads to another cluster. If that is intended, create a new client.`;
    return new KvError({ code: "UNAVAILABLE", reason: "OTHER_CLUSTER", detail });
  }
  const reported = nodeError(reply);
  if (reported) return reported;
  const retryAfterMs = retryAfterMsOf(reply);
  const isTransient = status >= 500 || status === 408 || status === 429 || retryAfterMs !== undefined;
  return new KvError({
    code: isTransient ? "UNAVAILABLE" : "INTERNAL", status, outcomeUnknown: mayWrite, retryAfterMs,
    reason: retryAfterMs !== undefined ? retryAfter : undefined,
    detail: `${endpoint.url} returned the status ${status} without an error of KvStore's HTTP API.`
      + (status === 421 ? " If the node requires TLS, use https://." : ""),
  });
}

/** Returns the error in a node's problem document, or undefined if the reply has none. It throws if it is malformed. */
export function nodeError(reply: Reply): KvError | undefined {
  if (!reply.header("content-type")?.startsWith("application/problem+json")) return undefined;
  const problem = parseJson(toText(reply.body)) as Partial<Problem>;
  // A proxy's own problem document has no code.
  return problem.code ? new KvError(reword(problem as Problem)) : undefined;
}

/** Returns the delay that the header Retry-After asks for, or undefined if it is missing or malformed. */
function retryAfterMsOf(reply: Reply): number | undefined {
  const value = reply.header("retry-after") ?? "";
  if (/^\d+$/.test(value)) return Number(value) * 1000;
  const due = value.endsWith(" GMT") ? Date.parse(value) : NaN;
  // The proxy's clock can differ from this machine's.
  return Number.isNaN(due) ? undefined : Math.max(due - (Date.parse(reply.header("date") ?? "") || Date.now()), 0);
}

/** Names the caller's option instead of the request's header. The other options have the names of the HTTP API. */
function reword(problem: Problem): Problem {
  if (unknownRoute.test(problem.detail)) {
    const detail = "the node runs an earlier release, which does not support this call; "
      + `upgrade all nodes to release ${release}`;
    return { ...problem, detail };
  }

  if (problem.status === 412)
    return { ...problem, detail: "the key's modRevision is not ifRevision; nothing changed. Read the key again" };
  return /^If-Match /.test(problem.detail)
    ? { ...problem, detail: "ifRevision must be the modRevision of an entry, or 0n for a missing key" } : problem;
}

export function foreignReplyError({ endpoint, status }: Reply, mayWrite: boolean): KvError {
  const detail = `${endpoint.url} returned the status ${status} with a response that is not from KvStore, such as a `
    + "proxy's maintenance page. Check the endpoint and the proxy.";
  return new KvError({ code: "UNAVAILABLE", detail, outcomeUnknown: mayWrite });
}

/** Whether a socket's error proves that no byte of the request was sent. */
export function isUnsent(error: unknown): boolean {
  const { code, syscall, errors } = (error ?? {}) as { code?: string; syscall?: string; errors?: unknown[] };
  // A name with several addresses has an error for each of them.
  return errors?.length ? errors.every(isUnsent) : syscall === "connect" || unsent.test(`${code}`);
}

/** Returns the error for an attempt that received no complete reply. */
export function connectionError({ url }: Endpoint, cause: unknown, mayWrite: boolean): KvError {
  // fetch wraps the error of the socket.
  const origin = ((cause as Error | undefined)?.cause ?? cause) as { code?: string; message?: string } | undefined;
  const [code, text] = [`${origin?.code}`, origin?.message?.trim() || origin?.code || String(cause)];
  if (untrusted.test(code)) {
    const detail = `The certificate of ${url} is not trusted: ${text}. `
      + "Set AuthorityFile to the cluster's CA certificate, and use a host name that the node's certificate includes.";
    return new KvError({ code: "UNTRUSTED_CERTIFICATE", detail }, { cause });
  }
  const outcomeUnknown = mayWrite && !isUnsent(origin);
  const [reason, detail] = [code === closedAfterHandshake ? code : undefined, `${url} did not answer: ${text}`];
  return new KvError({ code: "UNAVAILABLE", reason, detail, outcomeUnknown }, { cause });
}

/** Returns the error for a client certificate that the nodes refuse. */
export function certificateRefusal(cause: KvError): KvError {
  const detail = "The nodes close each connection after the TLS handshake, so they refuse the client certificate. "
    + "Set CertificateFile to a certificate that the cluster's CA has issued and that has not expired.";
  return new KvError({ code: "UNTRUSTED_CERTIFICATE", detail, outcomeUnknown: cause.outcomeUnknown }, { cause });
}

/** A standby knows neither the idempotency keys of its predecessor, nor the revisions that a transaction read. */
export function successorError(): KvError {
  const detail = "A standby cluster has taken over while the write was in progress. Check whether it has taken effect.";
  return new KvError({ code: "FAILED_PRECONDITION", reason: "OTHER_CLUSTER", detail });
}

export function unrelatedClustersError(): KvError {
  const detail = "The endpoints belong to different clusters, which share no data. List only the nodes of one cluster "
    + "and of its standby. To find the cause, run kvctl doctor with the same endpoints.";
  return new KvError({ code: "FAILED_PRECONDITION", reason: "OTHER_CLUSTER", detail });
}

export function backlogError(): KvError {
  const detail = "The call was not sent, because too many earlier calls of this client are waiting. "
    + "Start fewer at once.";
  return new KvError({ code: "RESOURCE_EXHAUSTED", detail });
}

/** Whether a node has refused an attempt because it receives too many, so that fewer attempts would help. */
export function isThrottling({ code, reason = "", retryAfterMs, outcomeUnknown, index }: KvError): boolean {
  const isRefusal = code === "RESOURCE_EXHAUSTED" && !!retryAfterMs && !outcomeUnknown;
  return isRefusal && !["DISK_FULL", "MEMORY_FULL", "LEASE_TABLE_FULL"].includes(reason) && !index;
}

/** Returns the reason of an abort. A `KvError`, such as that of a lost lock, must not deny a write that was sent. */
export function abortError(reason: unknown, outcomeUnknown: boolean): unknown {
  if (!(reason instanceof KvError && outcomeUnknown)) return reason;
  return new KvError({ code: reason.code, detail: reason.message, outcomeUnknown }, { cause: reason });
}

/** Adds the last refusal to a timeout, because the refusal, such as a full disk, is the more likely cause. */
export function withRefusal(error: KvError, refusal: KvError | undefined): KvError {
  if (refusal && error.status === undefined) error.message += ` An earlier attempt was refused: ${refusal.message}`;
  return error;
}
