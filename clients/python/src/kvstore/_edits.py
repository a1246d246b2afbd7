"""Applies the changes that a program has made to its model of a record, and keeps the rest of the record."""

import functools
import re
from collections import Counter
from typing import Any

from ._elements import Matching
from ._identity import link_origins
from ._json import ExactFloat, dumps, loads_exactly
from ._nodes import Node
from ._undeclared import UnclearElementError

_NUMBER = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?")


def apply_edit(key: bytes, stored: bytes, before: Node, after: Node) -> bytes:
    """`before` and `after` are the JSON of the model. They lack the members that the model does not declare."""
    before.record = loads_exactly(stored)
    link_origins(before, after)

    try:
        return dumps(_Merger(before, after).merge_record())
    except UnclearElementError as field:
        raise ValueError(
            f"The edit of the key '{key.decode(errors='replace')}' is refused, because it is unclear which array "
            f"element keeps the field '{field}', which the model does not read. Make the elements pydantic models with "
            'extra="allow", whose copies keep such fields. Or change the elements instead of copying them, and remove '
            "and add elements in separate edits. See the upgrade steps of 0.10.0."
        ) from None


class _Merger:
    def __init__(self, before: Node, after: Node) -> None:
        self._before = before
        self._after = after
        self._has_new_object = False
        """Whether the result has an object that continues none, and so may be the copy of any element."""

    def merge_record(self) -> Any:
        merged = self._merge(self._before, self._after)

        # Beside a new object, a missing element may have been copied instead of removed.
        if self._has_new_object:
            for node in self._before.walk():
                if node.is_element and not node.is_continued:
                    node.require_declared()
        return merged

    def _merge(self, counterpart: Node | None, after: Node) -> Any:
        """Returns the JSON to store. The origin of an object takes precedence over the counterpart in its place."""
        before = after.origin or counterpart
        if before is None:
            return self._add(after)
        before.is_continued |= type(before.json) is type(after.json)

        match before.stored, before.json, after.json:
            case (dict(), dict(), dict()):
                return self._merge_members(before, after)
            case (None, _, _) if after.origin:
                return self._add(after)
            case _ if before.text == after.text and _keeps_objects(before, after):
                for node in before.walk():
                    node.is_continued = True
                return before.stored
            case (int() | float(), str(), str()) if _NUMBER.fullmatch(before.json) and _NUMBER.fullmatch(after.json):
                # pydantic writes a decimal as text by default, which an index on the number would refuse.
                return ExactFloat(after.json)
            # Only objects and lists have parts that the model may have omitted.
            case (list(), list(), list()) if any(isinstance(item, dict | list) for item in before.stored):
                return self._merge_items(before, after)
        return self._add(after)

    def _add(self, after: Node) -> Any:
        """A new value can contain elements that the edit has moved into it."""
        if isinstance(after.json, dict):
            self._has_new_object = True
            return {name: self._merge(None, member) for name, member in after.members.items()}
        return [self._merge(None, item) for item in after.items] if after.items else after.json

    def _merge_members(self, before: Node, after: Node) -> dict[str, Any]:
        stored, old, new = before.stored, before.members, after.members
        merged = {name: member for name, member in stored.items() if name in new or name not in old}

        for name, member in new.items():
            if name in stored:
                merged[name] = self._merge(old.get(name), member)
            elif name not in old or old[name].text != member.text:
                merged[name] = self._merge(None, member)
            # A member that was absent stays so, although the model writes it as null.
            elif member.json is not None:
                merged[name] = member.json
        return merged

    def _merge_items(self, before: Node, after: Node) -> Any:
        if not before.stored_items:
            return self._add(after)

        matching = Matching(before.items, after.items, self._has_moved)

        # These pairs pass on no undeclared member. They only keep the stored digits of equal values.
        spares = (old for old in matching.gone() if not old.is_reused and old.is_fully_declared)
        spare_sources = dict(zip(matching.added(), spares, strict=False))
        self._has_new_object |= any(isinstance(item.json, dict | list) for item in spare_sources)

        sources = matching.sources | spare_sources
        return [self._merge(sources.get(item), item) for item in after.items]

    def _has_moved(self, old: Node, successor: Node) -> bool:
        """An element has moved if another has its position, and its id or value has not become rarer."""
        return _label(old) != _label(successor) and _label(old) not in self._rarer_labels

    @functools.cached_property
    def _rarer_labels(self) -> Counter[bytes]:
        return _count_labels(self._before) - _count_labels(self._after)


def _label(element: Node) -> bytes:
    return b"id:" + element.id if element.id else element.text


def _count_labels(root: Node) -> Counter[bytes]:
    return Counter(_label(node) for node in root.walk() if node.is_element)


def _keeps_objects(before: Node, after: Node) -> bool:
    """Equal JSON can hide an exchange of objects that differ only in their undeclared members."""
    pairs = zip(before.children, after.children, strict=True)
    return after.origin in (None, before) and all(_keeps_objects(old, new) for old, new in pairs)
