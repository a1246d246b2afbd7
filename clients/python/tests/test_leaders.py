"""The failures of a leader, against local servers that imitate nodes."""

import asyncio
import json
import re
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from unittest import mock

import pytest

from kvstore import KvError, _clock, aio
from kvstore._call import Call
from kvstore._leaders import Leaders
from kvstore._pool import Connection, Pool
from kvstore._settings import parse_endpoints
from kvstore._wire import url_key


def reply(status: int, body: object, *headers: str) -> bytes:
    kind = f"Content-Type: application/{'problem+' if status >= 300 else ''}json"
    return "\r\n".join([f"HTTP/1.1 {status} -", "Connection: close", kind, *headers, "", json.dumps(body)]).encode()


def refusal(status: int, code: str) -> bytes:
    return reply(status, {"status": status, "code": code, "detail": "", "outcomeUnknown": False})


class Nodes:
    """Node 1 leads all keys, and node 0 forwards to it."""

    def __init__(self) -> None:
        self.addresses = list[str]()
        self.failures: dict[int, bytes | None] = {}
        """The response of each node that fails, or None if it is frozen."""
        self.deletions = list[tuple[int, list[bytes]]]()
        """The node and the idempotency headers of each attempt."""

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        node = self.addresses.index(f"127.0.0.1:{writer.get_extra_info('sockname')[1]}")
        with closing(writer), suppress(asyncio.IncompleteReadError, ConnectionError):
            writer.write(self.answer(node, await reader.readuntil(b"\r\n\r\n")) or await reader.read())

    def answer(self, node: int, request: bytes) -> bytes | None:
        if request.startswith(b"DELETE"):
            self.deletions.append((node, re.findall(rb"Idempotency-.*", request)))
        hints = [f"KvStore-Leader: {self.addresses[1]};;"] if node == 0 and b"Accept-Leader" in request else []
        body = {"clusterId": "aa", "nodes": [{"address": each} for each in self.addresses], "deleted": 1}
        return self.failures.get(node, reply(200, body, *hints))

    async def delete(self, kv: aio.Client) -> list[int]:
        """Returns the node of each attempt, after the background work of the call has finished."""
        self.deletions.clear()
        assert await kv.delete("key")
        await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})
        return [node for node, _ in self.deletions]


@asynccontextmanager
async def connect() -> AsyncIterator[tuple[Nodes, aio.Client]]:
    """Yields a client whose current node is node 0, and which knows the leader."""
    nodes = Nodes()
    async with AsyncExitStack() as stack:
        for _ in range(2):
            server = await stack.enter_async_context(await asyncio.start_server(nodes.serve, "127.0.0.1", 0))
            nodes.addresses.append(f"127.0.0.1:{server.sockets[0].getsockname()[1]}")
        kv = await stack.enter_async_context(aio.Client(nodes.addresses[0], timeout=600, attempt_timeout=600))
        await nodes.delete(kv)
        kv._transport.process.endpoint = kv._transport.process.endpoints[0]
        assert [await nodes.delete(kv), await nodes.delete(kv)] == [[0], [1]]
        yield nodes, kv


@pytest.mark.parametrize(
    "failure", [b"cut", refusal(503, "UNAVAILABLE"), refusal(401, "TOKEN_EXPIRED")], ids=["cut", "isolated", "token"]
)
def test_a_leader_that_has_failed_gets_no_calls_until_it_answers_a_later_probe(failure: bytes) -> None:
    async def main() -> None:
        async with connect() as (nodes, kv):
            nodes.failures[1] = failure
            assert await nodes.delete(kv) == [1, 0]
            assert nodes.deletions[0][1] == nodes.deletions[1][1]
            now.return_value += 11
            assert [await nodes.delete(kv), await nodes.delete(kv)] == [[0], [0]]
            del nodes.failures[1]
            assert [await nodes.delete(kv), await nodes.delete(kv)] == [[0], [0]]
            now.return_value += 11
            assert [await nodes.delete(kv), await nodes.delete(kv)] == [[0], [1]]

    with mock.patch.object(_clock, "now", return_value=0) as now:
        asyncio.run(main())


def test_a_frozen_leader_gets_a_part_of_the_attempt_and_leaves_the_outcome_unknown() -> None:
    async def main() -> None:
        async with connect() as (nodes, kv):
            nodes.failures = {0: refusal(403, "PERMISSION_DENIED"), 1: None}
            with mock.patch("kvstore._transport._LEADER_SHARE", 0.001), pytest.raises(KvError) as raised:
                await asyncio.wait_for(kv.delete("key"), 120)
            has_reached_leader = nodes.deletions[-2][1] == nodes.deletions[-1][1]
            assert raised.value.code == "PERMISSION_DENIED"
            # On a busy machine, the attempt can expire while it connects.
            assert raised.value.outcome_unknown or not has_reached_leader
            await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()}, return_exceptions=True)

    asyncio.run(main())


def test_a_call_that_its_leader_throttles_pauses_before_its_retry() -> None:
    async def main() -> None:
        async with connect() as (nodes, kv):
            nodes.failures[1] = refusal(429, "RESOURCE_EXHAUSTED")
            with mock.patch("kvstore._asyncio_runtime.AsyncioRuntime.sleep") as sleep:
                assert (await nodes.delete(kv), sleep.await_count) == ([1, 0], 1)

    asyncio.run(main())


def test_the_refusal_of_a_request_by_its_leader_is_final() -> None:
    async def main() -> None:
        async with connect() as (nodes, kv):
            nodes.failures[1] = refusal(409, "FENCED")
            with pytest.raises(KvError, match="FENCED"):
                await kv.delete("key")
            nodes.failures.clear()
            assert await nodes.delete(kv) == [1]

    asyncio.run(main())


def test_hints_replace_those_that_they_overlap_and_are_bounded() -> None:
    leaders, nodes = Leaders(), parse_endpoints("a:1,b:1", False)
    leaders.restrict_to(nodes)
    for node in nodes:
        leaders.mark_working(node)

    def hosts(*keys: bytes) -> str:
        found = [leaders.route(Call("get", "GET", f"k/keys/{url_key(key)}"), "k") for key in keys]
        return "".join(node.host if node else "-" for node in found)

    for header in (b"a:1;;10", b"a:1;10;30", b"b:1;f0;", b"b:1;20;40", b"unknown:1;50;60", b"a:1;f;", b"a:1"):
        leaders.learn(header)
    assert hosts(b"\x0f", b"\x10", b"\x20", b"\x3f\xff", b"\x40", b"\x50", b"\xff\xff\xff") == "a-bb--b"
    for number in range(2100):
        leaders.learn(b"a:1;80%04x;80%04x" % (number, number + 1))
    assert (hosts(b"\x80\x00\x00", b"\x80\x08\x20"), len(leaders._hints) <= 2048) == ("-a", True)


def test_the_idle_connections_to_many_nodes_are_bounded_together() -> None:
    pool, connection = Pool(), mock.Mock(Connection)
    for node in parse_endpoints(",".join(f"node:{port}" for port in range(1, 13)), False):
        for _ in range(64):
            pool.give_back(node, connection)
    assert 12 * 64 - connection.close.call_count == 256 + 8 * 16
