"""The input, output and waiting that differ between the two clients.

All logic of the SDK is written as coroutines that await only the methods of a `Runtime`. Those of `BlockingRuntime`
block instead of suspending, so `run` can execute the same coroutines in the calling thread without an event loop.
"""

import ssl
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Coroutine, Hashable
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar, cast

from ._pool import Connection, Pool

if TYPE_CHECKING:
    from ._batcher import Batcher
    from ._key_order import KeyOrder
    from ._retry_budget import RetryBudget
    from ._write_limiter import WriteLimiter

T = TypeVar("T")


class Address(NamedTuple):
    """One result of `socket.getaddrinfo`."""

    family: int
    protocol: int
    target: tuple[Any, ...]


class Signal(ABC):
    """Wakes one waiter."""

    @abstractmethod
    def set(self) -> None: ...

    @abstractmethod
    async def wait(self, seconds: float) -> bool:
        """Returns whether the signal was set in time, and resets it."""


class Runtime(ABC):
    """The resources of a client in one process and, for asyncio, in one event loop."""

    mutex: AbstractAsyncContextManager[None]
    choice_mutex: AbstractAsyncContextManager[None]
    """Held while a new client chooses its cluster, which can include a sign-in under `mutex`."""
    write_limiter: "WriteLimiter | None" = None
    """The blocking client has none, because its number of threads limits its writes in flight."""
    retry_budget: "RetryBudget | None" = None
    """The blocking client has none, because its number of threads limits its retries."""
    batcher: "Batcher | None" = None
    """The blocking client has none, because each of its calls has a thread and a connection of its own."""
    key_order: "KeyOrder | None" = None
    """The blocking client has none, because a thread cannot start a call before its previous one has finished."""

    def __init__(self) -> None:
        self.pool = Pool()
        self.discoveries: dict[str | None, Callable[[], object]] = {}
        """Cancels the last probe of each URL, and under None, the last refresh of the list of nodes."""

    @staticmethod
    @abstractmethod
    def scope() -> Hashable:
        """Identifies the callers in this process that can share a runtime."""

    @property
    def has_ended(self) -> bool:
        """Whether the scope can have no more callers."""
        return False

    @abstractmethod
    async def connect(
        self, host: str, addresses: list[Address], tls: ssl.SSLContext | None, deadline: float
    ) -> Connection: ...

    @abstractmethod
    async def wait_for(self, work: Future[None], seconds: float) -> None:
        """Waits until another thread has finished the work, or the time has passed."""

    @abstractmethod
    async def sleep(self, seconds: float) -> None: ...

    @abstractmethod
    def signal(self) -> Signal: ...

    @abstractmethod
    def start(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        """Runs work in the background. The result cancels it in asyncio, whereas a thread has to return by itself."""

    @abstractmethod
    def protect(self, work: Coroutine[Any, Any, T]) -> Callable[[], Awaitable[T]]:
        """Starts work that neither a cancellation nor a signal interrupts. The result waits for it."""

    @abstractmethod
    async def wait_for_protected(self) -> None: ...


def run(work: Awaitable[T]) -> T:
    """Executes a coroutine that does not suspend."""
    try:
        next(work.__await__())
    except StopIteration as finished:
        return cast(T, finished.value)
    raise RuntimeError("The blocking client cannot wait for asyncio. Use kvstore.aio.Client.")
