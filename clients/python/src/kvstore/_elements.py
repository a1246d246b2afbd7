"""Finds the element that each element of an edited array continues. docs/guide/records.md has the rules."""

from collections.abc import Callable

from ._alignment import places_of
from ._json import dumps
from ._nodes import Node


class Matching:
    """Pairs the elements before an edit with those after it."""

    def __init__(self, old: list[Node], new: list[Node], has_moved: Callable[[Node, Node], bool]) -> None:
        """`has_moved` returns whether an old element has reappeared elsewhere, and so is not the new one."""
        self._old = old
        self._new = new
        self.sources: dict[Node, Node] = {}
        """The old element for each new one."""

        self._match_objects()
        self._match_unchanged_positions()
        self._match_ids()
        self._match_values()
        self._match_only_change(has_moved)

        self._drop_contradicted_ids()
        self._drop_shifted_values()

    def gone(self) -> list[Node]:
        kept = set(self.sources.values())
        return [source for source in self._old if source not in kept]

    def added(self) -> list[Node]:
        return [item for item in self._new if item not in self.sources and not item.origin]

    def _match_objects(self) -> None:
        own = set(self._old)
        self.sources.update((item, item.origin) for item in self._new if item.origin and item.origin in own)

    def _match_unchanged_positions(self) -> None:
        """If only one position has changed, equal elements cannot have taken each other's places."""
        if len(self._old) != len(self._new):
            return

        pairs = zip(self._old, self._new, strict=True)
        unchanged = {item: source for source, item in pairs if _is_unchanged(source, item)}
        if len(unchanged) >= len(self._old) - 1:
            self.sources.update(unchanged)

    def _match_ids(self) -> None:
        olds, gone, added = _by_unique_id(self._old), set(self.gone()), set(self.added())
        for element_id, item in _by_unique_id(self._new).items():
            if item in added and olds.get(element_id) in gone:
                self.sources[item] = olds[element_id]

    def _match_values(self) -> None:
        twins_by_text, copies_by_text = _by_text(self.gone()), _by_text(self.added())
        groups = [(twins, copies_by_text[text]) for text, twins in twins_by_text.items() if text in copies_by_text]
        for twins, copies in groups:
            self.sources.update(zip(copies, twins, strict=False))

        # The JSON cannot show which of several equal elements was added, removed or moved.
        order = [int(self.sources[item].step) for item in self._new if item in self.sources]
        is_reordered = order != sorted(order)
        for twins, copies in groups:
            may_be_confused = len(twins) > 1 and (is_reordered or len(twins) != len(copies))
            if may_be_confused and len({dumps(twin.stored) for twin in twins}) > 1:
                for twin in twins:
                    twin.require_declared()

    def _match_only_change(self, has_moved: Callable[[Node, Node], bool]) -> None:
        gone, added = self.gone(), self.added()
        if len(self._old) != len(self._new) or len(gone) != 1 or len(added) != 1:
            return

        source, item = gone[0], added[0]
        is_in_place = source.step == item.step and not source.is_reused
        if is_in_place and not _may_be_replaced(source, item) and not has_moved(source, item):
            self.sources[item] = source

    def _drop_contradicted_ids(self) -> None:
        """An edit that passes the content of one id to another may have renumbered copies."""
        changed = {item: old for item, old in self.sources.items() if not item.origin and item.content != old.content}
        vacated = [*(source for source in self.gone() if not source.is_reused), *changed.values()]
        old_contents = {source.content for source in vacated}
        new_contents = {item.content for item in (*self.added(), *changed)}

        for item, source in changed.items():
            if item.content in old_contents or source.content in new_contents:
                del self.sources[item]

    def _drop_shifted_values(self) -> None:
        """Among changes in place, a copy can get the former value of another element by chance."""
        if len(self._old) != len(self._new) or not self.added():
            return

        for item, source in list(self.sources.items()):
            if not item.origin and not item.id and item.step != source.step:
                del self.sources[item]


def _may_be_replaced(old: Node, successor: Node) -> bool:
    """Whether an element has another id, or has several members of which none is unchanged."""
    if old.id and successor.id:
        return old.id != successor.id

    members = {(name, member.text) for name, member in old.members.items() if member.json is not None}
    return len(members) > 1 and members.isdisjoint((name, member.text) for name, member in successor.members.items())


def _is_unchanged(source: Node, item: Node) -> bool:
    return item.origin is source if item.origin else not source.is_reused and source.text == item.text


def _by_unique_id(elements: list[Node]) -> dict[bytes, Node]:
    holders = places_of(element.id for element in elements)
    return {element_id: elements[places[0]] for element_id, places in holders.items() if element_id and not places[1:]}


def _by_text(elements: list[Node]) -> dict[bytes, list[Node]]:
    holders = places_of(element.text for element in elements)
    return {text: [elements[at] for at in places] for text, places in holders.items()}
