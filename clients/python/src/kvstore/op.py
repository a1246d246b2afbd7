"""The operations of `Client.commit`. `keys` is one key or a `Range`."""

from dataclasses import dataclass

from ._types import Bytes, Range
from ._wire import Json, bytes_members, keys_members, milliseconds
from .update import Update


@dataclass(frozen=True)
class Operation:
    json: Json


def get(keys: Bytes | Range, *, limit: int | None = None, reverse: bool = False, keys_only: bool = False) -> Operation:
    return Operation({"get": keys_members(keys) | {"limit": limit, "reverse": reverse, "keysOnly": keys_only}})


def count(keys: Bytes | Range) -> Operation:
    return Operation({"get": keys_members(keys) | {"countOnly": True}})


def put(key: Bytes, value: Bytes, *, ttl: float | None = None, lease: str | None = None) -> Operation:
    return Operation({"put": bytes_members(key=key, value=value) | {"ttlMs": milliseconds(ttl), "lease": lease}})


def delete(keys: Bytes | Range) -> Operation:
    return Operation({"delete": keys_members(keys)})


def update(key: Bytes, change: Update, *, ttl: float | None = None, lease: str | None = None) -> Operation:
    return Operation({"update": bytes_members(key=key) | change.json | {"ttlMs": milliseconds(ttl), "lease": lease}})
