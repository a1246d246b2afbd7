"""Atomic updates. The server computes them from the stored value, so they never conflict."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ._types import Bytes
from ._wire import Json, bytes_members, milliseconds


@dataclass(frozen=True)
class Update:
    json: Json

    def with_initial_ttl(self, ttl: float) -> "Update":
        """Returns an update that gives the key a time to live only if it creates the key."""
        return Update(self.json | {"initialTtlMs": milliseconds(ttl)})


def increment(delta: int = 1, *, minimum: int | None = None, maximum: int | None = None) -> Update:
    """Adds to an integer. A missing key counts as 0. A sum outside the bounds fails with the reason OUT_OF_BOUNDS."""
    return Update({"increment": delta, "min": minimum, "max": maximum})


def keep_min(number: int) -> Update:
    """Stores the number if it is lower than the stored one, or if the key is missing."""
    return Update({"keepMin": number})


def keep_max(number: int) -> Update:
    """Stores the number if it is higher than the stored one, or if the key is missing."""
    return Update({"keepMax": number})


def numbered_put(prefix: Bytes, value: Bytes) -> Update:
    """Increments the key as a counter, and stores the value under the prefix and the new number with 20 digits."""
    return Update({"numberedPut": bytes_members(prefix=prefix, value=value)})


append = numbered_put
"""The earlier name of `numbered_put`."""


def json_patch(operations: Sequence[Mapping[str, object]]) -> Update:
    """Applies a JSON Patch (RFC 6902) to an existing document."""
    return Update({"jsonPatch": [dict(operation) for operation in operations]})


def merge_patch(patch: Mapping[str, object]) -> Update:
    """Applies a JSON Merge Patch (RFC 7396), and creates a missing document."""
    return Update({"mergePatch": dict(patch)})
