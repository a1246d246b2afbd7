import asyncio
import gc
import logging
import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, suppress
from unittest import mock

import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

import kvstore
from kvstore import KvError, aio

connects: list[object] = []
sys.addaudithook(lambda event, arguments: connects.append(arguments[1]) if event == "socket.connect" else None)


@pytest.fixture
def refusing() -> Iterator[str]:
    """An address at which nothing listens."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{bound.getsockname()[1]}"


def open_sockets() -> set[str]:
    with os.scandir("/proc/self/fd") as entries:
        return {target for entry in entries if (target := os.readlink(entry.path)).startswith("socket:")}


@pytest.fixture
def no_collector() -> Iterator[None]:
    """Stops the garbage collector, which would close leaked sockets."""
    gc.disable()
    yield
    gc.enable()


@pytest.mark.usefixtures("no_collector")
def test_an_asyncio_client_works_in_several_event_loops(url: str, name: str) -> None:
    kv, before = aio.Client(url), open_sockets()
    assert [asyncio.run(kv.increment(name)) for _ in range(4)] == [1, 2, 3, 4]
    with ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(lambda _: asyncio.run(kv.increment(name)), range(8))) == list(range(5, 13))
    assert open_sockets() <= before


def test_blocking_calls_reuse_a_connection_beside_many_watches(url: str, name: str) -> None:
    with kvstore.Client(url, attempt_timeout=30) as kv, ExitStack() as watches:
        for _ in range(70):
            watches.enter_context(kv.watch(name))
        connects.clear()
        assert [kv.get(name) for _ in range(10)] == [None] * 10
        assert len(connects) == 1


def test_asyncio_calls_reuse_a_connection_beside_many_watches(url: str, name: str) -> None:
    async def main() -> None:
        async with aio.Client(url, attempt_timeout=30) as kv, AsyncExitStack() as watches:
            for _ in range(70):
                await watches.enter_async_context(kv.watch(name))
            connects.clear()
            assert [await kv.get(name) for _ in range(10)] == [None] * 10
            assert len(connects) == 1

    asyncio.run(main())


@pytest.mark.usefixtures("no_collector")
def test_cancelled_calls_leave_no_sockets(url: str, name: str) -> None:
    async def main() -> None:
        before = open_sockets()
        async with aio.Client(url) as kv:
            for steps in range(40):
                calls = [asyncio.create_task(kv.get(name)) for _ in range(3)]
                for _ in range(steps // 2):
                    await asyncio.sleep(0)
                for call in calls:
                    call.cancel()
                await asyncio.wait(calls)
        assert open_sockets() <= before

    asyncio.run(main())


def test_a_failover_is_logged_without_keys(url: str, refusing: str, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    with kvstore.Client([refusing, url], spread=False, attempt_timeout=30) as kv:
        kv.get("secret")
    assert "secret" not in caplog.text
    # The client also asks the failed endpoint for its cluster, in the background.
    [message] = [each for each in caplog.messages if "did not list the nodes" not in each]
    assert message.startswith(f"Node http://{refusing} has failed (ConnectionRefusedError")
    assert message.endswith(f"Failing over to {url}.")


def test_a_call_logs_nothing(url: str, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    with kvstore.Client(url, attempt_timeout=30) as kv:
        kv.get("secret")
    assert caplog.messages == []


def test_a_request_that_is_too_large_gets_the_refusal_of_the_node(kv: kvstore.Client, url: str, name: str) -> None:
    value = bytes(16 << 20)
    with pytest.raises(KvError) as blocking:
        kv.put(name, value)
    with pytest.raises(KvError) as awaited:
        asyncio.run(aio.Client(url, timeout=120).put(name, value))
    assert (blocking.value.status, awaited.value.status) == (413, 413)


def test_a_resume_token_cannot_add_a_header(kv: kvstore.Client, name: str) -> None:
    with pytest.raises(ValueError, match="control character"):
        kv.watch(name, after="a\r\nOrigin: b").__enter__()


def test_spans_name_the_operation_and_hide_the_key(url: str, name: str) -> None:
    provider, exporter = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    tracer = provider.get_tracer("test")
    with kvstore.Client(url, tracer=tracer) as kv, tracer.start_as_current_span("request") as parent:
        kv.get(name)
        with suppress(KvError):
            kv.put(name, "", if_revision=1)
    get, put, _ = exporter.get_finished_spans()
    assert [(span.name, span.status.is_ok, span.parent) for span in (get, put)] == [
        ("get default", True, parent.get_span_context()),
        ("put default", False, parent.get_span_context()),
    ]
    assert name not in get.to_json() + put.to_json()


def test_the_package_imports_no_optional_library() -> None:
    code = "import sys, kvstore.testing; print({'opentelemetry', 'pydantic', 'pytest', 'httpx'} & set(sys.modules))"
    assert subprocess.check_output([sys.executable, "-c", code], text=True) == "set()\n"


@pytest.fixture
def clock() -> Iterator[list[float]]:
    """Gives the SDK a clock that advances only when it sleeps. The list has the time and an addition to each sleep."""
    state = [0.0, 0.0]

    async def sleep(_: object, seconds: float) -> None:
        state[0] += seconds + state[1]

    with (
        mock.patch("kvstore._clock.now", side_effect=lambda: state[0]),
        mock.patch("kvstore._asyncio_runtime.AsyncioRuntime.sleep", sleep),
    ):
        yield state


def test_requests_that_wait_for_a_sign_in_keep_their_deadlines(refusing: str, clock: list[float]) -> None:
    async def main() -> list[object]:
        async with aio.Client(refusing, credentials=("app", "password"), timeout=5) as kv:
            return [*await asyncio.gather(*map(kv.get, "abc"), return_exceptions=True)]

    assert list(map(type, asyncio.run(main()))) == [KvError] * 3
    assert clock[0] < 10


@pytest.mark.usefixtures("only_own_requests")
def test_a_write_is_not_repeated_after_a_long_pause(clock: list[float]) -> None:
    requests = []

    async def drop(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        requests.append(await reader.readline())
        writer.close()

    async def main() -> None:
        async with await asyncio.start_server(drop, "127.0.0.1", 0) as server:
            await aio.Client(f"127.0.0.1:{server.sockets[0].getsockname()[1]}", attempt_timeout=30).increment("n")

    clock[1] = 600
    with pytest.raises(KvError, match="before it could be retried") as raised:
        asyncio.run(main())
    assert (raised.value.outcome_unknown, len(requests)) == (True, 1)


def test_a_lock_is_lost_when_the_machine_was_suspended(kv: kvstore.Client, name: str) -> None:
    read = time.clock_gettime
    # The error of the lost lock must not replace the one that leaves its block.
    lost = r"^LEASE_LOST: Lease .* event loop was blocked"
    with pytest.raises(KvError, match=lost), kv.lock(name, ttl=600) as lock:  # noqa: PT012
        with mock.patch("time.clock_gettime", lambda clock: read(clock) + 571 * (clock == time.CLOCK_BOOTTIME)):
            assert lock.lost
        lock.raise_if_lost()
