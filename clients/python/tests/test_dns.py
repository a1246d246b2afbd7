"""Name servers that are slow, fail or change their answers. The tests replace the system's resolver."""

import asyncio
import random
import socket
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import kvstore
from kvstore import KvError, aio

Count = Callable[[], int]


class FaultyDns:
    """Gives every name that ends with .test the same answer."""

    def __init__(self) -> None:
        self.addresses = ["127.0.0.1"]
        self.error = 0
        self.released = threading.Event()
        self.released.set()
        self.asked: list[str] = []
        self._system = socket.getaddrinfo

    def getaddrinfo(self, host: str, port: int, *args: Any, **options: Any) -> list[Any]:
        if not host.endswith(".test"):
            return self._system(host, port, *args, **options)
        self.asked.append(host)
        assert self.released.wait(60)
        if self.error:
            raise socket.gaierror(self.error, "The lookup has failed")
        return [found for address in self.addresses for found in self._system(address, port, *args, **options)]

    def finish_lookups(self) -> None:
        self.released.set()
        for thread in threading.enumerate():
            if thread.name == "kvstore-dns":
                thread.join()


@pytest.fixture
def dns(monkeypatch: pytest.MonkeyPatch) -> Iterator[FaultyDns]:
    faulty = FaultyDns()
    monkeypatch.setattr(socket, "getaddrinfo", faulty.getaddrinfo)
    yield faulty
    faulty.finish_lookups()


@pytest.fixture(params=["blocking", "asyncio"])
def connect(request: pytest.FixtureRequest, url: str, name: str) -> Callable[..., Count]:
    """Creates a client for host names. The result makes a call on a new connection."""

    def create(*hosts: str, timeout: float = 55) -> Count:
        endpoints = ",".join(url.replace("127.0.0.1", host) for host in hosts)
        if request.param == "asyncio":
            client = aio.Client(endpoints, timeout=timeout, spread=False)
            return lambda: asyncio.run(client.count(name))
        blocking = kvstore.Client(endpoints, timeout=timeout, spread=False)
        request.addfinalizer(blocking.close)
        blocking._inner._transport.runtime.pool.drain()
        return lambda: blocking.count(name)

    return create


@pytest.mark.parametrize("seed", range(3))
def test_the_last_addresses_serve_while_dns_is_slow_or_fails(
    dns: FaultyDns, connect: Callable[..., Count], seed: int
) -> None:
    draws, count = random.Random(seed), connect("kv.test")
    assert count() == 0
    for error in draws.sample([0, socket.EAI_AGAIN, socket.EAI_FAIL, socket.EAI_NONAME], 4):
        dns.finish_lookups()
        dns.error = error
        if not dns.error or draws.random() < 0.5:
            dns.released.clear()
        assert count() == 0


@pytest.mark.long
def test_a_late_answer_replaces_the_addresses(dns: FaultyDns, connect: Callable[..., Count]) -> None:
    count = connect("kv.test", timeout=3)
    dns.error = socket.EAI_NONAME
    with pytest.raises(KvError, match="The lookup has failed"):
        count()

    dns.finish_lookups()
    dns.error, dns.addresses = 0, ["127.0.0.2", "127.0.0.1"]
    assert count() == 0


def test_an_address_that_drops_packets_does_not_hold_up_the_next(
    dns: FaultyDns, connect: Callable[..., Count], url: str
) -> None:
    silent = ("127.0.0.2", int(url.rpartition(":")[2]))
    dns.addresses = ["127.0.0.2", "127.0.0.1"]
    # A listener whose backlog is full ignores further connections.
    with socket.create_server(silent, backlog=0), socket.create_connection(silent):
        assert connect("kv.test")() == 0


def test_all_endpoints_are_looked_up_before_a_failover(dns: FaultyDns, connect: Callable[..., Count]) -> None:
    assert connect("first.test", "second.test")() == 0
    dns.finish_lookups()
    assert set(dns.asked) == {"first.test", "second.test"}


def test_a_first_lookup_does_not_outlast_the_timeout(dns: FaultyDns, connect: Callable[..., Count]) -> None:
    dns.released.clear()
    with pytest.raises(KvError, match=r"The DNS lookup of kv\.test has not finished"):
        connect("kv.test", timeout=0.2)()
