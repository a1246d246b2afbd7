"""Batches of the asyncio client against a real node."""

import asyncio
import random
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from unittest import mock

import pytest

from kvstore import KvError, aio, op
from scripted_node import Exchange, scripted_node

BASE_PATH = "/kv"


@asynccontextmanager
async def through_proxy(url: str, damage: Callable[[bytes], bytes] = bytes) -> AsyncIterator[aio.Client]:
    """Yields a client behind a buffering proxy with a base path, which can damage the responses to batches."""
    statuses = list[int]()

    async def relay(exchange: Exchange) -> None:
        status, headers, content = await asyncio.to_thread(exchange.forward, url, BASE_PATH)
        if exchange.request.items:
            statuses.append(status)
            content = damage(content)
        exchange.respond_with(status, headers, content)

    async with scripted_node() as proxy, asyncio.TaskGroup() as tasks:

        async def accept() -> None:
            while True:
                tasks.create_task(relay(await proxy.arrivals.get()))

        accepting = tasks.create_task(accept())
        async with aio.Client(proxy.url + BASE_PATH, timeout=120, attempt_timeout=120, batching=True) as kv:
            yield kv
        accepting.cancel()
    assert set(statuses) == {200}


@pytest.mark.parametrize("has_proxy", [False, True])
def test_concurrent_calls_get_their_own_results_and_errors(url: str, name: str, has_proxy: bool) -> None:
    async def use(kv: aio.Client, number: int) -> None:
        generator = random.Random(number)
        key = name.encode() + b"/%d/" % number + generator.randbytes(generator.choice((0, 20, 900)))
        value = generator.randbytes(generator.choice((0, 100, 16_383, 16_384, 300_000)))
        assert await kv.get(key) is None
        revision = await kv.put(key, value, ttl=3600, if_revision=0)
        with pytest.raises(KvError, match="if_revision") as raised:
            await kv.put(key, "other", if_revision=0)
        assert (raised.value.status, raised.value.outcome_unknown) == (412, False)
        entry = await kv.get(key)
        assert entry
        assert (entry.value, entry.mod_revision, entry.version, bool(entry.ttl)) == (value, revision, 1, True)
        assert (await kv.commit(then=[op.put(key, str(number))])).succeeded
        assert await kv.increment(key) == number + 1
        assert await kv.delete(key)

    async def main() -> None:
        async with through_proxy(url) if has_proxy else aio.Client(url, timeout=120, batching=True) as kv:
            await asyncio.gather(*(use(kv, number) for number in range(24)))

    asyncio.run(main())


@pytest.mark.parametrize("seed", range(3))
def test_writes_apply_once_if_their_frames_are_lost(url: str, name: str, seed: int) -> None:
    async def main() -> list[int]:
        generator = random.Random(seed)
        async with through_proxy(url, lambda content: content[: generator.randrange(len(content))]) as kv:
            return await asyncio.gather(*(kv.increment(f"{name}/{number % 20}") for number in range(60)))

    assert asyncio.run(main()) == [1] * 20 + [2] * 20 + [3] * 20


@pytest.mark.long
def test_a_burst_of_writes_reuses_few_idempotency_keys(url: str, name: str) -> None:
    async def main() -> tuple[int, int]:
        async with aio.Client(url, timeout=240, attempt_timeout=120, batching=True) as kv:
            await asyncio.gather(*(kv.put(f"{name}/{number}", "") for number in range(4000)))
            return await kv.count(f"{name}/"), len(kv._transport.process.idle_keys)

    with mock.patch("kvstore._write_limiter._STALL_TIME", 3600):
        count, keys = asyncio.run(main())
    assert (count, keys <= 1024) == (4000, True)
