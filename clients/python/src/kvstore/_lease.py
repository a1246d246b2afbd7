import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from ._errors import KvError
from ._transport import Call, Transport, backoff
from ._wire import milliseconds


class Lease:
    """A lease that is renewed in the background until its `with` block exits or it is lost."""

    def __init__(self, transport: Transport, lease_id: str, ttl: float) -> None:
        self.id = lease_id
        """The argument `lease` of a put, which deletes the key with this lease."""
        self._transport = transport
        self._ttl = ttl
        self._valid_until = time.monotonic() + ttl
        self._has_ended = False
        self._stop = transport.runtime.repeat(self._renew, ttl / 3)

    @property
    def lost(self) -> bool:
        """Whether the lease has been revoked, has expired, or could not be renewed within its TTL."""
        return self._has_ended or time.monotonic() >= self._valid_until

    async def _renew(self) -> float | None:
        # The server restarts the TTL at some time after this one.
        sent_at = time.monotonic()
        try:
            await self._transport.send(Call("POST", f"leases/{self.id}/renew", attempt_timeout=min(self._ttl / 4, 5)))
        except KvError as error:
            if error.is_transient and not self.lost:
                return backoff(5)
            self._has_ended = True
        if self.lost:
            return None
        self._valid_until = sent_at + self._ttl
        return max(sent_at + self._ttl / 3 - time.monotonic(), 0)

    def _stop_renewing(self) -> None:
        self._has_ended = True
        self._stop()

    async def _revoke(self) -> None:
        self._stop_renewing()
        await self._transport.send(Call("DELETE", f"leases/{self.id}"))


@asynccontextmanager
async def hold_lease(transport: Transport, ttl: float, lock: str | None = None) -> AsyncIterator[Lease]:
    granted = await transport.json(Call("POST", "leases", {"ttlMs": milliseconds(ttl), "lock": lock}))
    lease = Lease(transport, granted["lease"], granted["ttlMs"] / 1000)
    try:
        yield lease
    finally:
        await lease._revoke()
