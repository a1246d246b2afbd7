"""Locks, and elections, which are locks with a value that others can read."""

import itertools
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager, closing

from . import _clock
from ._call import Call
from ._errors import KvError
from ._events import EventStream
from ._lease import Lease, Leased, hold_lease
from ._lock_names import LockNames
from ._transport import Transport
from ._types import Bytes, Fence, Leader
from ._wire import Json, bytes_members, milliseconds, read_bytes, segment

# A longer wait repeats the request, which detects a node that no longer answers.
_POLL = 10


class Lock(Leased):
    """A lock that this process holds. A paused process can lose it unnoticed, so pass `fence` with every write."""

    def __init__(self, lease: Lease, fence: Fence) -> None:
        self.fence = fence
        self._lease = lease


class Leadership(Lock):
    """The leadership of an election."""

    def __init__(self, transport: Transport, lease: Lease, fence: Fence) -> None:
        super().__init__(lease, fence)
        self._transport = transport
        self._proclamations = itertools.count(1)

    async def proclaim(self, value: Bytes) -> None:
        """Replaces the leader's published value."""
        body = bytes_members(value=value) | {"token": self.fence.token, "number": next(self._proclamations)}
        path = f"elections/{segment(self.fence.lock)}/proclaim"
        await self._transport.send(Call("election.proclaim", "POST", path, body))


class Election:
    """Chooses one leader among its candidates."""

    def __init__(self, transport: Transport, locks: LockNames, name: str) -> None:
        segment(transport.settings.lock_name(name))
        self._transport = transport
        self._locks = locks
        self._name = name

    @asynccontextmanager
    async def campaign(self, value: Bytes, *, ttl: float = 10, wait: float | None = None) -> AsyncIterator[Leadership]:
        """Waits until this process is the leader, and publishes the value.

        Leaving the block resigns. It raises LEASE_LOST if the leadership was lost, as the block of a lock does.
        """
        async with hold_lock(self._transport, self._locks, self._name, ttl, wait, value) as (lease, fence):
            yield Leadership(self._transport, lease, fence)

    async def leader(self) -> Leader | None:
        """Returns the current leader, or None if there is none."""
        return _read_leader(await self._transport.json(Call("election.leader", "GET", await self._path())))

    async def observe(self, *, timeout: float | None = None) -> AsyncGenerator[Leader | None, None]:
        """Yields the current leader, and then the newest one after each change. None means that there is none.

        It raises `TimeoutError` if nothing has changed for `timeout`.
        """
        last, deadline = None, _clock.after(timeout)
        with closing(EventStream(self._transport, f"{await self._path()}/watch", {}, None)) as events:
            while event := await events.next(deadline):
                # A new connection starts with the current leader, which may have been reported already.
                if event.name == "leader" and event.data != last:
                    last = event.data
                    yield _read_leader(event.data)
                    deadline = _clock.after(timeout)
        raise TimeoutError(f"The leader of '{self._name}' has not changed for {timeout} s.")

    async def _path(self) -> str:
        return f"elections/{segment(await self._locks.resolve(self._name))}"


@asynccontextmanager
async def hold_lock(
    transport: Transport, locks: LockNames, name: str, ttl: float, wait: float | None, value: Bytes | None = None
) -> AsyncIterator[tuple[Lease, Fence]]:
    """Holds a lock, or the leadership of an election if there is a value."""
    deadline = _clock.after(wait)
    while True:
        full_name = await locks.resolve(name)
        call = _claiming_call(full_name, is_election=value is not None)
        async with hold_lease(transport, ttl, full_name) as lease:
            fence = await _claim(transport, call, full_name, lease, deadline, b"" if value is None else value)
            # During the wait, the keyspace may have been created again with another lock scope.
            if await locks.resolve(name) == full_name:
                _require(lease, full_name)
                yield lease, fence
                _require_still_held(transport, lease, full_name)
                return


def _claiming_call(name: str, *, is_election: bool) -> tuple[str, str]:
    """Returns the operation and the path."""
    if is_election:
        return "election.campaign", f"elections/{segment(name)}/campaign"
    return "lock.acquire", f"locks/{segment(name)}/acquire"


async def _claim(
    transport: Transport, call: tuple[str, str], name: str, lease: Lease, deadline: float, value: Bytes
) -> Fence:
    """Waits in the queue of a lock or an election."""
    operation, path = call
    while True:
        poll = min(_clock.until(deadline), _POLL)
        body = bytes_members(value=value) | {"lease": lease.id, "waitMs": milliseconds(poll), "stayQueued": True}
        result = await transport.json(Call(operation, "POST", path, body, wait=poll))
        if result["acquired"]:
            return Fence(name, int(result["token"]))
        _require(lease, name)
        if _clock.now() >= deadline:
            raise KvError("LOCK_TIMEOUT", f"'{name}' still has another holder. Wait longer or retry.")


def _require(lease: Lease, name: str) -> None:
    if lease.lost:
        raise KvError("LEASE_NOT_FOUND", f"The lease for '{name}' {lease._loss}. Retry.")


def _require_still_held(transport: Transport, lease: Lease, name: str) -> None:
    """A forked process never held the lock, and closing the client is no loss, but gives the lock up."""
    if lease.lost and lease._is_own and not transport.is_closed:
        raise KvError(
            "LEASE_LOST",
            f"The lease for '{name}' {lease._loss}. Another holder may have run at the same time. Check the work that "
            "the lock protected, and pass its fence with every write (see the upgrade steps of 0.10.0).",
        )


def _read_leader(election: Json) -> Leader | None:
    leader = election.get("leader")
    return Leader(int(leader["token"]), read_bytes(leader, "value")) if leader else None
