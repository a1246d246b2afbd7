"""The timers of the asyncio client. They keep to real time, because the cluster does.

freezegun replaces `time.monotonic` in an application's tests, and thereby stops the timers of the event loop. No call
would then be retried or time out, and no lease would be renewed.
"""

import asyncio
import contextvars
import math
import threading
import time
from collections.abc import AsyncIterator, Callable, Collection
from contextlib import asynccontextmanager, suppress
from functools import partial
from types import BuiltinFunctionType
from typing import Any, TypeVar

from . import _clock

F = TypeVar("F", bound=asyncio.Future[Any])


def now(loop: asyncio.AbstractEventLoop) -> float:
    """Returns the time that the event loop has unless it is frozen."""
    return _clock.monotonic() if _is_frozen() else loop.time()


class Timer:
    """Calls back in the event loop, without the context variables of its creator."""

    def __init__(self, loop: asyncio.AbstractEventLoop, seconds: float, callback: Callable[[], object]) -> None:
        self._loop = loop
        self._callback: Callable[[], object] | None = callback
        self._due_at = _clock.monotonic() + seconds
        self._pending = self._schedule(seconds)

    def cancel(self) -> None:
        self._callback = None
        self._pending.cancel()

    def _schedule(self, seconds: float) -> asyncio.TimerHandle | threading.Timer:
        if not _is_frozen():
            return self._loop.call_later(seconds, self._fire, context=contextvars.Context())

        thread = threading.Timer(min(seconds, threading.TIMEOUT_MAX), self._wake_loop)
        thread.daemon = True
        thread.start()
        return thread

    def _wake_loop(self) -> None:
        # The timer can outlast the event loop.
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._fire, context=contextvars.Context())

    def _fire(self) -> None:
        if not self._callback:
            return

        # A frozen clock starts at its date, which makes all earlier timers of the event loop due.
        if _is_frozen() and (left := self._due_at - _clock.monotonic()) > 0:
            self._pending = self._schedule(left)
        else:
            self._callback()


async def wait_for_any(tasks: Collection[F], seconds: float | None) -> list[F]:
    """Waits until a task has finished or the time has passed, and returns the finished tasks."""
    loop = asyncio.get_running_loop()
    elapsed = loop.create_future()
    timer = None if seconds is None else Timer(loop, seconds, elapsed.cancel)
    awaited: list[asyncio.Future[Any]] = [*tasks, elapsed]
    try:
        await asyncio.wait(awaited, return_when=asyncio.FIRST_COMPLETED)
    finally:
        if timer:
            timer.cancel()
    return [task for task in tasks if task.done()]


@asynccontextmanager
async def timeout(seconds: float) -> AsyncIterator[None]:
    """Works like `asyncio.timeout`."""
    async with asyncio.timeout(None) as scope:
        timer = Timer(asyncio.get_running_loop(), seconds, partial(scope.reschedule, -math.inf))
        try:
            yield
        finally:
            timer.cancel()


def _is_frozen() -> bool:
    return not isinstance(time.monotonic, BuiltinFunctionType)
