"""Finds the stored form of each element that a model has read."""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator
from typing import Any, TypeVar

K = TypeVar("K", bound=Hashable)


def align(stored: list[Any], before: list[Any], distinct: int) -> list[Any]:
    """Returns the stored elements in the order of the model, which a set changes, or none if they cannot be matched.

    An element is recognized by the values that the model has written exactly as they are stored. `distinct` is the
    number of different elements in `before`.
    """
    if len(stored) != len(before):
        return []
    paths: dict[tuple[int, str], int] = {}
    traits = [[list(_traits_of(item, -1, paths)) for item in items] for items in (stored, before)]
    counts = [Counter(trait for item in items for trait in item) for items in traits]
    candidates, wanted = (
        places_of(tuple(sorted(trait for trait in item if counts[0][trait] == counts[1][trait])) for item in items)
        for items in traits
    )
    if any(len(places) != len(candidates[signature]) for signature, places in wanted.items()):
        return []
    order = {at: candidates[signature][rank] for signature, places in wanted.items() for rank, at in enumerate(places)}
    # Elements with one signature are paired in order, which is unfounded if the model has another order.
    if len(wanted) < distinct and any(at != source for at, source in order.items()):
        return []
    return [stored[order[at]] for at in range(len(before))]


def _traits_of(value: Any, path: int, paths: dict[tuple[int, str], int]) -> Iterator[tuple[int, str]]:
    """Returns each scalar in a value with the number that `paths` gives to its path."""
    if isinstance(value, dict):
        for name, member in value.items():
            yield from _traits_of(member, paths.setdefault((path, name), len(paths)), paths)
    elif isinstance(value, list):
        for item in value:
            yield from _traits_of(item, path, paths)
    else:
        yield path, repr(value)


def places_of(keys: Iterable[K]) -> defaultdict[K, list[int]]:
    places = defaultdict[K, list[int]](list)
    for at, key in enumerate(keys):
        places[key].append(at)
    return places
