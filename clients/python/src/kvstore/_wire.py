"""Converts values to and from the forms of the HTTP API."""

import base64
import math
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import quote

from ._types import OMITTED, Bytes, Fence, Range

Json = dict[str, Any]

KEY_ENCODING: Json = {"keyEncoding": "base64url"}
"""The query parameter of a request with a key in its path."""


def to_bytes(data: Bytes) -> bytes:
    if type(data) is bytes:
        return data
    if isinstance(data, str):
        return data.encode()
    if not isinstance(data, (bytes, bytearray, memoryview)):
        raise TypeError(f"Expected bytes or str, but got {type(data).__name__}. Use put_json for other values.")
    return bytes(data)


def milliseconds(seconds: float | None) -> int | None:
    if seconds is None:
        return None
    if isinstance(seconds, str | timedelta):
        raise TypeError(f"Expected a number of seconds, but got {type(seconds).__name__}.")
    return math.ceil(seconds * 1000)


def due_member(not_before: datetime | None) -> Json:
    return {"notBeforeMs": not_before and milliseconds(not_before.timestamp())}


def to_time(unix_ms: int) -> datetime:
    return datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=unix_ms)


def segment(name: str) -> str:
    """Encodes the name of a keyspace, index, lock, election, queue or rate limiter as a path segment."""
    if name in ("", ".", ".."):
        raise ValueError(f"'{name}' is not a valid name, because URLs omit it.")
    return quote(name, safe="")


def url_key(key: Bytes) -> str:
    return base64.urlsafe_b64encode(to_bytes(key)).decode().rstrip("=")


def key_query(**keys: Bytes) -> Json:
    """Returns the query parameters that select keys, in the encoding that reaches every key."""
    return KEY_ENCODING | {name: url_key(key) for name, key in keys.items() if key}


def to_range(keys: Bytes | Range) -> Range:
    return keys if isinstance(keys, Range) else Range(prefix=keys)


def to_deletable_range(keys: Bytes | Range) -> Range:
    """Returns a copy of a range. It refuses a bound that is given but empty, and a range without any bound."""
    bounds = keys if isinstance(keys, Range) else Range(prefix=keys or b"")
    given = [to_bytes(bound) for bound in (bounds.prefix, bounds.start, bounds.end) if bound is not OMITTED]
    if not given or not all(given):
        raise ValueError(
            "The prefix or a bound of a deletion is empty, as if a variable were not set. Omit an open bound. To "
            "delete all keys, pass Range.all() (see the upgrade steps of 0.10.0)."
        )
    return Range(prefix=to_bytes(bounds.prefix), start=to_bytes(bounds.start), end=to_bytes(bounds.end))


def bytes_members(**members: Bytes) -> Json:
    return {f"{name}Base64": to_bytes(data) for name, data in members.items()}


def keys_members(keys: Bytes | Range) -> Json:
    """Returns the members that select a key or a range in a transaction."""
    if not isinstance(keys, Range):
        return bytes_members(key=keys)
    if keys.prefix and (keys.start or keys.end):
        raise ValueError("A range in an operation or a condition has either a prefix or bounds, but not both.")
    if to_bytes(keys.prefix):
        return bytes_members(prefix=keys.prefix)
    return bytes_members(start=keys.start, end=keys.end)


def fence_member(fence: Fence | None) -> Json:
    return {"fence": fence and {"lock": fence.lock, "token": fence.token}}


def read_bytes(members: Json, name: str) -> bytes:
    encoded = members.get(f"{name}Base64")
    return to_bytes(members.get(name, "")) if encoded is None else base64.b64decode(encoded)
