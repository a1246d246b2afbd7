import asyncio
import json
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from . import _clock, _timers
from ._call import Call
from ._errors import KvError
from ._json import dumps
from ._reply import Reply
from ._wire import KEY_ENCODING, Json

Send = Callable[[Call, float], Awaitable[Reply]]
"""Sends a call with its retries, within a timeout."""

# The most writes that a node takes in one request. A write counts once for each KiB that it has begun.
_WEIGHT_MAX = 250
# A patch can return 1 MiB, and a node refuses the results of a request beyond 16 MiB.
_PATCH_WEIGHT = 31
_VALUE_BYTES_MAX = 16 << 10
# The part of its timeout for which a call waits for its turn. A later start would risk an unknown outcome.
_QUEUED_SHARE = 0.8


@dataclass(slots=True)
class _Waiter:
    call: Call
    deadline: float
    turn: asyncio.Future[Reply | None]
    """Has the reply if the call has shared a request, and None when the call may send its own."""
    write: bytes = b""
    """The call as an element of the member `writes`, unless it needs a request of its own."""
    weight: int = _WEIGHT_MAX + 1
    is_sent: bool = False


@dataclass(slots=True)
class _Line:
    """The unfinished calls on one key. Either reads are running, or one request with writes."""

    is_reading: bool
    running: int = 1
    waiting: deque[_Waiter] = field(default_factory=deque)


class KeyOrder:
    """Makes the calls on one key take effect in the order in which they were started.

    A call waits until the earlier ones have finished with all their retries, except that consecutive reads run
    together. Consecutive writes that have waited share one request, which the node applies in order, so a hot key needs
    only one consensus round for many writes.
    """

    def __init__(self, start: Callable[[Coroutine[Any, Any, None]], object]) -> None:
        self._loop = asyncio.get_running_loop()
        self._start = start
        self._lines: dict[str, _Line] = {}

    async def run(self, key: str, call: Call, timeout: float, send: Send, send_shared: Send) -> Reply:
        """Sends a call in its turn. `key` is the path of its key."""
        if not (line := self._lines.get(key)):
            line = self._lines[key] = _Line(is_reading=not call.is_write)
        elif line.is_reading and not call.is_write and not line.waiting:
            line.running += 1
        else:
            waiter = _Waiter(call, _clock.after(timeout), self._loop.create_future())
            if reply := await self._wait(key, line, waiter, timeout * _QUEUED_SHARE, send_shared):
                return reply
            timeout = _clock.until(waiter.deadline)

        try:
            if not timeout:
                raise _queued_error()
            return await send(call, timeout)
        finally:
            self._leave(key, line, send_shared)

    async def _wait(self, key: str, line: _Line, waiter: _Waiter, seconds: float, send: Send) -> Reply | None:
        _prepare_sharing(waiter)
        line.waiting.append(waiter)
        timer = _timers.Timer(self._loop, seconds, partial(_time_out, waiter))
        try:
            return await waiter.turn
        except asyncio.CancelledError:
            # The task can be cancelled after it has been given its turn.
            turn = waiter.turn
            if turn.done() and not turn.cancelled() and not turn.exception() and not turn.result():
                self._leave(key, line, send)
            raise
        finally:
            timer.cancel()

    def _leave(self, key: str, line: _Line, send: Send) -> None:
        line.running -= 1
        if line.running > 0:
            return
        if line.waiting:
            self._advance_soon(key, line, send)
        else:
            del self._lines[key]

    def _advance_soon(self, key: str, line: _Line, send: Send) -> None:
        """The callers that have just been answered can still join the next request."""
        line.is_reading = False
        # A task that was left pending is finalized after its loop has been closed.
        if not self._loop.is_closed():
            self._loop.call_soon(self._advance, key, line, send)

    def _advance(self, key: str, line: _Line, send: Send) -> None:
        if not (waiters := _take_next(line.waiting)):
            del self._lines[key]
        elif len(waiters) > 1 and waiters[0].call.is_write:
            for waiter in waiters:
                waiter.is_sent = True
            self._start(self._share(key, line, waiters, send))
        else:
            line.running = len(waiters)
            line.is_reading = not waiters[0].call.is_write
            for waiter in waiters:
                waiter.turn.set_result(None)

    async def _share(self, key: str, line: _Line, waiters: list[_Waiter], send: Send) -> None:
        body = b'{"writes":[%b]}' % b",".join(waiter.write for waiter in waiters)
        call = Call("writes", "PATCH", key, body, KEY_ENCODING, is_write=True)
        try:
            reply = await send(call, _clock.until(waiters[0].deadline))
            for waiter, result in zip(waiters, json.loads(reply.content)["results"], strict=True):
                _answer(waiter, reply, result)
        except Exception as error:
            unanswered = [waiter for waiter in waiters if not waiter.turn.done()]
            if isinstance(error, KvError) and not error.outcome_unknown:
                # One of the writes may be the cause, so each gets a request of its own.
                for waiter in reversed(unanswered):
                    waiter.is_sent = False
                    waiter.weight = _WEIGHT_MAX + 1
                    line.waiting.appendleft(waiter)
            else:
                for waiter in unanswered:
                    waiter.turn.set_exception(error)
        except asyncio.CancelledError:
            for waiter in waiters:
                waiter.turn.cancel()
            raise
        finally:
            self._advance_soon(key, line, send)


def _take_next(waiting: deque[_Waiter]) -> list[_Waiter]:
    """Removes the calls that run next: consecutive reads, consecutive writes that can share a request, or one call."""
    taken: list[_Waiter] = []
    weight = 0
    while waiting:
        if not (waiter := waiting[0]).turn.done():
            weight += waiter.weight
            if taken and (weight > _WEIGHT_MAX if taken[0].call.is_write else waiter.call.is_write):
                break
            taken.append(waiter)
        waiting.popleft()
    return taken


def _prepare_sharing(waiter: _Waiter) -> None:
    call = waiter.call
    # The caller may change a patch while its call waits.
    if isinstance(call.body, dict):
        update, call.body = call.body, dumps(call.body)
    else:
        update = {}
    if call.method not in ("PUT", "PATCH", "DELETE") or call.headers or "fenceLock" in call.query:
        return
    if len(call.body or b"") > _VALUE_BYTES_MAX:
        return

    expiry = {name: value for name, value in call.query.items() if value is not None and name not in KEY_ENCODING}
    write: Json = {"delete": {}}
    if call.method == "PUT":
        write = {"put": {"valueBase64": call.body} | expiry}
    elif call.method == "PATCH":
        write = {"update": update | expiry}
    waiter.write = dumps(write)
    is_patch = "mergePatch" in update or "jsonPatch" in update
    waiter.weight = len(waiter.write) // 1024 + 1 + (_PATCH_WEIGHT if is_patch else 0)


def _answer(waiter: _Waiter, shared: Reply, result: Json) -> None:
    """Gives a write the reply that a request of its own would have had."""
    if waiter.turn.done():
        return
    if problem := result.get("error"):
        waiter.turn.set_exception(KvError.from_problem(problem))
        return
    headers, content = {b"etag": result["revision"].encode()}, json.dumps(result).encode()
    waiter.turn.set_result(Reply(shared.endpoint, shared.sent_at, shared.status, headers, content))


def _time_out(waiter: _Waiter) -> None:
    if not waiter.is_sent and not waiter.turn.done():
        waiter.turn.set_exception(_queued_error())


def _queued_error() -> KvError:
    detail = "The call was not sent, because earlier calls of this client on the same key did not finish in time."
    return KvError("DEADLINE_EXCEEDED", detail)
