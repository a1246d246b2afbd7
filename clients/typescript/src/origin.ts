import { lenientDecoder } from "./bytes.js";
import type { Reply } from "./connector.js";
import type { Call } from "./wire.js";

const withoutContent = new Set([
  "put", "lease.revoke", "election.proclaim", "keyspace.create", "keyspace.drop", "queue.fail", "queue.release",
  "scheduler.fail", "scheduler.release",
]);

/** A member that every successful response to the operation has, except the empty one of a take without a job. */
const members: Partial<Record<string, string>> = {
  "count": "count", "delete": "deleted", "election.campaign": "acquired", "index.count": "count",
  "index.create": "recordsIndexed", "index.describe": "recordsIndexed", "index.drop": "done", "index.list": "items",
  "index.query": "items", "index.verify": "problems", "keyspace.describe": "ownLocks", "lease.grant": "lease",
  "lock.acquire": "acquired", "queue.cancel": "count", "queue.complete": "succeeded", "queue.count": "count",
  "queue.delete_dead_letter": "count", "queue.delete_dead_letters": "count", "queue.enqueue": "id",
  "queue.list_dead_letters": "items", "queue.retry_dead_letter": "count", "queue.retry_dead_letters": "count",
  "queue.status": "ready", "queue.take": "id", "queue.try_enqueue": "added", "queue.wait": "available",
  "rate_limiter.acquire": "granted", "scan": "items", "scheduler.complete": "succeeded", "scheduler.delete": "count",
  "scheduler.list": "items", "scheduler.pause": "count", "scheduler.resume": "count", "scheduler.run_now": "count",
  "scheduler.schedule": "nextRunMs", "scheduler.take": "id", "scheduler.wait": "available", "transaction": "succeeded",
  "scheduler.list_failures": "items", "update": "changed", "writes": "results",
};

/**
 * Whether a reply with a status of success has the form that the HTTP API gives it. A proxy can serve a page of its own
 * with such a status, as during maintenance.
 */
export function isFromNode({ operation = "", path, isStream }: Call, reply: Reply): boolean {
  if (isStream) return reply.header("content-type")?.startsWith("text/event-stream") ?? false;
  if ((operation === "get" || operation === "put") && !/^(W\/)?"\d+(-[a-z]+)?"$/.test(reply.header("etag") ?? ""))
    return false;
  if (operation === "get") return reply.header("kvstore-version") !== undefined;
  const member = path === "tokens" ? "token" : members[operation];
  if (reply.body.length === 0) return member === undefined || operation.endsWith(".take");
  const isRenewal = path.startsWith("leases/") && path.endsWith("/renew");
  if (withoutContent.has(operation) || isRenewal || reply.body[0] !== 0x7b) return false;
  return member === undefined || contains(reply.body, `"${member}"`);
}

/** The member is usually the first one, so the start of a large body suffices. */
function contains(body: Uint8Array, text: string): boolean {
  return String.fromCharCode(...body.subarray(0, 32)).includes(text) || lenientDecoder().decode(body).includes(text);
}
