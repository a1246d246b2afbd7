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

    Both dictionaries have the old position for each new one.
    """
    shared = {at: len(old[source].values & new[at].values) for at, source in pairs.items()}
    targets = {source: at for at, source in pairs.items()}
    olds, news = places_of(profile.name for profile in old), places_of(profile.name for profile in new)
    keeps_ids = all(one.id == other.id for one, other in zip(old, new, strict=False))

    renumbered = {}
    for name, places in olds.items():
        if len(places) == len(news[name]) == 1:
            [source], [at] = places, news[name]
            by_id = max(shared.get(at, -1), shared.get(targets.get(source, -1), -1))
            # Numbers often pass from one element to the next, as ranks do. They count only if ids have closed a gap.
            is_telling = bool(old[source].labels) or (keeps_ids and len(new) < len(old))
            by_name = len(old[source].values & new[at].values)
            if is_telling and old[source].has_other_id(new[at]) and 0 <= by_id < by_name:
                renumbered[at] = source

    # A single value, such as a status, can pass to another element without any exchange of elements.
    is_exchange = set(renumbered) == set(renumbered.values())
    is_single = all(old[source].is_anonymous for source in renumbered.values())
    return {} if keeps_ids and len(old) == len(new) and is_single and not is_exchange else renumbered
