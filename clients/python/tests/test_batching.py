"""How concurrent calls of the asyncio client share requests, against a local server that the tests script."""

import asyncio
import itertools
import random
import time
import tracemalloc
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any
from unittest import mock

import pytest

import kvstore
from kvstore import KvError, _clock, aio
from kvstore._batch_format import FrameReader
from scripted_node import PROBLEM_TYPE, Exchange, ScriptedNode, frame, problem, scripted_node

ATTEMPT_TIMEOUT = 100
KEPT = b'{"deleted":0}'
Deletion = asyncio.Task[bool]
numbers = itertools.count()


@dataclass
class Scene:
    node: ScriptedNode
    kv: aio.Client

    def delete(self, count: int) -> list[Deletion]:
        """Each call has its own key, because the calls on one key wait for each other."""
        return [asyncio.create_task(self.kv.delete(f"key{next(numbers)}", if_revision=7)) for _ in range(count)]

    async def batch(self, count: int) -> tuple[list[Deletion], Exchange]:
        """Starts deletions, and returns them with their batch."""
        calls, exchange = self.delete(count), await self.node.next()
        assert len(exchange.request.items) == count
        return calls, exchange

    async def answer(self, count: int) -> list[Exchange]:
        """Lets this many calls succeed, and returns their requests."""
        exchanges = list[Exchange]()
        while count > 0:
            exchanges.append(exchange := await self.node.next())
            if items := exchange.request.items:
                exchange.stream(b"".join(frame(index, b'{"deleted":1,"changed":1}') for index in range(len(items))))
                exchange.stream(b"")
            else:
                exchange.respond(b'{"deleted":1,"changed":1}')
            count -= len(items) or 1
        return exchanges

    async def is_batching(self) -> bool:
        """Whether two further calls share a request, beside one that is in flight."""
        first, held = self.delete(1), await self.node.next()
        calls, exchanges = self.delete(2), await self.answer(2)
        held.respond()
        assert await asyncio.gather(*first, *calls) == [True] * 3
        return len(exchanges) == 1


@asynccontextmanager
async def connect(*, batching: bool | None = True, is_busy: bool = True) -> AsyncIterator[Scene]:
    """A busy client has a call in flight, so none of the test's calls is a lone one."""
    async with (
        scripted_node() as node,
        aio.Client(node.url, timeout=240, attempt_timeout=ATTEMPT_TIMEOUT, batching=batching) as kv,
    ):
        if not is_busy:
            yield Scene(node, kv)
            return
        held = asyncio.create_task(kv.get("held"))
        await node.next()
        try:
            yield Scene(node, kv)
        finally:
            held.cancel()
            await asyncio.gather(held, return_exceptions=True)


def run(test: Callable[[Scene], Coroutine[Any, Any, None]], *, is_busy: bool = True) -> None:
    async def main() -> None:
        async with connect(is_busy=is_busy) as scene:
            await test(scene)

    asyncio.run(main())


@pytest.fixture
def advance() -> Iterator[Callable[[float], None]]:
    """Moves the clocks of the SDK and of the event loop forward."""
    skipped, now = list[float](), _clock.now
    with (
        mock.patch("kvstore._clock.now", side_effect=lambda: now() + sum(skipped)),
        mock.patch("asyncio.BaseEventLoop.time", side_effect=lambda: time.monotonic() + sum(skipped)),
    ):
        yield skipped.append


def test_a_lone_call_is_sent_without_waiting_for_the_event_loop() -> None:
    async def test(scene: Scene) -> None:
        calls, _ = scene.delete(1), await scene.answer(1)
        await calls[0]
        with mock.patch("kvstore._asyncio_runtime._Connection.send", side_effect=EOFError), pytest.raises(EOFError):
            scene.kv.delete("key").send(None)

    run(test, is_busy=False)


def test_a_call_that_starts_alone_beside_another_is_an_ordinary_request() -> None:
    async def test(scene: Scene) -> None:
        calls, [exchange] = scene.delete(1), await scene.answer(1)
        assert (exchange.request.method, await calls[0]) == ("DELETE", True)

    run(test)


def test_each_call_ends_with_its_own_frame_and_waits_for_no_other() -> None:
    async def test(scene: Scene) -> None:
        calls, exchange = await scene.batch(3)
        assert len({item.headers["idempotency-key"] for item in exchange.request.items}) == 3

        exchange.stream(frame(2, KEPT))
        assert await calls[2] is False
        exchange.stream(frame(1, problem(403, "PERMISSION_DENIED"), 403, f"content-type: {PROBLEM_TYPE}\n"))
        with pytest.raises(KvError, match="PERMISSION_DENIED") as raised:
            await calls[1]
        assert not raised.value.outcome_unknown
        assert await scene.is_batching()
        exchange.stream(frame(0))
        assert await calls[0] is True

    run(test)


def test_a_call_with_a_transient_error_is_retried_alone() -> None:
    async def test(scene: Scene) -> None:
        calls, exchange = await scene.batch(2)
        for index in range(2):
            exchange.stream(frame(index, problem(503, "UNAVAILABLE"), 503, f"content-type: {PROBLEM_TYPE}\n"))
        retries = {retry.request.fingerprint for retry in await scene.answer(2)}
        assert retries == {item.fingerprint for item in exchange.request.items}
        assert await asyncio.gather(*calls) == [True, True]

    with mock.patch("kvstore._transport.backoff", return_value=0):
        run(test)


@pytest.mark.parametrize("seed", range(3))
def test_batches_stay_within_the_limits_of_the_route(seed: int) -> None:
    async def test(scene: Scene) -> None:
        generator = random.Random(seed)
        sizes = [generator.randrange((100, 11_000, 20_000)[seed]) for _ in range(150)]
        patches = [kvstore.update.merge_patch({"a": "x" * size}) for size in sizes]
        calls = [scene.kv.update(f"key{number}", patch) for number, patch in enumerate(patches)]
        results = asyncio.gather(*calls)
        batches = [exchange.request for exchange in await scene.answer(150) if exchange.request.items]
        await results
        assert max(len(batch.items) for batch in batches) in range(16, 65)
        assert max(len(batch.body) for batch in batches) <= 256 << 10
        assert max(len(item.body) for batch in batches for item in batch.items) < 16 << 10

    run(test)


@pytest.mark.usefixtures("only_own_requests")
def test_calls_with_different_tokens_share_no_batch() -> None:
    async def test(scene: Scene) -> None:
        transport = scene.kv._transport
        with (
            mock.patch.object(transport.settings, "signs_in", True),
            mock.patch.object(transport, "_sign_in", side_effect="abab"),
        ):
            calls, exchanges = scene.delete(4), await scene.answer(4)
        await asyncio.gather(*calls)
        sent = sorted((each.request.headers["authorization"], len(each.request.items)) for each in exchanges)
        assert sent == [("Bearer a", 2), ("Bearer b", 2)]

    run(test)


def test_queued_writes_without_batches_take_over_the_connections_of_finished_ones() -> None:
    async def main() -> None:
        async with connect(batching=False, is_busy=False) as scene:
            calls = scene.delete(300)
            for exchange in [await scene.node.next() for _ in range(100)]:
                exchange.respond()
            second_round = [await scene.node.next() for _ in range(100)]
            assert len(scene.node.connections) == 100

            for exchange in second_round:
                exchange.respond()
            await scene.answer(100)
            await asyncio.gather(*calls)

    with mock.patch.multiple("kvstore._write_limiter", _LIMIT_MIN=100, _LIMIT_MAX=100, _STALL_TIME=3600):
        asyncio.run(main())


THROTTLED = (problem(429, "RESOURCE_EXHAUSTED")[:-1] + b', "retryAfterMs": 5000}', 429, PROBLEM_TYPE)
UNKNOWN_ROUTE = (problem(404, "NOT_FOUND", "the HTTP API has no such path"), 404, PROBLEM_TYPE)


@pytest.mark.parametrize(
    ("refusal", "may_have_run", "is_suspended"),
    [
        (UNKNOWN_ROUTE, False, True),
        ((problem(401, "TOKEN_EXPIRED"), 401, PROBLEM_TYPE), False, False),
        ((problem(429, "RESOURCE_EXHAUSTED"), 429, PROBLEM_TYPE), False, False),
        ((problem(503, "UNAVAILABLE"), 503, PROBLEM_TYPE), False, False),
        *[((b"<html>", status, "text/html"), True, True) for status in (200, 301, 403, 413, 502)],
    ],
)
def test_the_status_of_a_batch_is_no_result_of_its_calls(
    refusal: tuple[bytes, int, str], may_have_run: bool, is_suspended: bool, advance: Callable[[float], None]
) -> None:
    async def test(scene: Scene) -> None:
        calls, exchange = await scene.batch(2)
        exchange.respond(*refusal)
        singles = {each.request.fingerprint: each for each in [await scene.node.next(), await scene.node.next()]}
        first, second = (singles[item.fingerprint] for item in exchange.request.items)
        first.respond()
        second.respond(problem(403, "PERMISSION_DENIED"), 403, PROBLEM_TYPE)
        with pytest.raises(KvError, match="PERMISSION_DENIED") as raised:
            await calls[1]
        assert (await calls[0], raised.value.outcome_unknown) == (True, may_have_run)

        assert await scene.is_batching() is not is_suspended
        advance(60)
        assert await scene.is_batching()

    run(test)


def test_the_calls_of_a_throttled_batch_pause_and_share_a_batch_again() -> None:
    pauses = list[float]()

    async def sleep(_: object, seconds: float) -> None:
        pauses.append(seconds)

    async def test(scene: Scene) -> None:
        calls, exchange = await scene.batch(4)
        exchange.respond(*THROTTLED)
        assert [len(each.request.items) for each in await scene.answer(4)] == [4]
        assert (await asyncio.gather(*calls), [int(seconds) for seconds in pauses]) == ([True] * 4, [5] * 4)

    with mock.patch("kvstore._asyncio_runtime.AsyncioRuntime.sleep", sleep):
        run(test)


def test_the_refusal_of_a_later_batch_does_not_hide_an_unknown_outcome() -> None:
    paused = list[asyncio.Future[None]]()

    async def sleep(_: object, __: float) -> None:
        """Resumes both calls in the same iteration of the event loop."""
        paused.append(resumed := asyncio.get_running_loop().create_future())
        if len(paused) == 2:
            while paused:
                asyncio.get_running_loop().call_soon(paused.pop().set_result, None)
        await resumed

    async def test(scene: Scene) -> None:
        calls, exchange = await scene.batch(2)
        unknown = problem(503, "UNAVAILABLE").replace(b"false", b"true")
        exchange.stream(b"".join(frame(index, unknown, 503, f"content-type: {PROBLEM_TYPE}\n") for index in range(2)))
        exchange.stream(b"")
        for _ in calls:
            (await scene.node.next()).respond(*THROTTLED)
        exchange = await scene.node.next()
        assert len(exchange.request.items) == 2
        exchange.respond(problem(503, "UNAVAILABLE"), 503, PROBLEM_TYPE)
        for _ in calls:
            (await scene.node.next()).respond(problem(403, "PERMISSION_DENIED"), 403, PROBLEM_TYPE)

        for call in calls:
            with pytest.raises(KvError, match="PERMISSION_DENIED") as raised:
                await call
            assert raised.value.outcome_unknown

    with mock.patch("kvstore._asyncio_runtime.AsyncioRuntime.sleep", sleep):
        run(test)


@pytest.mark.parametrize(
    ("rest", "is_cut"),
    [
        *[(frame(0)[:length], is_cut) for length in (0, 7, 16, 20) for is_cut in (False, True)],
        (frame(1), False),
        (frame(2), False),
        (frame(0, status=0), False),
    ],
)
def test_after_a_broken_response_only_unanswered_writes_have_unknown_outcomes(rest: bytes, is_cut: bool) -> None:
    async def test(scene: Scene) -> None:
        calls, exchange = await scene.batch(2)
        exchange.stream(frame(1, KEPT) + rest)
        if is_cut:
            exchange.writer.close()
        else:
            exchange.stream(b"")

        retry = await scene.node.next()
        assert retry.request.fingerprint == exchange.request.items[0].fingerprint
        retry.respond(problem(403, "PERMISSION_DENIED"), 403, PROBLEM_TYPE)
        with pytest.raises(KvError, match="PERMISSION_DENIED") as raised:
            await calls[0]
        assert (raised.value.outcome_unknown, await calls[1]) == (True, False)
        assert await scene.is_batching() is is_cut

    run(test)


def test_a_refusal_whose_content_breaks_off_suspends_batching() -> None:
    async def test(scene: Scene) -> None:
        calls, exchange = await scene.batch(2)
        exchange.writer.write(b"HTTP/1.1 413 -\r\nContent-Length: 100\r\n\r\n<html>")
        exchange.writer.close()
        await scene.answer(2)
        assert await asyncio.gather(*calls) == [True, True]
        assert not await scene.is_batching()

    run(test)


@pytest.mark.parametrize("pattern", ["at once", "apart", "in a row"])
def test_only_batches_that_are_dropped_in_a_row_suspend_batching(pattern: str) -> None:
    async def drop(scene: Scene, count: int) -> None:
        for calls, exchange in [await scene.batch(2) for _ in range(count)]:
            exchange.writer.close()
            await scene.answer(2)
            assert await asyncio.gather(*calls) == [True, True]

    async def test(scene: Scene) -> None:
        await drop(scene, 2 if pattern == "at once" else 1)
        if pattern == "apart":
            assert await scene.is_batching()
        if pattern != "at once":
            await drop(scene, 1)
        assert await scene.is_batching() is (pattern != "in a row")

    run(test)


@pytest.mark.usefixtures("only_own_requests")
def test_writes_whose_batch_cannot_connect_have_not_applied() -> None:
    async def test(scene: Scene) -> None:
        with (
            mock.patch("kvstore._asyncio_runtime.AsyncioRuntime.connect", side_effect=ConnectionRefusedError),
            mock.patch("kvstore._transport.backoff", return_value=3600),
        ):
            errors = await asyncio.gather(*scene.delete(2), return_exceptions=True)
        assert errors[0] is not errors[1]
        for error in errors:
            assert isinstance(error, KvError)
            assert (error.code, error.outcome_unknown) == ("UNAVAILABLE", False)

    run(test)


@pytest.mark.parametrize("cancelled", range(3))
def test_a_cancellation_abandons_only_its_own_call(cancelled: int) -> None:
    async def test(scene: Scene) -> None:
        calls, exchange = await scene.batch(3)
        calls.pop(cancelled).cancel()
        exchange.stream(frame(0) + frame(1) + frame(2))
        assert await asyncio.gather(*calls) == [True, True]
        assert scene.node.arrivals.empty()

    run(test)


@pytest.mark.usefixtures("only_own_requests")
@pytest.mark.parametrize("steps", range(1, 12))
def test_a_cancellation_at_any_step_leaves_the_other_calls_intact(steps: int) -> None:
    async def test(scene: Scene) -> None:
        calls = scene.delete(3)
        for _ in range(steps):
            await asyncio.sleep(0)
        calls.pop(0).cancel()
        await scene.answer(2)
        assert await asyncio.gather(*calls) == [True, True]

    run(test)


@pytest.mark.parametrize("is_one_answered", [False, True])
def test_the_connection_is_closed_when_nobody_waits(is_one_answered: bool) -> None:
    async def test(scene: Scene) -> None:
        calls, exchange = await scene.batch(2)
        calls[0].cancel()
        if is_one_answered:
            exchange.stream(frame(1))
        else:
            calls[1].cancel()
        await asyncio.wait_for(exchange.has_ended.wait(), ATTEMPT_TIMEOUT / 2)

    run(test)


@pytest.mark.usefixtures("only_own_requests")
def test_closing_the_client_ends_its_batches() -> None:
    async def test(scene: Scene) -> None:
        sent, _ = await scene.batch(2)
        gathering = scene.delete(2)
        await asyncio.sleep(0)
        await scene.kv.close()
        errors = await asyncio.gather(*sent, *gathering, return_exceptions=True)
        outcomes = [(each.code, each.outcome_unknown) for each in errors if isinstance(each, KvError)]
        assert outcomes == [("CLOSED", True)] * 2 + [("CLOSED", False)] * 2

    run(test)


@pytest.mark.parametrize("is_buffered", [False, True])
def test_a_timeout_without_any_result_suspends_batching(is_buffered: bool, advance: Callable[[float], None]) -> None:
    async def test(scene: Scene) -> None:
        lone, held = scene.delete(1), await scene.node.next()
        calls, exchange = await scene.batch(2)
        held.respond()
        await lone[0]
        if not is_buffered:
            exchange.stream(frame(1))
            await calls[1]

        advance(ATTEMPT_TIMEOUT)
        retries = await scene.answer(2 if is_buffered else 1)
        assert all(retry.request.method == "DELETE" for retry in retries)
        assert await asyncio.gather(*calls) == [True, True]
        assert await scene.is_batching() is not is_buffered

    run(test, is_busy=False)


@pytest.mark.parametrize(("share", "is_suspended"), [(0.1, False), (0.6, True)])
def test_callers_that_cancel_after_a_long_silence_suspend_batching(
    share: float, is_suspended: bool, advance: Callable[[float], None]
) -> None:
    async def test(scene: Scene) -> None:
        calls, exchange = await scene.batch(2)
        advance(ATTEMPT_TIMEOUT * share)
        for call in calls:
            call.cancel()
        await exchange.has_ended.wait()
        assert await scene.is_batching() is not is_suspended

    run(test)


@pytest.mark.usefixtures("only_own_requests")
def test_a_call_keeps_its_own_deadline(advance: Callable[[float], None]) -> None:
    async def test(scene: Scene) -> None:
        calls = scene.delete(1)
        with mock.patch("kvstore._transport._WRITE_TIMEOUT_MAX", ATTEMPT_TIMEOUT * 0.4):
            read = asyncio.create_task(scene.kv.get_many(["key"]))
            exchange = await scene.node.next()

        advance(ATTEMPT_TIMEOUT * 0.4)
        with pytest.raises(KvError, match="DEADLINE_EXCEEDED") as raised:
            await calls[0]
        exchange.stream(frame(1, b'{"succeeded":true,"results":[{}]}'))
        assert (raised.value.outcome_unknown, await read) == (True, [None])
        assert await scene.is_batching()

    run(test)


def test_results_that_arrive_while_the_event_loop_is_blocked_are_not_lost(advance: Callable[[float], None]) -> None:
    async def test(scene: Scene) -> None:
        lone, held = scene.delete(1), await scene.node.next()
        calls, exchange = await scene.batch(2)
        held.respond()
        exchange.stream(frame(0, KEPT) + frame(1, KEPT))
        advance(1000)
        assert await asyncio.gather(*lone, *calls) == [True, False, False]

    run(test, is_busy=False)


@pytest.mark.parametrize(
    ("variable", "argument", "is_on"),
    [("", None, True), ("on", None, True), ("OFF", None, False), ("off", True, True), ("on", False, False)],
)
def test_batching_has_a_switch(
    variable: str, argument: bool | None, is_on: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> bool:
        async with connect(batching=argument) as scene:
            return await scene.is_batching()

    monkeypatch.setenv("KVSTORE_BATCHING", variable)
    assert asyncio.run(main()) is is_on


def test_only_the_asyncio_client_refuses_an_unknown_position_of_the_switch(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KVSTORE_BATCHING", "0")
    kvstore.Client("127.0.0.1:1")
    with pytest.raises(ValueError, match="KVSTORE_BATCHING is '0'"):
        aio.Client("127.0.0.1:1")


def test_a_client_needs_no_read_buffer_of_its_own() -> None:
    async def test(scene: Scene) -> None:
        async with aio.Client(scene.node.url) as other:
            tracemalloc.start()
            try:
                calls, _ = Scene(scene.node, other).delete(1), await scene.answer(1)
                await calls[0]
                kept, _peak = tracemalloc.get_traced_memory()
            finally:
                tracemalloc.stop()
        assert kept < 200 << 10

    run(test)


@pytest.mark.parametrize("seed", range(20))
def test_frames_can_be_divided_anywhere(seed: int) -> None:
    generator = random.Random(seed)
    contents = [generator.randbytes(generator.choice((0, 1, 50, 5000))) for _ in range(20)]
    data = b"".join(frame(index, content, 200, "a: b: c\nempty: \n") for index, content in enumerate(contents))
    cuts = sorted(generator.sample(range(1, len(data)), generator.choice((0, 5, 300))))

    reader = FrameReader()
    chunks = [data[start:end] for start, end in zip([0, *cuts], [*cuts, len(data)], strict=True)]
    frames = [each for chunk in chunks for each in reader.feed(chunk)]
    assert frames == [(index, 200, {b"a": b"b: c", b"empty": b""}, content) for index, content in enumerate(contents)]
