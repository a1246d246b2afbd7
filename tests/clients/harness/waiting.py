import time
from collections.abc import Callable, Iterator
from typing import Any

TIME_LIMIT = 240
"""The time after which a hanging scenario raises a TimeoutError."""


def wait_until(condition: Callable[[], Any]) -> Any:
    """Returns the first result of the condition that is true."""
    deadline = time.monotonic() + TIME_LIMIT
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError("The condition did not come true.")
        time.sleep(0.1)
    return result


def growing(seconds: float) -> Iterator[float]:
    """Yields 1, 3 and 9 times `seconds`, so that a scenario can retry with a longer TTL or timeout on a busy machine.

    The caller must leave its loop on success, because the scenario fails after the last value.
    """
    yield from (seconds, 3 * seconds, 9 * seconds)
    raise AssertionError(f"The client failed even with {9 * seconds} s.")
