"""Locks, and elections, which are locks with a value that others can read."""

import itertools
import time
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing, asynccontextmanager

from ._errors import KvError
from ._events import follow
from ._lease import Lease, hold_lease
from ._transport import Call, Transport, deadline_after, poll_time
from ._types import Bytes, Fence, Leader
from ._wire import Json, bytes_members, milliseconds, read_bytes, segment


class Lock:
    """A lock that this process holds. A paused process can lose it unnoticed, so pass `fence` with every write."""

    def __init__(self, lease: Lease, fence: Fence) -> None:
        self.fence = fence
        self._lease = lease

    @property
    def lost(self) -> bool:
        """Whether the lock has been released or may have been lost."""
        return self._lease.lost


class Leadership(Lock):
    """The leadership of an election."""

    def __init__(self, transport: Transport, lease: Lease, fence: Fence) -> None:
        super().__init__(lease, fence)
        self._transport = transport
        self._proclamations = itertools.count(1)

    async def proclaim(self, value: Bytes) -> None:
        """Replaces the leader's published value."""
        body = bytes_members(value=value) | {"token": self.fence.token, "number": next(self._proclamations)}
        await self._transport.send(Call("POST", f"elections/{segment(self.fence.lock)}/proclaim", body))


class Election:
    """Chooses one leader among its candidates."""

    def __init__(self, transport: Transport, name: str) -> None:
        self._transport = transport
        self._name = name
        self._path = f"elections/{segment(name)}"

    @asynccontextmanager
    async def campaign(self, value: Bytes, *, ttl: float = 10, wait: float | None = None) -> AsyncIterator[Leadership]:
        """Waits until this process is the leader, and publishes the value. Leaving the block resigns."""
        async with hold_lease(self._transport, ttl, self._name) as lease:
            fence = await claim(self._transport, f"{self._path}/campaign", self._name, lease, wait, value)
            yield Leadership(self._transport, lease, fence)

    async def leader(self) -> Leader | None:
        return _read_leader(await self._transport.json(Call("GET", self._path)))

    async def observe(self) -> AsyncGenerator[Leader | None, None]:
        """Yields the current leader, and then the newest one after each change. None means that there is none."""
        last = None
        async with aclosing(follow(self._transport, f"{self._path}/watch", {}, None)) as events:
            async for event in events:
                # A new connection starts with the current leader, which may have been reported already.
                if event.name == "leader" and event.data != last:
                    last = event.data
                    yield _read_leader(event.data)


async def claim(
    transport: Transport, path: str, name: str, lease: Lease, wait: float | None, value: Bytes = b""
) -> Fence:
    """Waits in the queue of a lock or an election."""
    deadline = deadline_after(wait)
    while True:
        poll = poll_time(deadline)
        body = bytes_members(value=value) | {"lease": lease.id, "waitMs": milliseconds(poll), "stayQueued": True}
        result = await transport.json(Call("POST", path, body, wait=poll))
        if lease.lost:
            raise KvError("LEASE_NOT_FOUND", f"The lease for '{name}' could not be renewed within its TTL. Retry.")
        if result["acquired"]:
            return Fence(name, int(result["token"]))
        if time.monotonic() >= deadline:
            raise KvError("LOCK_TIMEOUT", f"'{name}' still has another holder. Wait longer or retry.")


def _read_leader(election: Json) -> Leader | None:
    leader = election.get("leader")
    return Leader(int(leader["token"]), read_bytes(leader, "value")) if leader else None
