from collections.abc import Awaitable, Callable

from ._call import Call
from ._codec import Decodable
from ._lease import Lease, Leased
from ._transaction import Transaction, run_transaction
from ._types import Fence
from ._wire import Json, read_bytes


class JobDetails(Leased, Decodable):
    """The parts of a job that are the same in both clients."""

    def __init__(self, members: Json, lease: Lease) -> None:
        self.id: str = members["id"]
        """The job's id, which stays the same in all attempts."""
        self.payload = read_bytes(members, "payload")
        """The bytes that were enqueued."""
        self.attempt: int = members["attempt"]
        """The number of this attempt, from 1."""
        self.fence = Fence(members["fence"]["lock"], int(members["fence"]["token"]))
        """Refuses writes once another worker has claimed the job."""
        self._members = members
        self._lease = lease
        self._codec = lease._transport.codec

    def _content(self) -> tuple[bytes, str]:
        return self.payload, f"payload of job {self.id}"


class Job(JobDetails):
    """A job that this process has claimed. Its lease is renewed in the background."""

    def __init__(self, path: str, members: Json, lease: Lease, retries: Json) -> None:
        super().__init__(members, lease)
        self._transport = lease._transport
        self._path = path
        self._retries = retries
        self._receipt = {"receipt": members["receipt"]}
        self._is_finished = False

    async def complete(self, effects: Callable[[Transaction], Awaitable[object]] | None = None) -> None:
        """Deletes the job. The writes of the transaction function commit with it, so they take effect exactly once."""
        if not effects:
            return await self._post("complete", {})
        await run_transaction(self._transport, f"{self._path}/complete", self._receipt, effects)
        self._finish()

    async def fail(self, reason: str) -> None:
        """Schedules another attempt, or makes the job a dead letter after its last attempt."""
        await self._post("fail", self._retries | {"reason": reason[:1000].encode(errors="replace").decode()})

    async def release(self) -> None:
        """Returns the job to the queue without using up this attempt."""
        await self._post("release", {})

    async def _abandon(self) -> None:
        """Ends an attempt without a result. Only the first is repeated at once, so that no job keeps workers busy."""
        if self.attempt == 1 and self._retries["maxAttempts"] > 1:
            await self._lease._revoke()
        else:
            await self.fail("The worker stopped without reporting a result.")

    async def _post(self, action: str, members: Json) -> None:
        path, body = f"{self._path}/{action}", self._receipt | members
        await self._transport.send(Call(f"queue.{action}", "POST", path, body, is_write=True, is_cleanup=True))
        self._finish()

    def _finish(self) -> None:
        self._is_finished = True
        self._lease._stop_renewing()
