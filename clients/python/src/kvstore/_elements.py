"""Finds the element that each element of an edited array continues. docs/guide/records.md has the rules."""

from collections import Counter

from ._alignment import places_of
from ._profiles import Profile
from ._renumbering import find_renumbered, is_renumbered_in_place


class Matching:
    """Pairs the elements before an edit with those after it, from the strongest evidence to the weakest."""

    def __init__(self, old: list[Profile], new: list[Profile]) -> None:
        self.old = old
        self.new = new
        self.has_shrunk = len(new) < len(old)
        self.sources: dict[int, int] = {}
        """The old position for each new one."""
        self.holders = Counter(value for profile in old for value in {*profile.values, profile.name})
        """The number of old elements that have each value or name."""

        self._match_objects()
        self.untraced_old = self.gone()
        self.untraced_new = self.added()
        """The positions that the identity of the objects has not decided."""

        self._match_renumbered_in_place()
        self.renumbered = self._match_keys()
        """The old positions whose ids and other values point to different elements."""
        self._match_equals()

        self.anchors = dict(self.sources)
        """The pairs that do not rest on their position."""
        self.is_in_place = not self.has_shrunk and self._keeps_positions()
        """Whether the edit may have done nothing but change and append elements."""
        self._match_positions()

        self.old_gaps = _gaps(len(old), {source: source for source in self.anchors.values()})
        self.new_gaps = _gaps(len(new), self.anchors)
        """Two elements with the same gap follow the same anchor."""

    def gone(self) -> list[int]:
        kept = set(self.sources.values())
        return [at for at in range(len(self.old)) if at not in kept]

    def added(self) -> list[int]:
        return [at for at, profile in enumerate(self.new) if at not in self.sources and not profile.node.origin]

    def _keeps_positions(self) -> bool:
        return all(at == source for at, source in self.sources.items())

    def _match_objects(self) -> None:
        positions = {profile.node: at for at, profile in enumerate(self.old)}
        for at, profile in enumerate(self.new):
            if profile.node.origin in positions:
                self.sources[at] = positions[profile.node.origin]

    def _match_renumbered_in_place(self) -> None:
        if self.untraced_old == self.untraced_new and is_renumbered_in_place(self.old, self.new):
            self.sources.update(zip(self.untraced_new, self.untraced_old, strict=True))

    def _match_keys(self) -> set[int]:
        gone, added = self.gone(), self.added()
        olds, news = places_of(self.old[at].key for at in gone), places_of(self.new[at].key for at in added)
        unique = [key for key, places in olds.items() if key and len(places) == len(news[key]) == 1]
        pairs = {added[news[key][0]]: gone[olds[key][0]] for key in unique}

        renumbered = find_renumbered(self.old, self.new, pairs)
        sources = set(renumbered.values())
        for at, source in pairs.items():
            is_contradicted = at in renumbered or source in sources
            if not is_contradicted and (self.old[source].id or _keeps_first_member(self.old[source], self.new[at])):
                self.sources[at] = source
        return sources

    def _match_equals(self) -> None:
        gone, added = self.gone(), self.added()
        news = places_of(self.new[at].node.text for at in added)

        for text, ranks in places_of(self.old[at].node.text for at in gone).items():
            twins, copies = [gone[rank] for rank in ranks], [added[rank] for rank in news[text]]
            # If the number of equal elements has changed, those that stayed in their positions come first.
            staying = set(twins) & set(copies) if len(twins) != len(copies) else set()
            self.sources.update((at, at) for at in staying)
            self.sources.update(zip(sorted(set(copies) - staying), sorted(set(twins) - staying), strict=False))

    def _match_positions(self) -> None:
        for at in sorted(set(self.gone()) & set(self.added())):
            if self._is_changed_copy(self.old[at], self.new[at]):
                self.sources[at] = at

    def _is_changed_copy(self, old: Profile, new: Profile) -> bool:
        keeps_own_name = old.name in new.names and self.holders[old.name] == 1
        if old.has_other_id(new):
            return not self.has_shrunk and (keeps_own_name or (self.is_in_place and old.values == new.values))
        if keeps_own_name or old.node.is_reused or self.has_shrunk:
            return keeps_own_name

        if self.is_in_place:
            has_only_position = old.is_anonymous and new.is_anonymous and len(self.new) == len(self.old)
            return has_only_position or bool(old.values & new.values)
        return any(self.holders[value] == 1 for value in old.significant & new.values)


def _gaps(length: int, anchors: dict[int, int]) -> list[int]:
    """Returns, for each position, the old position of the last anchor up to it."""
    gaps, last = [], -1
    for at in range(length):
        last = anchors.get(at, last)
        gaps.append(last)
    return gaps


def _keeps_first_member(old: Profile, new: Profile) -> bool:
    """A number in the first place, such as that of a line, may be the true identity."""
    name, first = next((name, member) for name, member in old.node.json.items() if member is not None)
    return isinstance(first, dict | list) or bool(first == new.node.json.get(name))
