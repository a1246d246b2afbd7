import math
import sys
import time
from collections.abc import Callable
from importlib.util import module_from_spec

monotonic: Callable[[], float] = module_from_spec(time.__spec__).monotonic
"""`time.monotonic` from a second instance of its module, because freezegun replaces every reference to the first."""


def now() -> float:
    """Returns a monotonic time. Unlike `time.monotonic`, it advances while the machine is suspended."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    if sys.platform == "darwin":
        return time.clock_gettime(time.CLOCK_MONOTONIC)
    return monotonic()


def after(seconds: float | None) -> float:
    """Returns the deadline of a wait. None means no limit."""
    return math.inf if seconds is None else now() + seconds


def until(deadline: float) -> float:
    """Returns the time that is left. It is at most a day, because the system's timers cannot wait forever."""
    return min(max(deadline - now(), 0), 86_400)
