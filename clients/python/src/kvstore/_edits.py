"""Applies the changes that a program has made to its model of a record, and keeps the rest of the record."""

import re
from collections import Counter, defaultdict, deque
from typing import Any

from ._json import ExactFloat, dumps, loads_exactly

_NUMBER = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?")


def apply_edit(stored: bytes, before: bytes, after: bytes) -> bytes:
    """`before` and `after` are the JSON of the model. They lack the members that the model does not declare."""
    return dumps(_merge(*map(loads_exactly, (stored, before, after))))


def _merge(stored: Any, before: Any, after: Any) -> Any:
    match stored, before, after:
        case (dict(), dict(), dict()):
            kept = {name: member for name, member in stored.items() if name in after or name not in before}
            # A member that was absent stays so, although the model writes it as null.
            return kept | {
                name: _merge(stored[name], before[name], member) if name in stored and name in before else member
                for name, member in after.items()
                if name in stored or member is not None or before.get(name, False) is not None
            }
        case _ if dumps(before) == dumps(after):
            return stored
        case (int() | float(), str(), str()) if _NUMBER.fullmatch(before) and _NUMBER.fullmatch(after):
            # pydantic writes a decimal as text by default, which an index on the number would refuse.
            return ExactFloat(after)
        case (list(), list(), list()) if len(stored) == len(before):
            return _merge_items(stored, before, after)
    return after


def _merge_items(stored: list[Any], before: list[Any], after: list[Any]) -> list[Any]:
    """An unchanged item may have moved. A changed item continues the one at its position, unless the list shrank."""
    # Only objects and lists have parts that the model may have omitted.
    if not any(isinstance(item, dict | list) for item in stored) or not (stored := _align(stored, before)):
        return after
    old, new = [dumps(item) for item in before], [dumps(item) for item in after]
    sources = {at: at for at, (one, other) in enumerate(zip(old, new, strict=False)) if one == other}
    unused = defaultdict[bytes, deque[int]](deque)
    for at, text in enumerate(old):
        if at not in sources:
            unused[text].append(at)
    for at, text in enumerate(new):
        if at not in sources and unused[text]:
            sources[at] = unused[text].popleft()
    if len(after) >= len(before):
        sources |= {at: at for places in unused.values() for at in places if at not in sources}
    return [
        _merge(stored[sources[at]], before[sources[at]], item) if at in sources else item
        for at, item in enumerate(after)
    ]


def _align(stored: list[Any], before: list[Any]) -> list[Any]:
    """Returns the stored items in the order of the model, which a set changes, or none if they cannot be matched.

    An item is recognized by the members that the model has written exactly as they are stored.
    """
    traits = [[_traits_of(item) for item in items] for items in (stored, before)]
    counts = [Counter(trait for item in items for trait in item) for items in traits]
    signatures = [[frozenset(t for t in item if counts[0][t] == counts[1][t]) for item in items] for items in traits]
    candidates = defaultdict[frozenset[bytes], deque[Any]](deque)
    for signature, item in zip(signatures[0], stored, strict=True):
        candidates[signature].append(item)
    aligned = [candidates[signature].popleft() for signature in signatures[1] if candidates[signature]]
    return aligned if len(aligned) == len(before) else []


def _traits_of(item: Any) -> list[bytes]:
    members = item.items() if isinstance(item, dict) else enumerate(item if isinstance(item, list) else [item])
    return [dumps(member) for member in members]
