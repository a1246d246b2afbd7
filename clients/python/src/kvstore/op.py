"""The operations of `Client.commit`. `keys` is one key or a `Range`."""

from dataclasses import dataclass
from datetime import datetime

from ._types import Bytes, Range
from ._wire import Json, bytes_members, due_member, keys_members, milliseconds, to_deletable_range
from .update import Update


@dataclass(frozen=True)
class Operation:
    json: Json


def get(keys: Bytes | Range, *, limit: int | None = None, reverse: bool = False, keys_only: bool = False) -> Operation:
    return Operation({"get": keys_members(keys) | {"limit": limit, "reverse": reverse, "keysOnly": keys_only}})


def count(keys: Bytes | Range) -> Operation:
    return Operation({"get": keys_members(keys) | {"countOnly": True}})


def put(
    key: Bytes, value: Bytes, *, ttl: float | None = None, keep_ttl: bool = False, lease: str | None = None
) -> Operation:
    """Stores a value. It clears the key's TTL unless `ttl` or `keep_ttl` is set."""
    expiry = {"ttlMs": milliseconds(ttl), "keepTtl": keep_ttl or None, "lease": lease}
    return Operation({"put": bytes_members(key=key, value=value) | expiry})


def set_ttl(key: Bytes, ttl: float | None) -> Operation:
    """Changes only the TTL, and None clears it. A missing key fails the whole commit."""
    return Operation({"setTtl": bytes_members(key=key) | {"ttlMs": milliseconds(ttl)}})


def enqueue(queue: str, payload: Bytes, *, not_before: datetime | None = None, job_id: str | None = None) -> Operation:
    """Adds a job to a queue of the client's keyspace, and returns its `id`. A `job_id` in use fails the commit."""
    job = {"queue": queue, "id": job_id} | bytes_members(payload=payload) | due_member(not_before)
    return Operation({"enqueue": job})


def try_enqueue(queue: str, job_id: str, payload: Bytes, *, not_before: datetime | None = None) -> Operation:
    """Like `enqueue`, but if the id is in use, the commit proceeds without the job, and the result has no `id`."""
    job = enqueue(queue, payload, not_before=not_before, job_id=job_id).json["enqueue"]
    return Operation({"enqueue": job | {"ifAbsent": True}})


def delete(keys: Bytes | Range) -> Operation:
    """Deletes a key or a range. An empty prefix or bound is refused, so pass `Range.all()` to delete all keys."""
    return Operation({"delete": keys_members(to_deletable_range(keys) if isinstance(keys, Range) else keys)})


def update(key: Bytes, change: Update, *, ttl: float | None = None, lease: str | None = None) -> Operation:
    return Operation({"update": bytes_members(key=key) | change.json | {"ttlMs": milliseconds(ttl), "lease": lease}})
