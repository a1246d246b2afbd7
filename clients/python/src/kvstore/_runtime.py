"""The input, output and waiting that differ between the two clients.

All logic of the SDK is written as coroutines that await only the methods of a `Runtime`. Those of `BlockingRuntime`
block instead of suspending, so `run` can execute the same coroutines in the calling thread without an event loop.
"""

import asyncio
import os
import ssl
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Protocol, TypeVar, cast

import httpx

T = TypeVar("T")

Step = Callable[[], Awaitable[float | None]]
"""One run of a background job. It returns the delay before the next run, or None to stop."""

# Without a limit, watches and waiting locks cannot use up the connections that lease renewals need.
_LIMITS = httpx.Limits(max_connections=None, max_keepalive_connections=64)


class Runtime(Protocol):
    async def send(self, request: httpx.Request) -> httpx.Response:
        """Returns the response as soon as its headers have arrived."""

    async def read(self, response: httpx.Response) -> bytes: ...

    def chunks(self, response: httpx.Response) -> AsyncIterator[bytes]: ...

    async def discard(self, response: httpx.Response) -> None: ...

    async def sleep(self, seconds: float) -> None: ...

    def exclusively(self) -> AbstractAsyncContextManager[None]:
        """Holds the runtime's mutex."""

    def repeat(self, step: Step, delay: float) -> Callable[[], object]:
        """Starts a background job, and returns the function that stops it."""

    async def close(self) -> None: ...


class AsyncioRuntime:
    def __init__(self, tls: ssl.SSLContext | bool) -> None:
        self._http = httpx.AsyncClient(verify=tls, limits=_LIMITS, trust_env=False)
        self._mutex = asyncio.Lock()

    async def send(self, request: httpx.Request) -> httpx.Response:
        return await self._http.send(request, stream=True)

    async def read(self, response: httpx.Response) -> bytes:
        return await response.aread()

    def chunks(self, response: httpx.Response) -> AsyncIterator[bytes]:
        return response.aiter_bytes()

    async def discard(self, response: httpx.Response) -> None:
        await response.aclose()

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def exclusively(self) -> AbstractAsyncContextManager[None]:
        return self._mutex

    def repeat(self, step: Step, delay: float) -> Callable[[], object]:
        async def loop(pause: float | None) -> None:
            while pause is not None:
                await asyncio.sleep(pause)
                pause = await step()

        return asyncio.create_task(loop(delay)).cancel

    async def close(self) -> None:
        await self._http.aclose()


class BlockingRuntime:
    def __init__(self, tls: ssl.SSLContext | bool) -> None:
        self._tls = tls
        self._clients: dict[int, httpx.Client] = {}
        self._mutexes: dict[int, threading.Lock] = {}

    @property
    def _http(self) -> httpx.Client:
        """The connections of this process. On an inherited connection, it could read another process's response."""
        pid = os.getpid()
        if pid not in self._clients:
            self._clients.setdefault(pid, httpx.Client(verify=self._tls, limits=_LIMITS, trust_env=False))
        return self._clients[pid]

    async def send(self, request: httpx.Request) -> httpx.Response:
        return self._http.send(request, stream=True)

    async def read(self, response: httpx.Response) -> bytes:
        return response.read()

    async def chunks(self, response: httpx.Response) -> AsyncIterator[bytes]:
        for chunk in response.iter_bytes():
            yield chunk

    async def discard(self, response: httpx.Response) -> None:
        response.close()

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)  # noqa: ASYNC251

    @asynccontextmanager
    async def exclusively(self) -> AsyncIterator[None]:
        # An inherited mutex can be held by a thread that does not exist in the forked process.
        with self._mutexes.setdefault(os.getpid(), threading.Lock()):
            yield

    def repeat(self, step: Step, delay: float) -> Callable[[], object]:
        stopped = threading.Event()

        def loop(pause: float | None) -> None:
            while pause is not None and not stopped.wait(pause):
                pause = run(step())

        threading.Thread(target=loop, args=(delay,), name="kvstore-lease", daemon=True).start()
        return stopped.set

    async def close(self) -> None:
        self._http.close()


def run(work: Awaitable[T]) -> T:
    """Executes a coroutine that uses a `BlockingRuntime`."""
    try:
        next(work.__await__())
    except StopIteration as finished:
        return cast(T, finished.value)
    raise RuntimeError("The blocking client cannot wait for asyncio. Use kvstore.aio.Client.")
