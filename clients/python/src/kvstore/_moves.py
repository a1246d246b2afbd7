"""Refuses an edit that may have moved a copy of an element, which would leave the undeclared members behind."""

from collections import Counter

from ._elements import Matching
from ._nodes import Node
from ._profiles import Profile, Profiler


class Moves:
    def __init__(self, profiler: Profiler) -> None:
        self._profiler = profiler
        self._missing: list[Profile] = []
        """The removed elements, and those that only their position has paired with a successor."""
        self._added: list[Node] = []
        self._has_moved_objects = False
        """Whether an object has left its array. A copy with a missing element's name may then have moved too."""

    def note_added(self, node: Node) -> None:
        self._added.append(node)

    def note_array(self, matching: Matching) -> None:
        gone = [matching.old[at] for at in matching.gone()]
        self._missing += (old for old in gone if not old.node.is_reused)
        self._has_moved_objects |= any(old.node.is_reused for old in gone)

        for at in matching.sources.keys() - matching.anchors.keys():
            old, new = matching.old[at], matching.new[at]
            if not old.is_anonymous and old.name not in new.names:
                self._missing.append(old)
                self._added.append(new.node)

    def check(self, before: Node) -> None:
        """Raises `UnclearElementError` if an element with undeclared members reappears elsewhere in the record."""
        if not self._added or not self._missing:
            return

        keys = Counter(self._profiler.profile(node).key for node in before.walk() if node.members)
        added = list(map(self._profiler.profile, self._added))
        added_keys, added_labels = {each.key for each in added}, set(map(_label, added))
        suspect_names = {each.name for each in added if self._has_moved_objects}

        for old in self._missing:
            has_moved_id = old.id and keys[old.key] == 1 and old.key in added_keys
            if has_moved_id or _label(old) in added_labels or old.name in suspect_names:
                old.node.require_declared()


def _label(profile: Profile) -> tuple[bytes, bytes]:
    """Each array may number its own elements, so an id counts together with the name."""
    return profile.key or profile.node.text, profile.name if profile.id else b""
