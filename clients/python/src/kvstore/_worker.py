"""Takes and runs the jobs of a queue or a scheduler."""

import json
import math
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any, Generic, Protocol, TypeVar

from . import _clock
from ._call import Call
from ._errors import KvError
from ._job import Job
from ._lease import Lease, clean_up
from ._lock_names import LockNames
from ._process import log
from ._transport import Transport
from ._wire import Json, milliseconds, segment

J = TypeVar("J", bound=Job)

# A request that takes a job is never interrupted, because its response may be on the way. This bounds the wait for it.
_POLL = 1
# An idle worker waits with a request that claims nothing. Repeating it detects a node that no longer answers.
_IDLE_POLL = 10
_STOP_CHECK = 0.25
# Stops the retries of a caller whose requests take longer than its TTL, once its wait is over.
_LOSSES_MAX = 3


class StopSignal(Protocol):
    """A `threading.Event` or an `asyncio.Event`."""

    def is_set(self) -> bool: ...


class Worker(Generic[J]):
    """The methods that a queue and a scheduler have in common."""

    _kind: str
    _job_type: type[J]

    def __init__(self, transport: Transport, locks: LockNames, name: str, ttl: float) -> None:
        transport.prefix.refuse(f"{self._kind.capitalize()}s")
        self._transport = transport
        self._locks = locks
        self._path = f"{transport.keyspace}/{self._kind}s/{segment(name)}"
        self._ttl = ttl
        self._lock = {"ttlMs": milliseconds(ttl), "keyspaceLocks": transport.settings.lock_scope == "keyspace"}
        self._retries: Json = {}

    @asynccontextmanager
    async def take(self, *, wait: float | None = None) -> AsyncIterator[J | None]:
        """Claims the next job, or gives None after the wait. Leaving a job unfinished counts as a failed attempt."""
        job = await self._poll(_clock.after(wait), None)
        try:
            yield job
        finally:
            if job and not job._is_finished:
                await clean_up(job._lease, job._abandon)

    async def work(self, handler: Callable[[J], Awaitable[object]], *, stop: StopSignal | None = None) -> None:
        """Runs the handler for one job at a time, until `stop` is set. Start several workers to run jobs concurrently.

        A job is completed when the handler returns, and retried when it raises. The errors after which the worker
        continues are logged to the logger "kvstore".
        """
        while not (stop and stop.is_set()):
            try:
                job = await self._poll(math.inf, stop)
            except KvError as error:
                if not error.is_transient:
                    raise
                log.warning("A %s worker could not take a job (%s), and continues.", self._kind, error.code)
                await self._transport.runtime.sleep(_POLL)
            else:
                if job:
                    await _handle(job, handler)

    async def _send(
        self,
        name: str,
        method: str,
        path: str,
        body: bytes | Json | None = None,
        query: Json | None = None,
        *,
        is_write: bool = False,
    ) -> Any:
        call = Call(f"{self._kind}.{name}", method, self._path + path, body, query or {}, is_write=is_write)
        return await self._transport.json(call)

    async def _poll(self, deadline: float, stop: StopSignal | None) -> J | None:
        """Waits for a job. If the caller is cancelled or interrupted, a job that arrives later keeps its attempt."""
        is_interrupted = is_lost = False
        losses = 0
        claimed: list[J] = []

        def is_wanted() -> bool:
            return not (is_interrupted or self._transport.is_closed or (stop and stop.is_set()))

        async def claim() -> None:
            nonlocal is_lost
            job, is_lost = await self._claim(min(_clock.until(deadline), _POLL), is_wanted)
            if job:
                claimed.append(job)
            if is_interrupted:
                await give_back()

        async def give_back() -> None:
            # The caller and `claim` can both get here, and the first one finds the job.
            with suppress(IndexError):
                job = claimed.pop()
                await clean_up(job._lease, job.release)

        try:
            while not claimed and not (stop and stop.is_set()):
                self._transport.raise_if_closed()
                await self._transport.runtime.protect(claim())()
                if is_lost:
                    losses += 1
                    _require_retries_left(losses, deadline)
                elif claimed or _clock.now() >= deadline:
                    break
                else:
                    await self._idle(deadline, stop, is_wanted)
            self._transport.raise_if_closed()
        except BaseException:
            is_interrupted = True
            if claimed:
                await self._transport.runtime.protect(give_back())()
            raise
        return claimed[0] if claimed else None

    async def _idle(self, deadline: float, stop: StopSignal | None, is_wanted: Callable[[], bool]) -> None:
        """Returns when a job may be available, the deadline is near, or `stop` is set."""
        if not stop:
            return await self._await_job(deadline, is_wanted)
        runtime, errors = self._transport.runtime, list[Exception]()
        finished = runtime.signal()

        async def wait() -> None:
            try:
                await self._await_job(deadline, is_wanted)
            except Exception as error:
                errors.append(error)
            finally:
                finished.set()

        # `stop` can only be polled, so the request runs in the background.
        cancel = runtime.start(wait())
        try:
            while not (await finished.wait(_STOP_CHECK) or stop.is_set()):
                self._transport.raise_if_closed()
        finally:
            cancel()
        if errors and not stop.is_set():
            raise errors[0]

    async def _await_job(self, deadline: float, is_wanted: Callable[[], bool]) -> None:
        while is_wanted() and (wait := min(_clock.until(deadline - _POLL), _IDLE_POLL)):
            call = Call(f"{self._kind}.wait", "GET", f"{self._path}/wait", wait=wait, is_wanted=is_wanted)
            call.query["waitMs"] = milliseconds(wait)
            if (await self._transport.json(call))["available"]:
                return

    async def _claim(self, wait: float, is_wanted: Callable[[], bool]) -> tuple[J | None, bool]:
        """Returns a job or None, and whether a job was given back because its lease had expired on the way."""
        path, body = f"{self._path}/take", self._lock | self._retries | {"waitMs": milliseconds(wait)}
        call = Call(f"{self._kind}.take", "POST", path, body, is_cleanup=True, wait=wait, is_wanted=is_wanted)
        # An abandoned attempt can cost a job its attempt, so a slow response is awaited while its lease can be valid.
        call.attempt_timeout = max(self._transport.settings.attempt_timeout, min(self._ttl, 10))
        response = await self._transport.send(call)
        if not response.content:
            return None, False
        members = json.loads(response.content)
        lease = Lease(self._transport, members, response.sent_at)
        job = self._job_type(self._kind, self._path, members, lease, self._retries)
        self._locks.check_job(job.fence.lock, is_separation_wanted=bool(self._lock["keyspaceLocks"]))
        is_held = False
        try:
            is_held = await job._lease._start()
        finally:
            if not is_held:
                await clean_up(job._lease, job.release)
        return (job, False) if is_held else (None, True)


def _require_retries_left(losses: int, deadline: float) -> None:
    if losses >= _LOSSES_MAX and _clock.now() >= deadline:
        raise KvError("DEADLINE_EXCEEDED", "Each lease expired before its job arrived. Use a longer TTL.")


async def _handle(job: J, handler: Callable[[J], Awaitable[object]]) -> None:
    finish: Callable[[], Awaitable[None]] = job._abandon
    try:
        await handler(job)
        await job._settle()
        finish = job.complete
    except Exception as error:
        finish = partial(job.fail, repr(error))
        log.exception("Attempt %d of job %s has failed.", job.attempt, job.id)
    finally:
        if not job._is_finished:
            await clean_up(job._lease, finish)
