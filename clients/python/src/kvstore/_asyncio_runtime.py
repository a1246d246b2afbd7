import asyncio
import contextvars
import functools
import math
import ssl
import threading
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, TypeVar, cast

from . import _clock, _timers
from ._batcher import Batcher
from ._dialing import dial_async
from ._key_order import KeyOrder
from ._pool import Connection, Pool
from ._retry_budget import RetryBudget
from ._runtime import Address, Runtime, Signal, run
from ._write_limiter import WriteLimiter

T = TypeVar("T")

_READ_BYTES_MAX = 256 << 10


class AsyncioRuntime(Runtime):
    def __init__(self) -> None:
        super().__init__()
        self.mutex = asyncio.Lock()
        self.choice_mutex = _ChoiceMutex()
        self.write_limiter = WriteLimiter()
        self.pool.expected_requests = self.write_limiter.next_round
        self.retry_budget = RetryBudget()
        self.batcher = Batcher()
        self.key_order = KeyOrder(self.start)
        self._loop = asyncio.get_running_loop()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._finalizer = _drain_at_shutdown(self.pool)
        run(anext(self._finalizer))

    scope = staticmethod(asyncio.get_running_loop)

    @property
    def has_ended(self) -> bool:
        return self._loop.is_closed()

    async def connect(
        self, host: str, addresses: list[Address], tls: ssl.SSLContext | None, deadline: float
    ) -> Connection:
        connecting = self._open(host, addresses, tls)
        if not isinstance(asyncio.current_task(), _ProtectedTask):
            async with _timers.timeout(_clock.until(deadline)):
                return await connecting
        # A timeout works by cancelling its task, which a protected task ignores.
        task = self._keep(_ProtectedTask(connecting))
        await _timers.wait_for_any([task], _clock.until(deadline))
        if asyncio.Task.cancel(task):
            raise TimeoutError
        return task.result()

    async def wait_for(self, work: Future[None], seconds: float) -> None:
        finished = _Signal()

        def wake(_: object) -> None:
            # The work can outlast the event loop.
            with suppress(RuntimeError):
                self._loop.call_soon_threadsafe(finished.set)

        if seconds > 0:
            work.add_done_callback(wake)
            await finished.wait(seconds)

    async def sleep(self, seconds: float) -> None:
        await _Signal().wait(seconds)

    def signal(self) -> Signal:
        return _Signal()

    def start(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        return self._keep(self._loop.create_task(work, context=contextvars.Context())).cancel

    def protect(self, work: Coroutine[Any, Any, T]) -> Callable[[], Awaitable[T]]:
        # anyio cancels every await in a cancelled scope, so the work needs a task of its own.
        return functools.partial(asyncio.shield, self._keep(_ProtectedTask(work)))

    async def wait_for_protected(self) -> None:
        if tasks := [task for task in self._tasks if isinstance(task, _ProtectedTask)]:
            await asyncio.wait(tasks)
        # A transport closes its socket in the next iteration of the loop.
        await asyncio.sleep(0)

    async def _open(self, host: str, addresses: list[Address], tls: ssl.SSLContext | None) -> Connection:
        connected, name = await dial_async(addresses), host if tls else None
        return (await self._loop.create_connection(_Connection, sock=connected, ssl=tls, server_hostname=name))[1]

    def _keep(self, task: asyncio.Task[T]) -> asyncio.Task[T]:
        """Holds a task until it is done, because the event loop has only a weak reference."""
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task


async def _drain_at_shutdown(pool: Pool) -> AsyncGenerator[None, None]:
    """`asyncio.run` closes all suspended generators before it closes its loop, and offers no other hook."""
    try:
        yield
    finally:
        pool.drain()


class _ProtectedTask(asyncio.Task[T]):
    """A task that `asyncio.run` waits for when it cancels the remaining tasks."""

    def cancel(self, msg: object = None) -> bool:
        return False


class _ChoiceMutex:
    """Wakes all calls that have waited for a search at once, so that they can share a batch.

    `asyncio.Lock` wakes one waiter per iteration of the event loop, so it serves only the calls that must search again.
    """

    def __init__(self) -> None:
        self._lock = asyncio.Lock()
        self._released = asyncio.Event()

    async def __aenter__(self) -> None:
        if self._lock.locked():
            await self._released.wait()
        await self._lock.acquire()

    async def __aexit__(self, *_: object) -> None:
        self._lock.release()
        self._released.set()
        self._released.clear()


class _Signal(Signal):
    def __init__(self) -> None:
        self._is_set = False
        self._waiter: asyncio.Future[None] | None = None

    def set(self) -> None:
        self._is_set = True
        self._wake()

    async def wait(self, seconds: float) -> bool:
        if not self._is_set:
            if self._waiter:
                raise RuntimeError("Another task is already waiting for this watch.")
            loop = asyncio.get_running_loop()
            self._waiter, timer = loop.create_future(), _timers.Timer(loop, seconds, self._wake)
            try:
                await self._waiter
            finally:
                self._waiter = None
                timer.cancel()
        was_set, self._is_set = self._is_set, False
        return was_set

    def _wake(self) -> None:
        if self._waiter and not self._waiter.done():
            self._waiter.set_result(None)


class _ReadBuffer(threading.local):
    """All connections of a thread share it, because an event loop passes on each read before it makes the next one."""

    def __init__(self) -> None:
        self.view = memoryview(bytearray(_READ_BYTES_MAX))


_read_buffer = _ReadBuffer()


class _Connection(Connection, asyncio.BufferedProtocol):
    """A plain `asyncio.Protocol` would allocate 256 KiB for every read, which takes three more system calls."""

    def __init__(self) -> None:
        super().__init__()
        self._loop = asyncio.get_running_loop()
        self._chunks = deque[bytes]()
        self._error: Exception | None = None
        self._reader: asyncio.Future[None] | None = None
        self._expires_at = 0.0
        """The reader's deadline on the clock of the event loop."""
        self._timer_due_at = math.inf
        self._timer: _timers.Timer | None = None
        """It stays set between requests and moves on when it fires, which is cheaper than a timer for each request."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def get_buffer(self, sizehint: int) -> memoryview:
        return _read_buffer.view

    def buffer_updated(self, nbytes: int) -> None:
        self._chunks.append(_read_buffer.view[:nbytes].tobytes())
        self._wake_reader()
        if len(self._chunks) > 4:
            self._transport.pause_reading()

    def connection_lost(self, exc: Exception | None) -> None:
        self._error = exc
        self._chunks.append(b"")
        self._wake_reader()
        self._stop_timer()

    async def send(self, data: bytes, deadline: float) -> None:
        if not self._transport.is_closing():
            self._transport.write(data)

    async def receive(self, deadline: float) -> bytes:
        if not self._chunks:
            if not self._transport.is_closing():
                self._transport.resume_reading()
            self._expires_at = _timers.now(self._loop) + _clock.until(deadline)
            if self._expires_at < self._timer_due_at:
                self._start_timer()
            self._reader = self._loop.create_future()
            await self._reader
            if not self._chunks:
                raise TimeoutError
        if not (chunk := self._chunks.popleft()) and self._error:
            raise self._error
        return chunk

    def is_quiet(self) -> bool:
        return not self._chunks and not self._transport.is_closing()

    def interrupt(self) -> None:
        if self.is_own and not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._transport.abort)

    def close(self) -> None:
        if self.is_own and asyncio._get_running_loop() is self._loop:
            self._transport.abort()
        else:
            self.interrupt()

    def _wake_reader(self) -> None:
        if self._reader and not self._reader.done():
            self._reader.set_result(None)

    def _start_timer(self) -> None:
        self._stop_timer()
        self._timer = _timers.Timer(self._loop, self._expires_at - _timers.now(self._loop), self._check_deadline)
        self._timer_due_at = self._expires_at

    def _stop_timer(self) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer, self._timer_due_at = None, math.inf

    def _check_deadline(self) -> None:
        if self._expires_at <= self._timer_due_at:
            self._stop_timer()
            self._wake_reader()
        else:
            self._start_timer()
