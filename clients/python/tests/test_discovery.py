import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from dataclasses import dataclass
from functools import partial

import pytest

from kvstore import KvError, aio
from scripted_node import Message

REFUSAL = {
    "code": "FAILED_PRECONDITION",
    "detail": "this node belongs to another cluster",
    "status": 409,
    "outcomeUnknown": False,
}


@pytest.mark.parametrize(("is_listed", "spread"), [(True, None), (False, None), (True, False)])
def test_a_client_fails_over_to_the_nodes_that_it_has_discovered(is_listed: bool, spread: bool | None) -> None:
    clusters, addresses, counted = ["aa", "bb", "aa"], list[str](), list[int]()

    async def answer(node: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        request = await reader.readuntil(b"\r\n\r\n")
        nodes = [{"address": address} for address in (addresses if is_listed else addresses[1:])]
        status, body = 200, json.dumps({"clusterId": clusters[node], "nodes": nodes, "count": node})
        if b"/count" in request:
            counted.append(node)
            if b"KvStore-Cluster-Id: aa" in request and clusters[node] != "aa":
                status, body = 409, json.dumps(REFUSAL)
        mark = "KvStore-Other-Cluster: 1\r\n" if status == 409 else ""
        head = f"HTTP/1.1 {status} -\r\n{mark}Content-Type: application/problem+json\r\nConnection: close\r\n\r\n"
        writer.write((head + body).encode())
        writer.close()

    async def main() -> None:
        async with AsyncExitStack() as stack:
            for node in range(3):
                server = await asyncio.start_server(partial(answer, node), "127.0.0.1", 0)
                await stack.enter_async_context(server)
                addresses.append(f"127.0.0.1:{server.sockets[0].getsockname()[1]}")
            kv = await stack.enter_async_context(aio.Client(addresses[0], spread=spread, attempt_timeout=30))
            await kv.count()
            await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})
            expected = [0, 2] if is_listed and spread is None else [0]
            assert [addresses.index(each.authority) for each in kv._transport.process.endpoints] == expected
            if 2 in expected:
                clusters[0], kv._transport.process.endpoint = "bb", kv._transport.process.endpoints[0]
                assert (await kv.count(), counted) == (2, [0, 0, 2])

    asyncio.run(main())


@dataclass
class Site:
    """A cluster of one node, which checks the id and the generation of each request as a real one does."""

    cluster: str
    generation: int = 0
    predecessor: str = ""
    is_down: bool = False
    deletions: int = 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Also closes a connection that the client has abandoned at its deadline, before sending a request."""
        with closing(writer), suppress(asyncio.IncompleteReadError, ConnectionError):
            await self.answer(reader, writer)

    async def answer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        request = Message.parse(await reader.readuntil(b"\r\n\r\n"), b"")
        if self.is_down:
            return writer.transport.abort()
        wanted, earliest = request.headers.get("kvstore-cluster-id"), request.headers.get("kvstore-generation")
        marks = f"KvStore-Cluster-Id: {self.cluster}\r\nKvStore-Generation: {self.generation}\r\n"
        status, body = 200, {"clusterId": self.cluster, "nodes": [{"address": "kv:1"}], "deleted": 1}
        if wanted not in (None, self.cluster) or (earliest and self.generation < int(earliest)):
            successor = f"KvStore-Successor: {self.cluster}\r\n" if wanted == self.predecessor else ""
            status, marks = 409, f"{marks}{successor}KvStore-Other-Cluster: 1\r\n"
        elif request.method == "DELETE":
            self.deletions += 1
        writer.write(f"HTTP/1.1 {status} -\r\n{marks}Connection: close\r\n\r\n{json.dumps(body)}".encode())


@asynccontextmanager
async def client_of(*sites: Site) -> AsyncIterator[aio.Client]:
    async with AsyncExitStack() as stack:
        servers = [await asyncio.start_server(site.serve, "127.0.0.1", 0) for site in sites]
        for server in servers:
            await stack.enter_async_context(server)
        urls = [f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}" for server in servers]
        yield await stack.enter_async_context(aio.Client(urls, timeout=60, attempt_timeout=30, batching=False))


@pytest.fixture
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kvstore._discovery._OTHER_SITE_WAIT", 60)


@pytest.mark.usefixtures("patient")
@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize(("generation", "predecessor"), [(1, "old"), (1, ""), (-1, ""), (-2, "")])
def test_the_first_writes_all_reach_the_latest_open_site(step: int, generation: int, predecessor: str) -> None:
    old, other = Site("old"), Site("other", generation, predecessor)

    async def main() -> None:
        async with client_of(*[old, other][::step]) as kv:
            await asyncio.gather(*(kv.delete(f"key/{number}") for number in range(5)))

    asyncio.run(main())
    assert (old.deletions, other.deletions) == ((0, 5) if generation > 0 else (5, 0))


@pytest.mark.usefixtures("patient")
def test_a_new_client_refuses_unrelated_clusters_until_only_one_answers() -> None:
    first, second = Site("aa"), Site("bb")

    async def main() -> None:
        async with client_of(first, second) as kv:
            with pytest.raises(KvError, match="different clusters"):
                await kv.delete("key")
            first.is_down = True
            await kv.delete("key")

    asyncio.run(main())
    assert (first.deletions, second.deletions) == (0, 1)


@pytest.mark.parametrize("generation", [0, -2])
def test_a_client_fails_over_neither_to_an_unrelated_cluster_nor_to_a_trial(generation: int) -> None:
    own, other = Site("aa"), Site("bb", generation, is_down=True)

    async def main() -> None:
        async with client_of(own, other) as kv:
            if generation == 0:
                await kv.delete("key")
            own.is_down, other.is_down = True, False
            kv._transport.settings.timeout = 3
            # The first write's outcome is unknown, which alone keeps it from another cluster.
            for _ in range(2):
                with pytest.raises(KvError):
                    await kv.delete("key")

    asyncio.run(main())
    assert other.deletions == 0


@pytest.mark.parametrize("is_response_lost", [False, True])
def test_a_client_follows_a_successor_without_repeating_an_unknown_write(is_response_lost: bool) -> None:
    cluster, deletions = "aa", list[str]()

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        nonlocal cluster
        request = await reader.readuntil(b"\r\n\r\n")
        status, marks, body = 200, "", {"clusterId": cluster, "nodes": [{"address": "kv:1"}], "count": 0, "deleted": 1}
        if cluster == "bb" and b"KvStore-Cluster-Id: aa" in request:
            status, marks, body = 409, "KvStore-Other-Cluster: 1\r\nKvStore-Successor: bb\r\n", REFUSAL
        elif request.startswith(b"DELETE") and cluster == "aa":
            cluster, status, body = "bb", 409, REFUSAL | {"reason": "STANDBY"}
            if is_response_lost:
                return writer.transport.abort()
        elif request.startswith(b"DELETE"):
            deletions.append(cluster)
        head = f"HTTP/1.1 {status} -\r\n{marks}Content-Type: application/problem+json\r\nConnection: close\r\n\r\n"
        writer.write((head + json.dumps(body)).encode())
        writer.close()

    async def main() -> None:
        async with (
            await asyncio.start_server(answer, "127.0.0.1", 0) as server,
            aio.Client(f"127.0.0.1:{server.sockets[0].getsockname()[1]}", attempt_timeout=30) as kv,
        ):
            await kv.count()
            await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})
            with pytest.raises(KvError) as raised:
                await kv.delete("key")
            expected = ("OTHER_CLUSTER" if is_response_lost else "STANDBY", is_response_lost, list[str]())
            assert (raised.value.reason, raised.value.outcome_unknown, deletions) == expected
            assert await kv.delete("key")
            await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})

    asyncio.run(main())
