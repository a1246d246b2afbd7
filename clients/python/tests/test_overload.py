"""Retries and queued writes, against local servers that imitate proxies and overloaded nodes."""

import asyncio
import json
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from unittest import mock

import pytest

from kvstore import KvError, aio

pytestmark = pytest.mark.usefixtures("only_own_requests")

Answer = Callable[[int, bytes], Awaitable[str]]
"""Returns the response of the server with this number to a request."""


def reply(status: int, *headers: str, body: object = "down") -> str:
    return "\r\n".join([f"HTTP/1.1 {status} -", "Connection: close", *headers, "", json.dumps(body)])


def refusal(status: int, code: str) -> str:
    problem = {"status": status, "code": code, "detail": "", "outcomeUnknown": False}
    return reply(status, "Content-Type: application/problem+json", body=problem)


DELETED = reply(200, body={"deleted": 1})
DATES = ("Date: Mon, 01 Jan 2001 00:00:00 GMT", "Retry-After: Mon, 01 Jan 2001 00:00:07 GMT")


@asynccontextmanager
async def connect(servers: int, answer: Answer) -> AsyncIterator[aio.Client]:
    async def serve(number: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write((await answer(number, await reader.readuntil(b"\r\n\r\n"))).encode())
        writer.close()

    async with AsyncExitStack() as stack:
        urls = []
        for number in range(servers):
            server = await stack.enter_async_context(await asyncio.start_server(partial(serve, number), "127.0.0.1", 0))
            urls.append(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")
        yield await stack.enter_async_context(aio.Client(urls, timeout=120, attempt_timeout=120))


@pytest.fixture
def pauses() -> Iterator[list[float]]:
    """Records the pauses before retries without their random part. Only they advance the SDK's clock."""
    recorded = list[float]()

    async def sleep(_: object, seconds: float) -> None:
        recorded.append(seconds)

    with (
        mock.patch("kvstore._clock.now", side_effect=lambda: sum(recorded)),
        mock.patch("kvstore._transport.backoff", return_value=0),
        mock.patch("kvstore._asyncio_runtime.AsyncioRuntime.sleep", sleep),
    ):
        yield recorded


def delete(*responses: list[str]) -> list[int]:
    """Deletes a key through servers with these responses, and returns the server of each attempt."""
    asked = list[int]()

    async def answer(number: int, _: bytes) -> str:
        asked.append(number)
        return responses[number][min(asked.count(number), len(responses[number])) - 1]

    async def main() -> None:
        async with connect(len(responses), answer) as kv:
            assert await kv.delete("key")

    asyncio.run(main())
    return asked


@pytest.mark.parametrize(
    ("response", "pause"),
    [
        (reply(408), 0),
        (reply(429, "Retry-After: 7"), 7),
        (reply(403, "Retry-After: 0"), 0),
        (reply(503, *DATES), 7),
        (reply(503, "Retry-After: -5"), 0),
    ],
    ids=["408", "seconds", "other status", "date", "malformed"],
)
def test_a_write_is_repeated_when_its_proxy_allows_it(response: str, pause: float, pauses: list[float]) -> None:
    assert (delete([response, DELETED]), pauses) == ([0, 0], [pause])


def test_a_call_does_not_wait_beyond_its_deadline(pauses: list[float]) -> None:
    with pytest.raises(KvError) as raised:
        delete([reply(503, "Retry-After: 3600"), DELETED])
    assert (raised.value.is_transient, raised.value.retry_after, pauses) == (True, 3600, [])


def test_the_delay_of_one_proxy_does_not_hold_up_another(pauses: list[float]) -> None:
    assert delete([reply(503, "Retry-After: 3600")], [reply(429, "Retry-After: 7"), DELETED]) == [0, 1, 0, 1]
    assert pauses == [0, 7, 0]


def test_a_proxy_cannot_delay_a_renewal_beyond_its_lease(pauses: list[float]) -> None:
    responses = [reply(200, body={"lease": "1", "ttlMs": 12_000}), reply(503, "Retry-After: 20")]

    async def answer(_: int, request: bytes) -> str:
        if request.startswith(b"POST /v1/leases "):
            # A late grant is renewed at once.
            pauses.append(5)
        return responses.pop(0) if responses else "HTTP/1.1 204 -\r\nConnection: close\r\n\r\n"

    async def main() -> None:
        async with connect(1, answer) as kv, kv.lease(ttl=12):
            assert pauses == [5, 3]

    asyncio.run(main())


@pytest.mark.usefixtures("pauses")
def test_a_throttled_call_does_not_return_to_an_isolated_node() -> None:
    throttled = refusal(429, "RESOURCE_EXHAUSTED")
    assert delete([refusal(503, "UNAVAILABLE")], [throttled, DELETED], [throttled]) == [0, 1, 2, 1]


def delete_beside_a_slow_write(*, finishes_first: bool, is_retried: bool = False) -> list[bytes]:
    """Starts a write while the only slot is taken, and returns the requests of both writes."""
    requests, has_arrived, may_answer = list[bytes](), asyncio.Event(), asyncio.Event()

    async def answer(_: int, request: bytes) -> str:
        requests.append(request)
        if is_retried and len(requests) == 1:
            return refusal(503, "UNAVAILABLE")
        if not has_arrived.is_set():
            has_arrived.set()
            await may_answer.wait()
        return DELETED

    async def main() -> None:
        async with connect(1, answer) as kv:
            slow = asyncio.create_task(kv.delete("slow"))
            await has_arrived.wait()
            queued = asyncio.create_task(kv.delete("queued"))
            if finishes_first:
                await asyncio.wait([queued])
            may_answer.set()
            assert [await slow, await queued] == [True, True]

    with mock.patch.multiple("kvstore._write_limiter", _LIMIT_MIN=1, _LIMIT_MAX=1):
        asyncio.run(main())
    return requests


@mock.patch("kvstore._write_limiter._STALL_TIME", 3600)
def test_a_queued_write_takes_over_the_slot_and_the_idempotency_key_of_a_finished_one() -> None:
    assert b"Idempotency-Sequence: 2" in delete_beside_a_slow_write(finishes_first=False)[1]


@mock.patch("kvstore._write_limiter._STALL_TIME", 3600)
def test_a_write_that_is_retried_gives_up_its_slot() -> None:
    assert len(delete_beside_a_slow_write(finishes_first=True, is_retried=True)) == 3


@mock.patch("kvstore._write_limiter._STALL_TIME", 0)
def test_stalled_writes_do_not_hold_up_the_others() -> None:
    assert len(delete_beside_a_slow_write(finishes_first=True)) == 2


@mock.patch("kvstore._write_limiter._STALL_TIME", 3600)
@mock.patch("kvstore._transport._QUEUED_SHARE", 0)
def test_a_write_that_gets_no_turn_is_not_applied() -> None:
    with pytest.raises(KvError) as raised:
        delete_beside_a_slow_write(finishes_first=True)
    assert (raised.value.code, raised.value.outcome_unknown) == ("RESOURCE_EXHAUSTED", False)
