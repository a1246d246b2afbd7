import contextvars
import socket
import ssl
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from concurrent import futures
from contextlib import suppress
from typing import Any, TypeVar

from . import _clock
from ._dialing import dial_blocking
from ._pool import Connection
from ._runtime import Address, Runtime, Signal, run

T = TypeVar("T")


class BlockingRuntime(Runtime):
    def __init__(self) -> None:
        super().__init__()
        self.mutex = _Mutex()
        self.choice_mutex = _Mutex()
        self._thread_name = f"kvstore-protected-{id(self):x}"

    @staticmethod
    def scope() -> None:
        return None

    async def connect(
        self, host: str, addresses: list[Address], tls: ssl.SSLContext | None, deadline: float
    ) -> Connection:
        return _Connection(host, addresses, tls, deadline)

    async def wait_for(self, work: futures.Future[None], seconds: float) -> None:
        futures.wait([work], seconds)

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)  # noqa: ASYNC251

    def signal(self) -> Signal:
        return _Signal()

    def start(self, work: Coroutine[Any, Any, None]) -> Callable[[], object]:
        threading.Thread(target=run, args=(work,), name="kvstore", daemon=True).start()
        return lambda: None

    def protect(self, work: Coroutine[Any, Any, T]) -> Callable[[], Awaitable[T]]:
        outcome = futures.Future[T]()

        def execute() -> None:
            try:
                outcome.set_result(run(work))
            except BaseException as error:
                outcome.set_exception(error)

        async def wait() -> T:
            return outcome.result()

        # Only the main thread runs signal handlers. Once it has finished, as in `atexit`, no thread can be started.
        main = threading.main_thread()
        if threading.current_thread() is main and main.is_alive():
            threading.Thread(target=contextvars.copy_context().run, args=(execute,), name=self._thread_name).start()
        else:
            execute()
        return wait

    async def wait_for_protected(self) -> None:
        for thread in threading.enumerate():
            if thread.name == self._thread_name and thread.is_alive():
                thread.join()


class _Mutex:
    def __init__(self) -> None:
        self._lock = threading.Lock()

    async def __aenter__(self) -> None:
        self._lock.acquire()

    async def __aexit__(self, *_: object) -> None:
        self._lock.release()


class _Signal(Signal):
    def __init__(self) -> None:
        self._event = threading.Event()

    def set(self) -> None:
        self._event.set()

    async def wait(self, seconds: float) -> bool:
        if is_set := self._event.wait(seconds):
            self._event.clear()
        return is_set


class _Connection(Connection):
    def __init__(self, host: str, addresses: list[Address], tls: ssl.SSLContext | None, deadline: float) -> None:
        super().__init__()
        self._closing = threading.RLock()
        self._socket = dial_blocking(addresses, deadline)
        try:
            self._socket.settimeout(_socket_timeout(deadline))
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls:
                self._socket = tls.wrap_socket(self._socket, server_hostname=host, do_handshake_on_connect=False)
                self._socket.do_handshake()
        except BaseException:
            self._socket.close()
            raise

    async def send(self, data: bytes, deadline: float) -> None:
        self._socket.settimeout(_socket_timeout(deadline))
        # A node can refuse a request before it has read the body. `receive` then reports its response or the failure.
        with suppress(ConnectionError, ssl.SSLEOFError):
            self._socket.sendall(data)

    async def receive(self, deadline: float) -> bytes:
        self._socket.settimeout(_socket_timeout(deadline))
        return self._socket.recv(65_536)

    def is_quiet(self) -> bool:
        self._socket.settimeout(0)
        try:
            self._socket.recv(1)
        except OSError as error:
            return isinstance(error, BlockingIOError | ssl.SSLWantReadError)
        return False

    def interrupt(self) -> None:
        # The stream may have ended already. The method of an SSLSocket would discard state that its reader is using.
        with self._closing, suppress(OSError):
            if self.is_own:
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)

    def close(self) -> None:
        with self._closing:
            # The node would not notice a plain close while a forked process has a copy of the socket.
            self.interrupt()
            self._socket.close()


def _socket_timeout(deadline: float) -> float:
    """Returns a positive time, because a timeout of 0 would make the socket non-blocking."""
    return _clock.until(deadline) or 0.001
