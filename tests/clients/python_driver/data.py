import asyncio
import itertools
from collections.abc import Callable
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal
from typing import Any
from uuid import UUID

import kvstore
from kvstore import op, update, when

from .calling import collect, done
from .connection import Connection

TUPLE_ELEMENTS: dict[str, Callable[[str], kvstore.TupleElement]] = {
    "bool": lambda text: text == "true", "date": date.fromisoformat, "double": float, "uuid": UUID, "integer": int,
    "decimal": Decimal, "string": str, "time": datetime.fromisoformat, "bytes": bytes.fromhex,
}  # fmt: skip


@dataclass
class Order:
    item: str
    count: int


def to_fence(fence: dict[str, Any] | None) -> kvstore.Fence | None:
    return kvstore.Fence(fence["lock"], fence["token"]) if fence else None


class DataCommands(Connection):
    """The commands for keys, values and transactions."""

    async def put(self, key: str, value: str, revision: int | None = None, fence: Any = None, **options: Any) -> Any:
        return await done(self.kv.put(key, value, if_revision=revision, fence=to_fence(fence), **options))

    async def get(self, key: str, **options: Any) -> Any:
        entry = await done(self.kv.get(key, **options))
        return entry and entry.text

    async def get_many(self, keys: list[str]) -> Any:
        return [entry and entry.text for entry in await done(self.kv.get_many(keys))]

    async def delete(self, key: str) -> Any:
        return await done(self.kv.delete(key))

    async def delete_atomically(self, prefix: str) -> None:
        await done(self.kv.commit(then=[op.delete(kvstore.Range(prefix=prefix))]))

    async def delete_in_steps(self, prefix: str, fence: Any = None) -> Any:
        return await done(self.kv.delete_in_steps(prefix, fence=to_fence(fence)))

    async def delete_all_in_steps(self) -> Any:
        return await done(self.kv.delete_in_steps(kvstore.Range.all()))

    async def delete_between(self, start: str, end: str) -> None:
        await done(self.kv.commit(then=[op.delete(kvstore.Range(start=start, end=end))]))

    async def ttl_of(self, key: str) -> Any:
        return (await done(self.kv.get(key))).ttl

    async def set_ttl(self, key: str, ttl: float | None) -> Any:
        return await done(self.kv.set_ttl(key, ttl))

    async def increment(self, key: str) -> Any:
        return await done(self.kv.increment(key))

    async def start_in_order(self, key: str, calls: list[str], numbers: list[int]) -> Any:
        async def run(call: str, number: int) -> Any:
            if call == "put":
                return await self.put(key, str(number)) > 0
            if call in ("increment", "set_ttl"):
                return await getattr(self.kv, call)(key, number)
            return await getattr(self, call)(key)

        return await asyncio.gather(*map(run, calls, numbers))

    async def reserve(self, key: str, maximum: int) -> Any:
        return (await done(self.kv.update(key, update.increment(maximum=maximum)))).text

    async def merge(self, key: str, patch: dict[str, object]) -> Any:
        await done(self.kv.update(key, update.merge_patch(patch)))
        return await done(self.kv.get_json(key))

    async def scan(self, prefix: str, **options: Any) -> Any:
        return [entry.key.decode() for entry in await collect(self.kv.scan(prefix, **options))]

    async def page(self, prefix: str, limit: int, cursor: str | None = None) -> Any:
        page = await done(self.kv.page(prefix, limit=limit, cursor=cursor))
        return [[entry.key.decode() for entry in page.entries], page.cursor]

    async def count(self, prefix: str) -> Any:
        return await done(self.kv.count(prefix))

    async def prefixes(self, prefix: str) -> Any:
        return [each.decode() for each in await collect(self.kv.prefixes(prefix))]

    async def store_and_read(self, key_hex: str) -> Any:
        key = bytes.fromhex(key_hex)
        await done(self.kv.put(key, key))
        entry = await done(self.kv.get(key))
        [listed], [read] = await collect(self.kv.scan(kvstore.Range.single(key))), await done(self.kv.get_many([key]))
        return [entry.value.hex(), listed.key.hex(), read.value.hex()]

    async def create_keyspace(self, name: str) -> None:
        await done(self.kv.create_keyspace(name))

    async def drop_keyspace(self, name: str) -> None:
        await done(self.kv.drop_keyspace(name))

    async def acquire_permit(self, name: str, limit: int) -> Any:
        return (await done(self.kv.acquire_permits(name, limit=limit, window=8e9))).granted

    async def tuple_key(self, kind: str, text: str) -> str:
        return kvstore.tuple_key("n", TUPLE_ELEMENTS[kind](text))

    async def encode_again(self, key: str) -> str:
        name, *elements = kvstore.parse_tuple_key(key)
        return kvstore.tuple_key(str(name), *elements)

    async def copy_json(self, source: str, target: str) -> None:
        await done(self.kv.put_json(target, await done(self.kv.get_json(source))))

    async def put_json_keeping_ttl(self, key: str, value: int) -> None:
        await done(self.kv.put_json(key, value, keep_ttl=True))

    async def add_to_order(self, key: str) -> bool:
        order = await done(self.kv.get_json(key, model=Order))
        if isinstance(order, Order):
            await done(self.kv.put_json(key, Order(order.item, order.count + 1)))
        return isinstance(order, Order)

    async def sell(self, key: str, amount: int) -> Any:
        sale = op.update(key, update.increment(-amount))
        result = await done(self.kv.commit([when.integer(key, ">=", amount)], then=[sale], otherwise=[op.get(key)]))
        return [result.succeeded, result.results[0].entries[0].text]

    async def transact(self, body: Any, fence: Any = None) -> Any:
        return await done(self.kv.transaction(self.callback(body), fence=to_fence(fence)))

    async def transfer(self, source: str, target: str, note: str | None = None, fence: Any = None) -> None:
        async def body(tx: Any) -> None:
            tx.put_json(source, await done(tx.get_json(source, 0)) - 1)
            tx.put_json(target, await done(tx.get_json(target, 0)) + 1)
            if note:
                tx.put(note, "")

        await self.transact(body, fence)

    async def edit_keeping_ttl(self, key: str) -> None:
        async def body(tx: Any) -> None:
            tx.put_json(key, await done(tx.get_json(key)) + 1, keep_ttl=True)

        await self.transact(body)

    async def empty_transaction(self) -> Any:
        async def body(_: Any) -> str:
            return "result"

        return await self.transact(body)

    async def scan_own_writes(self, prefix: str, reverse: bool) -> Any:
        async def body(tx: Any) -> list[str]:
            tx.delete(f"{prefix}1")
            tx.put(f"{prefix}25", "new")
            entries = await done(tx.scan(prefix, limit=2, reverse=reverse))
            return [*(entry.key.decode() for entry in entries), (await done(tx.get(f"{prefix}25"))).text]

        return await self.transact(body)

    async def read_with_interference(self, key: str, until: int) -> Any:
        async def body(tx: Any) -> int:
            value: int = await done(tx.get_json(key, 0))
            if value < until:
                await self.increment(key)
            return value

        return await self.transact(body)

    async def count_attempts(self, keys: list[str]) -> Any:
        attempts = itertools.count(1)

        async def body(tx: Any) -> int:
            for key in keys:
                await done(tx.get(key))
            tx.put(keys[0], "")
            return next(attempts)

        return await self.transact(body)

    async def count_with_phantom(self, prefix: str, least: int) -> Any:
        async def body(tx: Any) -> int:
            count = len(await done(tx.scan(prefix)))
            if count == 0:
                await self.put(f"{prefix}phantom", "")
            if count < least:
                raise ValueError("too few")
            return count

        return await self.transact(body)

    async def put_and_enqueue(self, name: str, value: str, throws: bool = False) -> None:
        async def body(tx: Any) -> None:
            tx.put(name, value)
            tx.enqueue(name, value)
            if throws:
                raise ValueError("abandoned")

        await self.transact(body)
