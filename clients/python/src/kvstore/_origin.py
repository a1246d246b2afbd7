"""Distinguishes a node's response from a page that a proxy serves with a status of success, as during maintenance."""

import re

from ._call import Call
from ._reply import Reply

_REVISION = re.compile(rb'(W/)?"\d+(-[a-z]+)?"')
_WITHOUT_CONTENT = {
    *("put", "lease.keep_alive", "lease.revoke", "election.proclaim", "keyspace.create", "keyspace.drop"),
    *("queue.fail", "queue.release", "scheduler.fail", "scheduler.release"),
}
_MEMBERS = {
    operation: f'"{member}"'.encode()
    for member, operations in {
        "acquired": "lock.acquire election.campaign",
        "added": "queue.try_enqueue",
        "available": "queue.wait scheduler.wait",
        "changed": "update",
        "count": "count index.count queue.count queue.cancel queue.retry_dead_letter queue.retry_dead_letters "
        "queue.delete_dead_letter queue.delete_dead_letters scheduler.pause scheduler.resume scheduler.run_now "
        "scheduler.delete",
        "deleted": "delete",
        "done": "index.drop",
        "granted": "rate_limiter.acquire",
        "id": "queue.enqueue queue.take scheduler.take",
        "items": "scan index.list index.query queue.list_dead_letters scheduler.list scheduler.list_failures",
        "lease": "lease.grant",
        "nextRunMs": "scheduler.schedule",
        "ownLocks": "keyspace.describe",
        "problems": "index.verify",
        "ready": "queue.status",
        "recordsIndexed": "index.create index.describe",
        "results": "writes",
        "succeeded": "transaction queue.complete scheduler.complete",
        "token": "sign_in",
    }.items()
    for operation in operations.split()
}
"""A member that every successful response to the operation has, except the empty one of a take without a job."""


def is_event_stream(response: Reply) -> bool:
    return response.headers.get(b"content-type", b"").startswith(b"text/event-stream")


def is_from_node(call: Call, response: Reply) -> bool:
    """Whether a complete response with a status of success has the form that the HTTP API gives it."""
    headers, content = response.headers, response.content
    if call.is_stream or (call.operation in ("get", "put") and not _REVISION.fullmatch(headers.get(b"etag", b""))):
        return False
    if call.operation == "get":
        return b"kvstore-version" in headers
    if call.operation in _WITHOUT_CONTENT or not content:
        return not content and (call.operation not in _MEMBERS or call.operation.endswith(".take"))
    return content.startswith(b"{") and _MEMBERS.get(call.operation, b"") in content
