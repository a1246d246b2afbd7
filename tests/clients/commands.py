"""The commands of test_scenarios.py for both Python clients. clients/typescript/test/driver.ts is the counterpart."""

import asyncio
import inspect
import threading
from collections.abc import Callable, Coroutine, Iterator
from contextlib import AsyncExitStack, contextmanager, suppress
from datetime import date, datetime
from decimal import Decimal
from typing import Any
from unittest import mock
from uuid import UUID

import kvstore
from kvstore import op, update, when

TTL = 600

TUPLE_ELEMENTS: dict[str, Callable[[str], kvstore.TupleElement]] = {
    "bool": lambda text: text == "true", "date": date.fromisoformat, "double": float, "uuid": UUID, "integer": int,
    "decimal": Decimal, "string": str, "time": datetime.fromisoformat, "bytes": bytes.fromhex,
}  # fmt: skip


async def done(result: Any) -> Any:
    """Returns the result of a call to either client."""
    return await result if inspect.isawaitable(result) else result


async def collect(items: Any) -> list[Any]:
    return [item async for item in items] if inspect.isasyncgen(items) else list(items)


async def first(items: Any) -> Any:
    return await anext(items) if hasattr(items, "__anext__") else next(items)


def run_blocking(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Runs a command on the blocking client, without an event loop."""
    try:
        coroutine.send(None)
    except StopIteration as finished:
        return finished.value
    raise AssertionError("The blocking client has suspended.")


@contextmanager
def fake_clock(oversleep: float = 0) -> Iterator[Callable[[], float]]:
    """Gives the SDK's retries a clock that advances only when they sleep, and yields the function that reads it."""
    now = 0.0

    async def sleep(_: object, seconds: float) -> None:
        nonlocal now
        now += seconds + oversleep

    with (
        mock.patch("kvstore._transport.time", mock.Mock(monotonic=lambda: now)),
        mock.patch("kvstore._runtime.BlockingRuntime.sleep", sleep),
        mock.patch("kvstore._runtime.AsyncioRuntime.sleep", sleep),
    ):
        yield lambda: now


class Commands:
    def __init__(self, client: Any) -> None:
        self.kv = client
        self.is_blocking = isinstance(client, kvstore.Client)
        self.held: dict[str, Any] = {}
        self.exits: dict[str, AsyncExitStack] = {}

    def callback(self, function: Callable[[Any], Coroutine[Any, Any, Any]]) -> Callable[[Any], Any]:
        return (lambda argument: run_blocking(function(argument))) if self.is_blocking else function

    async def hold(self, name: str, manager: Any) -> Any:
        stack = self.exits[name] = AsyncExitStack()
        self.held[name] = stack.enter_context(manager) if self.is_blocking else await stack.enter_async_context(manager)
        return self.held[name]

    async def close(self, name: str) -> None:
        await self.exits.pop(name).aclose()

    async def put(self, key: str, value: str, revision: int | None = None) -> Any:
        return await done(self.kv.put(key, value, if_revision=revision))

    async def put_leased(self, key: str, lease: str) -> None:
        await done(self.kv.put(key, "", lease=lease))

    async def put_fenced(self, key: str, lock: str, token: int) -> None:
        await done(self.kv.put(key, "", fence=kvstore.Fence(lock, token)))

    async def get(self, key: str) -> Any:
        entry = await done(self.kv.get(key))
        return entry and entry.text

    async def get_many(self, keys: list[str]) -> Any:
        return [entry and entry.text for entry in await done(self.kv.get_many(keys))]

    async def delete(self, key: str) -> Any:
        return await done(self.kv.delete(key))

    async def increment(self, key: str) -> Any:
        return await done(self.kv.increment(key))

    async def increment_across_pause(self, key: str) -> None:
        with fake_clock(oversleep=TTL):
            await self.increment(key)

    async def reserve(self, key: str, maximum: int) -> Any:
        return (await done(self.kv.update(key, update.increment(maximum=maximum)))).text

    async def scan(self, prefix: str, limit: int | None = None, reverse: bool = False) -> Any:
        entries = await collect(self.kv.scan(prefix, limit=limit, reverse=reverse, page_size=7))
        return [entry.key.decode() for entry in entries]

    async def count(self, prefix: str) -> Any:
        return await done(self.kv.count(prefix))

    async def prefixes(self, prefix: str) -> Any:
        return [each.decode() for each in await collect(self.kv.prefixes(prefix))]

    async def store_and_read(self, key_hex: str) -> Any:
        key = bytes.fromhex(key_hex)
        await done(self.kv.put(key, key, ttl=TTL))
        entry = await done(self.kv.get(key))
        [listed], [read] = await collect(self.kv.scan(kvstore.Range.single(key))), await done(self.kv.get_many([key]))
        return [entry.value.hex(), listed.key.hex(), read.value.hex(), bool(entry.ttl)]

    async def patch(self, key: str, document: object, patch: dict[str, object]) -> Any:
        await done(self.kv.put_json(key, document))
        await done(self.kv.update(key, update.merge_patch(patch)))
        return await done(self.kv.get_json(key))

    async def sell(self, key: str, amount: int) -> Any:
        sale = op.update(key, update.increment(-amount))
        result = await done(self.kv.commit([when.integer(key, ">=", amount)], then=[sale], otherwise=[op.get(key)]))
        return [result.succeeded, result.results[0].entries[0].text]

    async def transfer(self, source: str, target: str) -> None:
        async def body(tx: Any) -> None:
            tx.put_json(source, await done(tx.get_json(source, 0)) - 1)
            tx.put_json(target, await done(tx.get_json(target, 0)) + 1)

        await done(self.kv.transaction(self.callback(body)))

    async def empty_transaction(self) -> Any:
        async def body(_: Any) -> str:
            return "result"

        return await done(self.kv.transaction(self.callback(body)))

    async def scan_own_writes(self, prefix: str, reverse: bool) -> Any:
        async def body(tx: Any) -> list[str]:
            tx.delete(f"{prefix}1")
            tx.put(f"{prefix}25", "new")
            entries = await done(tx.scan(prefix, limit=2, reverse=reverse))
            return [*(entry.key.decode() for entry in entries), (await done(tx.get(f"{prefix}25"))).text]

        return await done(self.kv.transaction(self.callback(body)))

    async def count_with_phantom(self, prefix: str, least: int) -> Any:
        async def body(tx: Any) -> int:
            count = len(await done(tx.scan(prefix)))
            if count == 0:
                await self.put(f"{prefix}phantom", "")
            if count < least:
                raise ValueError("too few")
            return count

        return await done(self.kv.transaction(self.callback(body)))

    async def watch(self, prefix: str, after: str | None = None) -> None:
        await self.hold(prefix, self.kv.watch(prefix, after=after, previous=True))

    async def next_change(self, prefix: str) -> Any:
        change = await first(self.held[prefix])
        return [change.type, change.entry.key.decode(), change.entry.text, change.previous and change.previous.text]

    async def cancel_next_change(self, prefix: str) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(0):
                await self.next_change(prefix)

    async def resume_token(self, prefix: str) -> Any:
        return self.held[prefix].resume_token

    async def lease(self, name: str, ttl: float) -> Any:
        return (await self.hold(name, self.kv.lease(ttl=ttl))).id

    async def lock(self, name: str, wait: float | None = None) -> Any:
        return (await self.hold(name, self.kv.lock(name, ttl=TTL, wait=wait))).fence.token

    async def campaign(self, name: str, value: str) -> None:
        await self.hold(name, self.kv.election(name).campaign(value, ttl=TTL))

    async def proclaim(self, name: str, value: str) -> None:
        await done(self.held[name].proclaim(value))

    async def observe(self, name: str) -> Any:
        leaders = self.kv.election(name).observe()
        leader = await first(leaders)
        await done(leaders.close() if self.is_blocking else leaders.aclose())
        return leader and leader.value.decode()

    async def lost(self, name: str) -> Any:
        return self.held[name].lost

    async def enqueue(self, queue: str, payload: str) -> None:
        await done(self.kv.queue(queue).enqueue(payload))

    async def count_jobs(self, queue: str) -> Any:
        return await done(self.kv.queue(queue).count())

    async def abandon(self, queue: str) -> Any:
        job = await self.hold(queue, self.kv.queue(queue, kvstore.JobPolicy(ttl=TTL)).take(wait=0))
        await self.close(queue)
        return job and job.text

    async def work(self, queue: str, deliveries: int) -> Any:
        stop = threading.Event() if self.is_blocking else asyncio.Event()
        seen = []

        async def effects(tx: Any) -> None:
            tx.update(f"{queue}/done", update.increment())

        async def handle(job: Any) -> None:
            seen.append([job.text, job.attempt])
            if len(seen) == deliveries:
                stop.set()
            if job.text == "flaky" and job.attempt == 1:
                raise RuntimeError("flaky")
            if job.text != "plain":
                await done(job.complete(self.callback(effects)))

        policy = kvstore.JobPolicy(ttl=TTL, retry_delay=0.001)
        await done(self.kv.queue(queue, policy).work(self.callback(handle), stop=stop))
        return seen

    async def acquire_permit(self, name: str, limit: int) -> Any:
        return (await done(self.kv.acquire_permits(name, limit=limit, window=8e9))).granted

    async def tuple_key(self, kind: str, text: str) -> str:
        return kvstore.tuple_key("n", TUPLE_ELEMENTS[kind](text))

    async def encode_again(self, key: str) -> str:
        name, *elements = kvstore.parse_tuple_key(key)
        return kvstore.tuple_key(str(name), *elements)
