import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from . import _clock
from ._batch_format import BYTES_MAX, CONTENT_TYPE, ITEMS_MAX, FrameReader
from ._batch_route import BatchRoute
from ._failures import is_throttling, response_error
from ._reply import Reply
from ._response import Response
from ._settings import Endpoint

# How long the end of a response is awaited after its last frame, in order to reuse the connection.
_END_WAIT_MAX = 1


@dataclass(frozen=True)
class Broken:
    """The connection has failed, or the call's time has passed."""

    cause: OSError
    was_sent: bool
    has_response: bool


@dataclass(frozen=True)
class Refused:
    """The batch has received an ordinary response, whose status says nothing about the call."""

    may_have_run: bool


Outcome = Reply | Broken | Refused | None
"""None means that the call has not been sent, and must travel alone."""
Answer = asyncio.Future[Outcome]
Spawn = Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]]


class Batch:
    """One request that carries several calls. Each call ends with its own frame, deadline or cancellation.

    A task of the runtime sends the request and reads the response, because any caller can be cancelled. The same task
    enforces the deadlines, so after the event loop was blocked, it reads what has arrived before it reports a timeout.
    """

    def __init__(self, route: BatchRoute, endpoint: Endpoint, token: str | None) -> None:
        self._route = route
        self._endpoint = endpoint
        self._token = token
        self._items: dict[Answer, bytes] = {}
        self._size = 0
        self._deadlines: dict[Answer, float] = {}
        """The calls that still wait."""
        self._unanswered: dict[int, Answer] = {}
        """The sent items without a frame, by their index. It includes those that nobody waits for any more."""
        self._was_sent = self._has_response = self._has_frame = False
        self._task: asyncio.Task[None] | None = None

    def has_room_for(self, item: bytes) -> bool:
        return len(self._items) < ITEMS_MAX and self._size + len(item) <= BYTES_MAX

    def add(self, answer: Answer, item: bytes, deadline: float) -> None:
        self._items[answer] = item
        self._size += len(item)
        self._deadlines[answer] = deadline

    def abandon(self, answer: Answer) -> None:
        """Forgets a cancelled call. If it was the last one that waited, the connection is closed."""
        if self._deadlines.pop(answer, None) is not None and not self._deadlines and self._task:
            self._task.cancel()

    def start(self, spawn: Spawn) -> None:
        if len(self._deadlines) < 2:
            self._finish_all(None)
            return
        self._task = spawn(self._run())
        # A task that is cancelled before its first step runs none of its own handlers.
        self._task.add_done_callback(self._release_callers)

    async def _run(self) -> None:
        limit = _clock.after(self._route.attempt_timeout)
        earliest = min([limit, *self._deadlines.values()])
        try:
            response = await self._route.connect(self._route.call, self._endpoint, earliest)
        except OSError as cause:
            if isinstance(cause, TimeoutError) and earliest < limit:
                # The short deadline of one call must not fail the others.
                self._expire(earliest, cause)
                self._finish_all(None)
            else:
                self._finish_all(self._broken(cause))
            return

        try:
            await self._send(response)
            await self._read(response)
        except OSError as cause:
            if not self._has_response:
                self._route.note_drop(self._endpoint, response.sent_at)
            self._finish_all(self._broken(cause))
        except asyncio.CancelledError:
            # The callers can have timeouts of their own, which always expire before those of the client.
            if not self._has_frame:
                self._route.note_silence(self._endpoint, _clock.now() - response.sent_at)
            raise
        finally:
            response.close()

    async def _send(self, response: Response) -> None:
        """Sends the calls that still wait and have time left."""
        self._expire(_clock.now(), TimeoutError())
        answers = [answer for answer in self._deadlines if not answer.done()]
        limit = _clock.after(self._route.attempt_timeout)
        self._deadlines = {answer: min(self._deadlines[answer], limit) for answer in answers}
        self._unanswered = dict(enumerate(answers))
        if not answers:
            return

        body = b"".join(map(self._items.__getitem__, answers))
        request = self._route.call.head(self._endpoint, self._token, body) + body
        self._was_sent = True
        await response.connection.send(request, limit)

    async def _read(self, response: Response) -> None:
        frames = FrameReader()
        while self._deadlines:
            earliest = min(self._deadlines.values())
            try:
                await self._read_next(response, frames, earliest)
            except TimeoutError as cause:
                if not self._has_frame:
                    self._route.note_silence(self._endpoint, earliest - response.sent_at)
                self._expire(max(earliest, _clock.now()), cause)

        if self._has_frame and not self._unanswered:
            # All calls have their results, so a failure costs only the connection.
            with suppress(OSError):
                await response.read_content(_clock.after(_END_WAIT_MAX))

    async def _read_next(self, response: Response, frames: FrameReader, deadline: float) -> None:
        """Reads the next part of the response. After a timeout, it can be called again."""
        await response.read_head(deadline)
        self._has_response = True
        self._route.note_response(self._endpoint)
        is_batch = response.headers.get(b"content-type", b"").startswith(CONTENT_TYPE.encode())
        if response.status != 200 or not is_batch:
            # A proxy can close the connection within its refusal, which then counts as one without content.
            with suppress(ConnectionError):
                await response.read_content(deadline)
            self._refuse(response)
            return

        if not (chunk := await response.read_chunk(deadline)):
            self._route.suspend(self._endpoint, "its response lacked the results of some calls")
            raise ConnectionError("the response to the batch has ended without the result of this call")
        for index, status, headers, content in frames.feed(chunk):
            if not (answer := self._unanswered.pop(index, None)) or not 200 <= status < 600:
                self._route.suspend(self._endpoint, "its response was malformed")
                raise ConnectionError("the response to the batch is malformed")
            self._has_frame = True
            self._finish(answer, Reply(self._endpoint, response.sent_at, status, headers, content))

    def _refuse(self, response: Response) -> None:
        # Only a node's own error proves that no item has run.
        error = response_error(response, may_write=True)
        if is_throttling(error):
            # Sending the calls singly would multiply the node's load, so each waits as if it had been refused itself.
            self._finish_all(response)
            return
        is_passing = not error.outcome_unknown and (error.is_transient or error.status == 401)
        if not is_passing:
            self._route.suspend(self._endpoint, f"it returned the status {response.status}")
        self._finish_all(Refused(may_have_run=error.outcome_unknown))

    def _release_callers(self, task: asyncio.Task[None]) -> None:
        """Ends the calls of a task that was cancelled, or that has failed with something other than the network."""
        if task.cancelled():
            self._finish_all(self._broken(ConnectionAbortedError("the batch was cancelled")))
        elif error := task.exception():
            for answer in self._deadlines:
                if not answer.done():
                    answer.set_exception(error)

    def _broken(self, cause: OSError) -> Broken:
        return Broken(cause, self._was_sent, self._has_response)

    def _expire(self, now: float, cause: OSError) -> None:
        for answer in [answer for answer, deadline in self._deadlines.items() if deadline <= now]:
            self._finish(answer, self._broken(cause))

    def _finish_all(self, outcome: Outcome) -> None:
        for answer in list(self._deadlines):
            self._finish(answer, outcome)

    def _finish(self, answer: Answer, outcome: Outcome) -> None:
        self._deadlines.pop(answer, None)
        if not answer.done():
            answer.set_result(outcome)
