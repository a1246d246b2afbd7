"""Decides which clients run a scenario. The short and the long form together run each scenario through all clients."""

import os
import zlib

from . import batching
from .scenario import Lane, Scenario

_PYTHON_FLAVOURS = ["blocking", "asyncio"]


def variants_of(scenario: Scenario) -> list[str]:
    """Returns flavours, or "together" for one run with all of them."""
    variants = ["together"] if scenario.together else scenario.flavours

    if batching.SETUP:
        is_slow = scenario.lane is Lane.WAITING or (scenario.together and scenario.lane is Lane.SECURE)
        return [] if is_slow else _one_of(scenario, variants, [*batching.FLAVOURS, "together"])

    once_per_language = [each for each in variants if each not in _PYTHON_FLAVOURS]
    once_per_language += _one_of(scenario, variants, _PYTHON_FLAVOURS)
    short = [] if scenario.is_long else once_per_language

    return short if os.environ["SUITE_FORM"] == "short" else [each for each in variants if each not in short]


def _one_of(scenario: Scenario, variants: list[str], wanted: list[str]) -> list[str]:
    """Selects by the scenario's name, so that the choice is stable and evenly spread."""
    candidates = [each for each in variants if each in wanted]

    return [candidates[zlib.crc32(scenario.name.encode()) % len(candidates)]] if candidates else []
