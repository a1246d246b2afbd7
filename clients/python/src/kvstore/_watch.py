from collections import deque
from collections.abc import AsyncIterator
from typing import Self

from ._errors import KvError
from ._events import Event
from ._types import Change
from ._wire import read_entry


class Watch:
    """Iterates over the changes of some keys, without gaps or duplicates across failovers.

    The iteration raises COMPACTED if it falls behind the history that the cluster keeps. Cancelling a wait for the
    next change, as a timeout does, closes the watch, and the next iteration raises CLOSED.
    """

    def __init__(self, first: Event, events: AsyncIterator[Event], after: str | None) -> None:
        self._events = events
        self._resume_token = after
        self._accept(first)

    @property
    def resume_token(self) -> str | None:
        """The argument `after` for a later watch. It never skips a change, but can repeat some of the last batch."""
        return self._resume_token if self._pending else self._received_token

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Change:
        while not self._pending:
            self._resume_token = self._received_token
            try:
                self._accept(await anext(self._events))
            except StopAsyncIteration:
                detail = "The watch was closed, cancelled or has failed. Start another one after its resume_token."
                raise KvError("CLOSED", detail) from None
        change = self._pending.popleft()
        previous = read_entry(change["previous"]) if "previous" in change else None
        return Change(change["type"], read_entry(change["entry"]), previous)

    def _accept(self, event: Event) -> None:
        self._pending = deque(event.data["changes"])
        self._received_token = event.id
