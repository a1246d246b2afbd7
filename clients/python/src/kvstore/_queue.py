import json
import math
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from datetime import datetime
from functools import partial
from typing import Any, Protocol

from . import _clock
from ._call import Call
from ._codec import with_codec
from ._errors import KvError
from ._job import Job
from ._lease import Lease, clean_up
from ._process import log
from ._transport import Transport
from ._types import Bytes, DeadLetter, JobPolicy, QueueStatus
from ._wire import Json, due_member, milliseconds, read_bytes, segment, to_bytes

# A request that takes a job is never interrupted, because its response may be on the way. This bounds the wait for it.
_POLL = 1


class StopSignal(Protocol):
    """A `threading.Event` or an `asyncio.Event`."""

    def is_set(self) -> bool: ...


class Queue:
    """A work queue, which .NET clients share under the same name. Each job is delivered at least once."""

    def __init__(self, transport: Transport, name: str, policy: JobPolicy) -> None:
        transport.prefix.refuse("Queues")
        self._transport = transport
        self._path = f"{transport.keyspace}/queues/{segment(name)}"
        keyspace_locks = policy.keyspace_locks or transport.settings.lock_scope == "keyspace"
        self._ttl = policy.ttl
        self._lock = {"ttlMs": milliseconds(policy.ttl), "keyspaceLocks": keyspace_locks}
        self._retries = {
            "maxAttempts": policy.max_attempts,
            "retryDelayMs": milliseconds(policy.retry_delay),
            "maxRetryDelayMs": milliseconds(policy.max_retry_delay),
        }

    async def enqueue(self, payload: Bytes, *, not_before: datetime | None = None) -> str:
        """Adds a job and returns its id."""
        result = await self._send("enqueue", "POST", "/jobs", to_bytes(payload), due_member(not_before), is_write=True)
        return str(result["id"])

    async def enqueue_json(self, value: object, *, not_before: datetime | None = None) -> str:
        """Adds a job whose payload is JSON, like `enqueue`."""
        return await self.enqueue(self._transport.codec.encode(value), not_before=not_before)

    async def count(self) -> int:
        """Counts the jobs, including those that are delayed or in progress."""
        return int((await self._send("count", "GET", ""))["count"])

    async def status(self) -> QueueStatus:
        """Counts the ready jobs, the delayed jobs and the dead letters."""
        status = await self._send("status", "GET", "/status")
        return QueueStatus(status["ready"], status["delayed"], status["deadLetters"])

    @asynccontextmanager
    async def take(self, *, wait: float | None = None) -> AsyncIterator[Job | None]:
        """Claims the next job, or gives None after the wait. Leaving a job unfinished counts as a failed attempt."""
        job = await self._poll(_clock.after(wait), None)
        try:
            yield job
        finally:
            if job and not job._is_finished:
                await clean_up(job._lease, job._abandon)

    async def work(self, handler: Callable[[Job], Awaitable[object]], *, stop: StopSignal | None = None) -> None:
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
                log.warning("A queue worker could not take a job (%s), and continues.", error.code)
                await self._transport.runtime.sleep(_POLL)
            else:
                if job:
                    await _handle(job, handler)

    async def dead_letters(self) -> AsyncGenerator[DeadLetter, None]:
        """Yields the jobs that have used up their attempts, in the order of their ids."""
        query: Json = {"cursor": None}
        while True:
            page = await self._send("list_dead_letters", "GET", "/dead-letters", None, query)
            for item in page["items"]:
                letter = DeadLetter(item["id"], read_bytes(item, "payload"), item["attempts"], item["reason"])
                yield with_codec(letter, self._transport.codec)
            if not (query := {"cursor": page.get("cursor")})["cursor"]:
                return

    async def retry_dead_letter(self, job_id: str) -> bool:
        """Returns a dead letter to the queue with all its attempts, and returns whether it existed."""
        path = f"/dead-letters/{segment(job_id)}/retry"
        return bool((await self._send("retry_dead_letter", "POST", path, is_write=True))["count"])

    async def delete_dead_letter(self, job_id: str) -> bool:
        """Deletes a dead letter, and returns whether it existed."""
        path = f"/dead-letters/{segment(job_id)}"
        return bool((await self._send("delete_dead_letter", "DELETE", path, is_write=True))["count"])

    async def retry_dead_letters(self) -> int:
        """Returns all dead letters to the queue, and returns their number."""
        return await self._for_all_dead_letters("retry")

    async def delete_dead_letters(self) -> int:
        """Deletes all dead letters, and returns their number."""
        return await self._for_all_dead_letters("delete")

    async def _for_all_dead_letters(self, action: str) -> int:
        count, cursor = 0, None
        while True:
            path = f"/dead-letters/{action}-all"
            batch = await self._send(f"{action}_dead_letters", "POST", path, {"cursor": cursor})
            count += batch["count"]
            if not (cursor := batch.get("cursor")):
                return int(count)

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
        call = Call(f"queue.{name}", method, self._path + path, body, query or {}, is_write=is_write)
        return await self._transport.json(call)

    async def _poll(self, deadline: float, stop: StopSignal | None) -> Job | None:
        """Waits for a job. If the caller is cancelled or interrupted, a job that arrives later keeps its attempt."""
        is_interrupted = False
        claimed: list[Job] = []

        def is_wanted() -> bool:
            return not (is_interrupted or self._transport.is_closed or (stop and stop.is_set()))

        async def claim() -> None:
            if job := await self._claim(min(_clock.until(deadline), _POLL), is_wanted):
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
                if _clock.now() >= deadline:
                    break
            self._transport.raise_if_closed()
        except BaseException:
            is_interrupted = True
            if claimed:
                await self._transport.runtime.protect(give_back())()
            raise
        return claimed[0] if claimed else None

    async def _claim(self, wait: float, is_wanted: Callable[[], bool]) -> Job | None:
        path, body = f"{self._path}/take", self._lock | self._retries | {"waitMs": milliseconds(wait)}
        call = Call("queue.take", "POST", path, body, is_cleanup=True, wait=wait, is_wanted=is_wanted)
        # An abandoned attempt can cost a job its attempt, so a slow response is awaited while its lease can be valid.
        call.attempt_timeout = max(self._transport.settings.attempt_timeout, min(self._ttl, 10))
        response = await self._transport.send(call)
        if not response.content:
            return None
        members = json.loads(response.content)
        job = Job(self._path, members, Lease(self._transport, members, response.sent_at), self._retries)
        is_held = False
        try:
            is_held = await job._lease._start()
        finally:
            if not is_held:
                await clean_up(job._lease, job.release)
        return job if is_held else None


async def _handle(job: Job, handler: Callable[[Job], Awaitable[object]]) -> None:
    finish: Callable[[], Awaitable[None]] = job._abandon
    try:
        await handler(job)
        finish = job.complete
    except Exception as error:
        finish = partial(job.fail, repr(error))
        log.exception("Attempt %d of job %s has failed.", job.attempt, job.id)
    finally:
        if not job._is_finished:
            await clean_up(job._lease, finish)
