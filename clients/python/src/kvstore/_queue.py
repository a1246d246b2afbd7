import json
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from datetime import datetime
from typing import Any, Protocol

from ._errors import KvError
from ._lease import Lease
from ._transaction import Transaction, run_transaction
from ._transport import POLL, Call, Transport, deadline_after, poll_time
from ._types import Bytes, Fence, JobPolicy
from ._wire import Json, milliseconds, read_bytes, segment, to_bytes

_log = logging.getLogger("kvstore")


class StopSignal(Protocol):
    """A `threading.Event` or an `asyncio.Event`."""

    def is_set(self) -> bool: ...


class JobDetails:
    """The parts of a job that are the same in both clients."""

    def __init__(self, members: Json, lease: Lease) -> None:
        self.id: str = members["id"]
        self.payload = read_bytes(members, "payload")
        self.attempt: int = members["attempt"]
        """The number of this attempt, from 1."""
        self.fence = Fence(members["fence"]["lock"], int(members["fence"]["token"]))
        """Refuses writes once another worker has claimed the job."""
        self._members = members
        self._lease = lease

    @property
    def text(self) -> str:
        """The payload as UTF-8 text."""
        return self.payload.decode()

    @property
    def lost(self) -> bool:
        """Whether the job is finished or its claim may have been lost."""
        return self._lease.lost

    def json(self) -> Any:
        """Parses the payload as JSON."""
        return json.loads(self.payload)


class Job(JobDetails):
    """A job that this process has claimed. Its lease is renewed in the background."""

    def __init__(self, transport: Transport, path: str, members: Json, retries: Json) -> None:
        super().__init__(members, Lease(transport, members["lease"], members["ttlMs"] / 1000))
        self._transport = transport
        self._path = path
        self._retries = retries
        self._receipt = {"receipt": members["receipt"]}
        self._is_finished = False

    async def complete(self, effects: Callable[[Transaction], Awaitable[object]] | None = None) -> None:
        """Deletes the job. The writes of the transaction function commit with it, so they take effect exactly once."""
        await run_transaction(self._transport, f"{self._path}/complete", self._receipt, effects or _no_effects)
        self._finish()

    async def fail(self, reason: str) -> None:
        """Schedules another attempt, or makes the job a dead letter after its last attempt."""
        body = self._receipt | self._retries | {"reason": reason[:1000].encode(errors="replace").decode()}
        await self._transport.send(Call("POST", f"{self._path}/fail", body, is_write=True))
        self._finish()

    def _finish(self) -> None:
        self._is_finished = True
        self._lease._stop_renewing()


class Queue:
    """A work queue, which .NET clients share under the same name. Each job is delivered at least once."""

    def __init__(self, transport: Transport, name: str, policy: JobPolicy) -> None:
        self._transport = transport
        self._path = f"{transport.keyspace}/queues/{segment(name)}"
        self._claim = {"ttlMs": milliseconds(policy.ttl), "keyspaceLocks": policy.keyspace_locks}
        self._retries = {
            "maxAttempts": policy.max_attempts,
            "retryDelayMs": milliseconds(policy.retry_delay),
            "maxRetryDelayMs": milliseconds(policy.max_retry_delay),
        }

    async def enqueue(self, payload: Bytes, *, not_before: datetime | None = None) -> str:
        """Adds a job and returns its id."""
        query = {"notBeforeMs": not_before and milliseconds(not_before.timestamp())}
        call = Call("POST", f"{self._path}/jobs", to_bytes(payload), query, is_write=True)
        return str((await self._transport.json(call))["id"])

    async def count(self) -> int:
        return int((await self._transport.json(Call("GET", self._path)))["count"])

    @asynccontextmanager
    async def take(self, *, wait: float | None = None) -> AsyncIterator[Job | None]:
        """Claims the next job, or gives None after the wait. A job that is left unfinished returns to the queue."""
        job = await self._poll(deadline_after(wait))
        try:
            yield job
        finally:
            if job and not job._is_finished:
                await job._lease._revoke()

    async def work(self, handler: Callable[[Job], Awaitable[object]], *, stop: StopSignal | None = None) -> None:
        """Runs the handler for one job at a time, until `stop` is set. Start several workers to run jobs concurrently.

        A job is completed when the handler returns, and retried when it raises. The errors after which the worker
        continues are logged to the logger "kvstore".
        """
        while not (stop and stop.is_set()):
            job = None
            try:
                async with self.take(wait=1 if stop else POLL) as job:
                    if job:
                        await _handle(job, handler)
            except KvError as error:
                if not job and not error.is_transient:
                    raise
                _log.warning("A queue worker continues after an error: %s", error)
                await self._transport.runtime.sleep(1)

    async def _poll(self, deadline: float) -> Job | None:
        while True:
            poll = poll_time(deadline)
            body = self._claim | self._retries | {"waitMs": milliseconds(poll)}
            if members := await self._transport.json(Call("POST", f"{self._path}/take", body, wait=poll)):
                return Job(self._transport, self._path, members, self._retries)
            if time.monotonic() >= deadline:
                return None


async def _handle(job: Job, handler: Callable[[Job], Awaitable[object]]) -> None:
    try:
        await handler(job)
        if not job._is_finished:
            await job.complete()
    except Exception as error:
        _log.exception("Attempt %d of job %s has failed.", job.attempt, job.id)
        if not job._is_finished:
            await job.fail(repr(error))


async def _no_effects(_: Transaction) -> None:
    """The transaction function of a job that is completed without writes."""
