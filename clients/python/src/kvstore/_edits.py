"""Applies the changes that a program has made to its model of a record, and keeps the rest of the record."""

from typing import Any

from ._ambiguity import unclear_elements
from ._elements import Matching
from ._identity import link_origins
from ._json import ExactFloat, dumps, loads_exactly
from ._moves import Moves
from ._nodes import Node
from ._profiles import NUMBER, Profiler
from ._undeclared import UnclearElementError


def apply_edit(key: bytes, stored: bytes, before: Node, after: Node) -> bytes:
    """`before` and `after` are the JSON of the model. They lack the members that the model does not declare."""
    before.record = loads_exactly(stored)
    link_origins(before, after)
    merger = _Merger(Profiler(before.record))

    try:
        merged = merger.merge(before, after)
        merger.moves.check(before)
    except UnclearElementError as field:
        raise ValueError(
            f"The edit of the key '{key.decode(errors='replace')}' is refused, because it is unclear which array "
            f"element keeps the field '{field}', which the model does not read. Declare that field, change the "
            "elements instead of copying them, or remove, add and change elements in separate edits."
        ) from None
    return dumps(merged)


class _Merger:
    def __init__(self, profiler: Profiler) -> None:
        self._profiler = profiler
        self.moves = Moves(profiler)

    def merge(self, counterpart: Node | None, after: Node) -> Any:
        """Returns the JSON to store. The origin of an object takes precedence over the counterpart in its place."""
        before = after.origin or counterpart
        if before is None:
            return self._add(after)

        match before.stored, before.json, after.json:
            case (dict(), dict(), dict()):
                return self._merge_members(before, after)
            case (None, _, _) if after.origin:
                return self._add(after)
            case _ if before.text == after.text and _keeps_objects(before, after):
                return before.stored
            case (int() | float(), str(), str()) if NUMBER.fullmatch(before.json) and NUMBER.fullmatch(after.json):
                # pydantic writes a decimal as text by default, which an index on the number would refuse.
                return ExactFloat(after.json)
            # Only objects and lists have parts that the model may have omitted.
            case (list(), list(), list()) if any(isinstance(item, dict | list) for item in before.stored):
                return self._merge_items(before, after)
        return self._add(after)

    def _add(self, after: Node) -> Any:
        """A new value can contain elements that the edit has moved into it."""
        if after.members:
            self.moves.note_added(after)
            return {name: self.merge(None, member) for name, member in after.members.items()}
        return [self.merge(None, item) for item in after.items] if after.items else after.json

    def _merge_members(self, before: Node, after: Node) -> dict[str, Any]:
        stored, old, new = before.stored, before.json, after.json
        merged = {name: member for name, member in stored.items() if name in new or name not in old}

        for name, member in after.members.items():
            if name in stored:
                merged[name] = self.merge(before.members.get(name), member)
            # A member that was absent stays so, although the model writes it as null.
            elif member.json is not None or old.get(name, False) is not None:
                merged[name] = self.merge(None, member)
        return merged

    def _merge_items(self, before: Node, after: Node) -> Any:
        if not before.stored_items:
            return self._add(after)

        matching = Matching(*([self._profiler.profile(item) for item in array.items] for array in (before, after)))
        unclear = unclear_elements(matching)
        for profile in unclear:
            profile.node.require_declared()
        self.moves.note_array(matching)

        # The unclear elements have no undeclared members, so these pairs only keep the stored form of equal values.
        unclear_nodes = {profile.node for profile in unclear}
        spare = [at for at in matching.gone() if before.items[at] in unclear_nodes]
        spare_sources = dict(zip(matching.added(), spare, strict=False))
        for at in spare_sources:
            self.moves.note_added(after.items[at])

        sources = {at: before.items[source] for at, source in (matching.sources | spare_sources).items()}
        return [self.merge(sources.get(at), item) for at, item in enumerate(after.items)]


def _keeps_objects(before: Node, after: Node) -> bool:
    """Equal JSON can hide an exchange of objects that differ only in their undeclared members."""
    pairs = zip(before.children, after.children, strict=True)
    return after.origin in (None, before) and all(_keeps_objects(old, new) for old, new in pairs)
