"""Detects that an edit has given the id of one array element to another."""

from ._alignment import places_of
from ._profiles import Profile


def is_renumbered_in_place(old: list[Profile], new: list[Profile]) -> bool:
    """Whether only ids have changed, and no rearrangement explains that as well."""
    if len(old) != len(new) or any(one.values != other.values for one, other in zip(old, new, strict=True)):
        return False

    has_new_ids = {profile.id for profile in old} != {profile.id for profile in new}
    return has_new_ids and any(profile.values != old[0].values for profile in old)


def find_renumbered(old: list[Profile], new: list[Profile], pairs: dict[int, int]) -> dict[int, int]:
    """Returns the pairs with one name and two ids that share more values than the `pairs` of equal keys do.

    Both dictionaries have the old position for each new one. If all ids keep their positions, the edit is a change
    in place.
    """
    keeps_ids = all(one.id == other.id for one, other in zip(old, new, strict=False))
    if keeps_ids and len(old) == len(new):
        return {}

    shared = {at: len(old[source].values & new[at].values) for at, source in pairs.items()}
    targets = {source: at for at, source in pairs.items()}
    olds, news = places_of(profile.name for profile in old), places_of(profile.name for profile in new)
    closes_gap = keeps_ids and len(new) < len(old)
    is_permutation = len(pairs) == len(old) == len(new)

    renumbered = {}
    for name, places in olds.items():
        if len(places) == len(news[name]) == 1:
            [source], [at] = places, news[name]
            by_id = max(shared.get(at, -1), shared.get(targets.get(source, -1), -1))
            by_name = len(old[source].values & new[at].values)
            # A rank or a single status often passes from one element to the next, so the ids must confirm it.
            is_telling = closes_gap or (bool(old[source].labels) and (by_name > 1 or is_permutation))
            if is_telling and old[source].has_other_id(new[at]) and 0 <= by_id < by_name:
                renumbered[at] = source
    return renumbered
