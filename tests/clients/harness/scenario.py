from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum

from .drivers import FLAVOURS
from .stage import Stage

Body = Callable[[Stage], None]


class Lane(Enum):
    """A thread pool that scenarios share. The value is its number of threads."""

    QUICK = 4
    WAITING = 100
    """The scenario mostly waits for a TTL, a timeout or a keyspace that others use too."""
    SECURE = 1
    """The scenario has the secure cluster, or the ports of `Sites`, to itself."""


@dataclass(frozen=True)
class Scenario:
    body: Body
    flavours: list[str]
    lane: Lane
    together: bool
    is_long: bool

    @property
    def name(self) -> str:
        return self.body.__name__


SCENARIOS: list[Scenario] = []


def scenario(
    lane: Lane = Lane.QUICK, *, lacking: str = "", together: bool = False, is_long: bool = False
) -> Callable[[Body], Body]:
    """Registers a scenario.

    Args:
        lacking: A flavour that does not have the feature.
        together: Runs the scenario once with the drivers of all flavours, because it does something expensive.
        is_long: Leaves the scenario to the long form of the suite, because it needs much CPU time or a fast machine.
    """

    def register(body: Body) -> Body:
        SCENARIOS.append(Scenario(body, [each for each in FLAVOURS if each != lacking], lane, together, is_long))
        return body

    return register
