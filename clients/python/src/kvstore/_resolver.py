"""Finds the addresses for each new connection, so that slow DNS delays only the first one.

Every connection starts a lookup, because addresses change. If the lookup fails or is slow, the connection uses the last
addresses, and a late answer serves the next connection. That includes the failure "no such name", which glibc also
reports for an outage of DNS if another source of names follows it in nsswitch.conf.
"""

import copy
import ipaddress
import itertools
import socket
import threading
from collections.abc import Iterable
from concurrent.futures import Future

from . import _clock
from ._runtime import Address, Runtime
from ._settings import Endpoint

# How long after its start a lookup is awaited, if there is an earlier answer.
_REFRESH_WAIT_MAX = 0.2


class Resolver:
    """Threads and event loops can share it. A race between them at most starts a second lookup."""

    def __init__(self) -> None:
        self._hosts: dict[tuple[str, int], _Host] = {}

    async def resolve(self, runtime: Runtime, endpoint: Endpoint, deadline: float) -> list[Address]:
        """Raises an `OSError` if no address is known at the deadline. The lookup then continues."""
        host = self._host_of(endpoint)
        if not host.is_literal:
            lookup = host.refresh()
            if host.has_addresses:
                deadline = min(deadline, host.began_at + _REFRESH_WAIT_MAX)
            await runtime.wait_for(lookup, _clock.until(deadline))
        if (known := host.known) is None:
            raise TimeoutError(f"The DNS lookup of {endpoint.host} has not finished.")
        if isinstance(known, Exception):
            raise copy.copy(known)
        return known

    def prefetch(self, endpoints: Iterable[Endpoint]) -> list[Future[None]]:
        """Starts the first lookups early, because a failover could otherwise outlast a lease."""
        # Once the main thread has finished, as in `atexit`, no thread can be started.
        if not threading.main_thread().is_alive():
            return []
        return [host.refresh() for host in map(self._host_of, endpoints) if not host.has_addresses]

    def _host_of(self, endpoint: Endpoint) -> "_Host":
        key = (endpoint.host, endpoint.port)
        return self._hosts.get(key) or self._hosts.setdefault(key, _Host(*key))


class _Host:
    def __init__(self, name: str, port: int) -> None:
        self.known: list[Address] | Exception | None = None
        """The last addresses. It is the last failure only if no lookup has ever succeeded."""
        self.began_at = 0.0
        self.is_literal = _is_ip_address(name)
        self._name, self._port = name, port
        self._lookup: Future[None] | None = None
        if self.is_literal:
            self._look_up(Future())

    @property
    def has_addresses(self) -> bool:
        return isinstance(self.known, list)

    def refresh(self) -> Future[None]:
        """Starts a lookup, or returns the one that is running."""
        if (lookup := self._lookup) and not lookup.done():
            return lookup
        lookup, self.began_at = Future[None](), _clock.now()
        try:
            # The thread of an executor would delay the exit of the process, and the other users of that executor.
            threading.Thread(target=self._look_up, args=(lookup,), name="kvstore-dns", daemon=True).start()
        except RuntimeError:
            # The interpreter is shutting down.
            self._look_up(lookup)
        self._lookup = lookup
        return lookup

    def _look_up(self, lookup: Future[None]) -> None:
        try:
            found = socket.getaddrinfo(self._name, self._port, type=socket.SOCK_STREAM)
            self.known = _alternate([Address(family, protocol, target) for family, _, protocol, _, target in found])
        except Exception as error:
            if not self.has_addresses:
                self.known = error
        lookup.set_result(None)


def _is_ip_address(name: str) -> bool:
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True


def _alternate(addresses: list[Address]) -> list[Address]:
    """Alternates between IPv6 and IPv4, and otherwise keeps the resolver's order."""
    first = [address for address in addresses if address.family == addresses[0].family]
    second = [address for address in addresses if address not in first]
    return [address for pair in itertools.zip_longest(first, second) for address in pair if address]
