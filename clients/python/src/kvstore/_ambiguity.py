"""Finds the elements of an edited array whose fate the JSON leaves open, because two different edits explain it."""

from collections.abc import Iterator

from ._alignment import places_of
from ._elements import Matching
from ._json import dumps
from ._profiles import Profile
from ._removals import Removals
from ._rivals import Rivals


def unclear_elements(matching: Matching) -> list[Profile]:
    """An element is also unclear if it could be mistaken for an unclear one."""
    doubtful = [*Rivals(matching).contested(), *Removals(matching).possibly_changed()]
    keys = {matching.old[at].key for at in doubtful}
    namesakes = [at for at in matching.untraced_old if matching.old[at].key in keys]
    return [matching.old[at] for at in (*namesakes, *_confused_twins(matching))]


def _confused_twins(matching: Matching) -> Iterator[int]:
    """The JSON cannot show which of several equal elements was added, removed or moved."""
    kept = [matching.sources[at] for at in sorted(matching.sources)]
    is_reordered, continued = kept != sorted(kept), set(kept)
    has_same_length = len(matching.old) == len(matching.new)
    news = places_of(matching.new[at].node.text for at in matching.untraced_new)

    for text, ranks in places_of(matching.old[at].node.text for at in matching.untraced_old).items():
        twins, copies = [matching.untraced_old[rank] for rank in ranks], len(news[text])
        all_stay = matching.is_in_place and continued.issuperset(twins) and (has_same_length or copies >= len(twins))
        if all_stay or continued.isdisjoint(twins):
            continue

        may_be_confused = len(twins) > 1 and (copies < len(twins) or is_reordered)
        if copies > len(twins) or (may_be_confused and len({dumps(matching.old[at].node.stored) for at in twins}) > 1):
            yield from twins
