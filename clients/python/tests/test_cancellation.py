import asyncio
import json
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AbstractAsyncContextManager, suppress
from typing import Any
from unittest import mock

import anyio
import pytest

import kvstore
from kvstore import JobPolicy, KvError, aio

POLICY = JobPolicy(ttl=600)


@pytest.mark.parametrize("closes_the_client", [False, True])
def test_a_cancelled_anyio_scope_releases_everything(
    kv: kvstore.Client, url: str, name: str, closes_the_client: bool
) -> None:
    async def main() -> None:
        client = aio.Client(url)
        lifetime: AbstractAsyncContextManager[Any] = client if closes_the_client else anyio.Lock()
        with anyio.CancelScope() as scope:
            async with (
                lifetime,
                client.lock(name, ttl=600),
                client.election(f"{name}-boss").campaign("me", ttl=600),
                client.queue(name, POLICY).take(),
            ):
                scope.cancel()
                await anyio.sleep_forever()

    kv.queue(name).enqueue("job")
    anyio.run(main)
    with kv.lock(name, wait=0), kv.queue(name).take(wait=0) as job:
        assert (job and job.attempt, kv.election(f"{name}-boss").leader()) == (2, None)


def test_a_job_that_arrives_during_a_cancellation_keeps_its_attempt(kv: kvstore.Client, url: str, name: str) -> None:
    async def main() -> None:
        client, task, parse = aio.Client(url), asyncio.current_task(), json.loads
        assert task

        def cancel(data: bytes) -> object:
            if b'"receipt"' in data:
                task.cancel()
            return parse(data)

        with mock.patch("json.loads", cancel):
            async with client.queue(name, JobPolicy(ttl=600, max_attempts=1)).take():
                await asyncio.Event().wait()

    kv.queue(name).enqueue("job")
    with suppress(asyncio.CancelledError):
        asyncio.run(main())
    with kv.queue(name).take(wait=0) as job:
        assert (job and job.attempt) == 1


def test_a_job_that_arrives_as_the_event_loop_stops_keeps_its_attempt(kv: kvstore.Client, url: str, name: str) -> None:
    async def main() -> None:
        parse = json.loads

        def stop(data: bytes) -> object:
            if b'"receipt"' in data:
                asyncio.get_running_loop().stop()
            return parse(data)

        with mock.patch("json.loads", stop):
            async with aio.Client(url).queue(name, JobPolicy(ttl=600, max_attempts=1)).take():
                pytest.fail("The loop has not stopped.")

    kv.queue(name).enqueue("job")
    with pytest.raises(RuntimeError, match="Event loop stopped"):
        asyncio.run(main())
    with kv.queue(name).take(wait=0) as job:
        assert (job and job.attempt) == 1


def test_a_job_whose_handler_has_returned_is_completed(kv: kvstore.Client, url: str, name: str) -> None:
    async def main() -> None:
        with anyio.CancelScope() as scope:

            async def handle(_: aio.Job) -> None:
                scope.cancel()

            await aio.Client(url).queue(name, POLICY).work(handle)

    kv.queue(name).enqueue("job")
    anyio.run(main)
    assert kv.queue(name).count() == 0


def test_an_asyncio_watch_survives_a_cancelled_wait(url: str, name: str) -> None:
    async def main() -> str:
        async with aio.Client(url) as kv, kv.watch(name) as changes:
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0):
                    await anext(changes)
            await kv.put(name, "later")
            return (await anext(changes)).entry.text

    assert asyncio.run(main()) == "later"


def test_a_blocking_watch_has_a_timeout_and_is_closed_from_another_thread(kv: kvstore.Client, name: str) -> None:
    with ThreadPoolExecutor() as pool, kv.watch(name) as changes:
        assert changes.next(timeout=0.01) is None
        # A slow consumer falls behind by more events than the client buffers.
        for number in range(20):
            kv.put(name, str(number))
        assert [next(changes).entry.json() for _ in range(20)] == list(range(20))
        rest = pool.submit(lambda: list(changes))
        changes.close()
        assert rest.result(120) == []
        with pytest.raises(KvError, match="CLOSED"):
            changes.next()


def test_an_observer_has_a_timeout(kv: kvstore.Client, name: str) -> None:
    with pytest.raises(TimeoutError, match=name):
        list(kv.election(name).observe(timeout=0.01))


def test_closing_a_blocking_client_ends_its_waits(kv: kvstore.Client, url: str, name: str) -> None:
    client = kvstore.Client(url)
    with kv.lock(name, ttl=600), ThreadPoolExecutor() as pool, client.watch(name) as changes:
        waits: list[Future[Any]] = [
            pool.submit(lambda: next(changes)),
            pool.submit(client.lock(name).__enter__),
            pool.submit(client.queue(name).work, print),
        ]
        client.close()
        assert [getattr(wait.exception(120), "code", None) for wait in waits] == ["CLOSED"] * 3
