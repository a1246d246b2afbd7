"""Combines two atomic updates of one key, because a commit can write each key only once."""

from typing import Any

from ._json import dumps, loads_exactly
from ._wire import Json


def combine(first: Json, second: Json) -> Json | None:
    """Returns one update with the effect of both, or None if there is none."""
    if any(first.get(name) != second.get(name) for name in ("ttlMs", "lease", "initialTtlMs")):
        return None
    change: Json
    match first, second:
        case {"numberedPut": one}, {"numberedPut": other} if one["prefixBase64"] == other["prefixBase64"]:
            values = one.get("values") or [{"valueBase64": one["valueBase64"]}]
            values.append({"valueBase64": other["valueBase64"]})
            change = {"numberedPut": {"prefixBase64": one["prefixBase64"], "values": values}}
        case {"increment": one}, {"increment": other}:
            change = {"increment": one + other}
            for name, tightest in (("min", max), ("max", min)):
                bounds = [None if first[name] is None else first[name] + other, second[name]]
                change[name] = tightest((bound for bound in bounds if bound is not None), default=None)
        case {"keepMin": one}, {"keepMin": other}:
            change = {"keepMin": min(one, other)}
        case {"keepMax": one}, {"keepMax": other}:
            change = {"keepMax": max(one, other)}
        case {"jsonPatch": one}, {"jsonPatch": other}:
            change = {"jsonPatch": one + other}
        case {"mergePatch": one}, {"mergePatch": other}:
            if (patch := _combine_patches(loads_exactly(dumps(one)), loads_exactly(dumps(other)))) is None:
                return None
            change = {"mergePatch": patch}
        case _:
            return None
    return first | change


def _combine_patches(first: Any, second: Json) -> Json | None:
    """A merge patch cannot express that an object replaces a member instead of being merged with it."""
    if not isinstance(first, dict):
        return None
    combined = first | second
    for name in first.keys() & second.keys():
        if isinstance(second[name], dict):
            combined[name] = _combine_patches(first[name], second[name])
            if combined[name] is None:
                return None
    return combined
