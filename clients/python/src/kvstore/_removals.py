"""Checks that the elements that are missing after an edit were removed, and not changed into the added ones."""

from ._elements import Matching
from ._profiles import Profile


class Removals:
    def __init__(self, matching: Matching) -> None:
        self._matching = matching
        added = {at: matching.new[at] for at in matching.added()}
        self._added = added
        self._copies = set(matching.untraced_new)
        self._has_shifted_copies = any(matching.anchors.get(at, at) != at for at in self._copies)

        self._keys = {profile.key for profile in added.values() if profile.key}
        self._have_ids = all(profile.id for profile in added.values())
        self._gaps = {matching.new_gaps[at] for at in added}
        self._gap_values = {(matching.new_gaps[at], value) for at in added for value in added[at].values}
        self._contents = {_content(added[at], matching.new_gaps[at]) for at in added}

        # A value that a remaining element has as well is no evidence.
        self._common = {value for at in matching.sources.values() for value in matching.old[at].values}
        self._new_values = {value for profile in added.values() for value in profile.values} - self._common

    def possibly_changed(self) -> list[int]:
        return [at for at in self._matching.gone() if self._may_continue(at)]

    def _may_continue(self, at: int) -> bool:
        old = self._matching.old[at]
        if old.node.is_reused:
            return False
        if at in self._matching.renumbered or old.key in self._keys:
            return True
        if not self._added:
            return False

        if old.id and self._have_ids:
            return self._may_have_new_id(at)
        return self._shares_evidence(at) or self._may_have_left_no_evidence(at)

    def _may_have_new_id(self, at: int) -> bool:
        """Another id marks a new element, unless nothing else differs."""
        old, gap = self._matching.old[at], self._matching.old_gaps[at]
        return _content(old, gap) in self._contents and not old.significant.isdisjoint(self._new_values)

    def _shares_evidence(self, at: int) -> bool:
        old, gap = self._matching.old[at], self._matching.old_gaps[at]
        successor = self._matching.new[at].values if at in self._copies else set()
        return (
            not old.significant.isdisjoint(self._new_values)
            or not self._common.issuperset(old.significant & successor)
            or any((gap, value) in self._gap_values for value in old.values)
        )

    def _may_have_left_no_evidence(self, at: int) -> bool:
        """Whether the edit may have changed every value of the element."""
        old, gap = self._matching.old[at], self._matching.old_gaps[at]
        is_replaced = at in self._added and not self._matching.has_shrunk
        return is_replaced or not old.labels or (old.is_anonymous and (gap in self._gaps or self._has_shifted_copies))


def _content(profile: Profile, gap: int) -> tuple[int | None, frozenset[bytes]]:
    """A new element often repeats a single value, such as a status, so that value counts only in the same gap."""
    return gap if profile.is_anonymous else None, frozenset(profile.values)
