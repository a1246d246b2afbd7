import asyncio
import math
from collections import OrderedDict

from . import _timers
from ._runtime import Signal

_LIMIT_MIN = 16
# Each attempt that is not refused adds this much to the limit, which therefore doubles in six round trips.
_GROWTH = 1 / 8
# A refused attempt keeps its slot for the delay that the node asks for, but at most this long.
_HOLD_MAX = 0.1
# The limit is lifted this long after the last refused call was due for its retry. If calls still wait, it only rises
# by a step, which lets them pass the attempts that hang at an unavailable group.
_QUIET_TIME = 1
_QUIET_STEP = 256


class RetryBudget:
    """Limits the attempts in flight of one event loop while nodes throttle it. The others wait in order of arrival.

    Refusals halve the limit, and keep their slots for a while. However many calls there are, a node that refuses
    everything therefore receives only about 160 attempts per second.
    """

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._waiting = OrderedDict[Signal, None]()
        self._limit = math.inf
        self._in_flight = 0
        self._held = 0
        """The slots of refused attempts."""
        self._quiet_at = -math.inf
        self._quiet_timer: _timers.Timer | None = None

    def try_enter(self) -> bool:
        """Returns whether the attempt may start at once. If so, the caller must call `leave`."""
        if self._limit < math.inf:
            if self._waiting:
                return False
            if self._is_quiet():
                self._limit = math.inf
            elif not self._has_room():
                return False
        self._in_flight += 1
        return True

    async def wait(self, turn: Signal, seconds: float) -> bool:
        """Returns whether the attempt's turn has come in time. If so, the caller must call `leave`."""
        self._waiting[turn] = None
        self._admit()
        has_turn = False
        try:
            has_turn = await turn.wait(seconds)
            return has_turn
        finally:
            if turn in self._waiting:
                del self._waiting[turn]
            elif not has_turn:
                self.leave()

    def leave(self, retry_after: float = 0) -> None:
        """Frees an attempt's slot. `retry_after` is the delay that a node has asked for if it throttles the call."""
        if retry_after:
            self._hold(retry_after)
        else:
            self._limit += _GROWTH
        self._in_flight -= 1
        if self._waiting:
            self._admit()

    def _hold(self, retry_after: float) -> None:
        # The refusals that arrive during one hold have the same cause, so only the first lowers the limit.
        if not self._held:
            self._limit = max(min(self._limit, self._in_flight) / 2, _LIMIT_MIN)
            _timers.Timer(self._loop, min(retry_after, _HOLD_MAX), self._release_held)
        self._held += 1
        self._quiet_at = _timers.now(self._loop) + min(retry_after, _QUIET_TIME) + _QUIET_TIME

    def _release_held(self) -> None:
        self._held = 0
        self._admit()

    def _has_room(self) -> bool:
        return self._in_flight + self._held + 1 <= self._limit

    def _is_quiet(self) -> bool:
        return _timers.now(self._loop) >= self._quiet_at

    def _admit(self) -> None:
        while self._waiting and self._has_room():
            turn, _ = self._waiting.popitem(last=False)
            self._in_flight += 1
            turn.set()
        if self._waiting and not self._quiet_timer:
            self._quiet_timer = _timers.Timer(self._loop, _QUIET_TIME, self._raise_limit_if_quiet)

    def _raise_limit_if_quiet(self) -> None:
        self._quiet_timer = None
        if self._is_quiet():
            self._limit = max(self._limit, self._in_flight) + _QUIET_STEP
        self._admit()
