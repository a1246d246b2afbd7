import asyncio
import math
import sys
from collections import OrderedDict
from functools import partial

from . import _timers
from ._runtime import Signal

_LIMIT_MIN = 256
# Each write in flight has an idempotency key, which takes an entry in every range that it writes. A group stores about
# 90,000 entries for all its clients, of which this many keys take 16,384 if the group has 16 ranges.
_LIMIT_MAX = 1024
# The limit grows with the round trip, so that it allows this many writes per second.
_RATE = 4000
# The shortest recent write stands for the round trip, because the others have also waited in the cluster's queues.
_ROUND_TRIP_AGE_MAX = 10
# If no write succeeds for this long, the running ones probably wait for an unavailable group. They then stop counting,
# so that they do not hold up the writes to other groups.
_STALL_TIME = 1
# The writes that have stopped counting keep their idempotency keys, so they need a limit too.
_UNCOUNTED_MAX = 8192
# With more sockets, `select` raises an error that stops the whole event loop.
_WINDOWS_SELECT_MAX = 512


class WriteLimiter:
    """Limits the writes in flight of one event loop. The others wait in order of arrival.

    Thousands of writes at once would time out together with unknown outcomes, and would use up the cluster's room for
    idempotency keys.
    """

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._waiting = OrderedDict[Signal, None]()
        self._running: set[Signal] = set()
        self._uncounted: set[Signal] = set()
        """The writes that are being retried or have stalled."""
        self._limit = _LIMIT_MIN
        # Without batches, each write needs a connection.
        self._limit_max = max(_LIMIT_MIN, int(min(_LIMIT_MAX, _open_files_max() / 2)))
        self._round_trip = math.inf
        self._measured_at = self._succeeded_at = -math.inf
        self._stall: _timers.Timer | None = None

    def try_enter(self, turn: Signal) -> bool:
        """Returns whether the write may start at once. The caller must call `leave` in any case."""
        if has_room := self._has_room():
            self._running.add(turn)
        return has_room

    async def wait(self, turn: Signal, seconds: float) -> bool:
        """Returns whether the write's turn has come in time."""
        self._waiting[turn] = None
        self._admit()
        return await turn.wait(seconds)

    def step_aside(self, turn: Signal) -> None:
        """Stops counting a write that is still in flight."""
        self._running.discard(turn)
        self._uncounted.add(turn)
        self._admit()

    def leave(self, turn: Signal) -> None:
        self._running.discard(turn)
        self._uncounted.discard(turn)
        if self._waiting:
            self._waiting.pop(turn, None)
            self._admit()

    def note_success(self, seconds: float) -> None:
        """Adapts the limit to the duration of a write's last attempt. The write's `leave` then admits others."""
        now = self._succeeded_at = _timers.now(self._loop)
        if seconds < self._round_trip or now >= self._measured_at + _ROUND_TRIP_AGE_MAX:
            self._round_trip, self._measured_at = seconds, now
            self._limit = min(max(int(seconds * _RATE), _LIMIT_MIN), self._limit_max)

    def next_round(self) -> int:
        """Returns how many writes at most will replace the running ones."""
        return self._limit if self._waiting else 0

    def _has_room(self) -> bool:
        return len(self._running) < self._limit and len(self._uncounted) < _UNCOUNTED_MAX

    def _admit(self) -> None:
        while self._waiting and self._has_room():
            turn, _ = self._waiting.popitem(last=False)
            self._running.add(turn)
            turn.set()
        if self._waiting and not self._stall:
            self._watch_for_stall(_timers.now(self._loop))

    def _watch_for_stall(self, since: float) -> None:
        seconds = since + _STALL_TIME - _timers.now(self._loop)
        self._stall = _timers.Timer(self._loop, seconds, partial(self._check_for_stall, since))

    def _check_for_stall(self, since: float) -> None:
        self._stall = None
        if not self._waiting:
            return
        if self._succeeded_at > since:
            self._watch_for_stall(self._succeeded_at)
            return

        self._uncounted |= self._running
        self._running.clear()
        self._limit, self._round_trip = _LIMIT_MIN, math.inf
        self._admit()


def _open_files_max() -> float:
    if sys.platform == "win32":
        is_selecting = isinstance(asyncio.get_running_loop(), asyncio.SelectorEventLoop)
        return _WINDOWS_SELECT_MAX if is_selecting else math.inf
    import resource

    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return math.inf if limit == resource.RLIM_INFINITY else limit
