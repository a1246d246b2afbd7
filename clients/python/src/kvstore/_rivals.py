"""Checks the pairs of array elements that rest on their position against all other possible pairs."""

from collections import defaultdict
from collections.abc import Iterator

from ._elements import Matching

# A value that more changed elements have points to none of them. The limit keeps the search linear.
_HOLDERS_MAX = 16


class Rivals:
    def __init__(self, matching: Matching) -> None:
        self._matching = matching
        old, new = matching.old, matching.new
        self._changed = [at for at in matching.untraced_new if at not in matching.anchors]
        self._fits = {at: old[at].resemblance(new[at]) for at in self._changed if at in matching.sources}
        self._names = {name for at in self._changed for name in new[at].names}

        self._holders = defaultdict[bytes, list[int]](list)
        for at in set(matching.untraced_old).difference(matching.anchors.values()):
            if not old[at].node.is_reused:
                for value in old[at].values:
                    self._holders[value].append(at)

    def contested(self) -> Iterator[int]:
        """Returns the old positions for which another pairing is at least as plausible."""
        for at in self._changed:
            holders = (self._holders[value] for value in self._matching.new[at].values)
            rivals = {rival for places in holders if len(places) <= _HOLDERS_MAX for rival in places} - {at}

            for rival in rivals:
                if self._fits_better(rival, at) or self._passes_on_name(rival, at):
                    yield from (rival, at) if at in self._fits else (rival,)

    def _fits_better(self, rival: int, at: int) -> bool:
        current = [self._fits[each] for each in (rival, at) if each in self._fits]
        if not current:
            return False

        # After the same anchor, an insertion or a removal may have shifted the element, so a tie is enough.
        may_have_shifted = len(current) == 1 and self._matching.old_gaps[rival] == self._matching.new_gaps[at]
        fit = self._matching.old[rival].resemblance(self._matching.new[at])
        return fit > max(current) or (may_have_shifted and fit == max(current))

    def _passes_on_name(self, rival: int, at: int) -> bool:
        """Whether an element has taken the name of a rival, and another element has taken its own."""
        if at not in self._fits:
            return False

        matching = self._matching
        taken, passed, names = matching.old[rival].name, matching.old[at].name, matching.new[at].names
        are_unique = matching.holders[taken] == matching.holders[passed] == 1
        return are_unique and taken in names and passed not in names and passed in self._names
