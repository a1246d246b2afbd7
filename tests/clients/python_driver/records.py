import dataclasses
from datetime import date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from functools import cache
from typing import Any
from uuid import UUID

import kvstore
from kvstore import update

from .calling import done
from .indexes import IndexCommands


class State(Enum):
    OPEN = "Open"
    PAST_DUE = "PastDue"


@dataclasses.dataclass
class Line:
    item: str
    count: int


@dataclasses.dataclass
class Invoice:
    net_total: Decimal | None = None
    serial_number: int | None = None
    issued_at: datetime | None = None
    due_date: date | None = None
    payment_term: timedelta | None = None
    customer_id: UUID | None = None
    state: State | None = None
    lines: list[Line] | None = None

    def __post_init__(self) -> None:
        """Sorts the lines, so that their order can differ from the stored one."""
        self.lines = self.lines and sorted(self.lines, key=lambda line: line.item)


@dataclasses.dataclass
class Part:
    id: int | None = None
    line: int | None = None
    item: str | None = None
    product_id: int | None = None
    count: int | None = None
    maker: "Part | None" = None
    parts: "list[Part] | None" = None


@dataclasses.dataclass
class Wallet:
    rate: float = 0
    inner: "Wallet | None" = None
    balance = 0


@dataclasses.dataclass
class GiftWallet(Wallet):
    bonus: int = 0


@cache
def models() -> dict[str, type[Any]]:
    """Imports pydantic on demand, because that takes a third of a driver's start, and most drivers never need it."""
    import pydantic
    from pydantic.alias_generators import to_camel

    class InvoiceModel(pydantic.BaseModel, alias_generator=to_camel):
        net_total: Decimal | None = None
        serial_number: int | None = None
        issued_at: datetime | None = None
        due_date: date | None = None
        payment_term: timedelta | None = None
        customer_id: UUID | None = None
        state: State | None = None
        lines: list[Line] | None = None

    return {"dataclass": Invoice, "pydantic": InvoiceModel}


class RecordCommands(IndexCommands):
    """Adds the commands for records that the SDKs share. records.json describes their fields."""

    async def codecs(self) -> list[str]:
        return list(models())

    async def rewrite_record(self, key: str, codec: str) -> None:
        await done(self.kv.put_json(key, await done(self.kv.get_json(key, model=models()[codec]))))

    async def edit_record(self, key: str, codec: str, items: list[str | None], count: int) -> bool:
        def edit(invoice: Any) -> None:
            known = {line.item: line for line in invoice.lines}
            invoice.lines = [known.get(item, Line(item or invoice.lines[0].item, count)) for item in items]

        return await done(self.kv.edit_json(key, edit, model=models()[codec])) is not None

    async def edit_each(self, key: str, edits: list[list[str]]) -> Any:
        async def edit(tx: Any, stored: str, edited: str) -> list[str | None]:
            tx.put(key, stored)
            part, refusal = kvstore.JsonCodec(camel_case=True).decode(edited.encode(), Part), None
            try:
                await done(tx.edit_json(key, lambda _: part, model=Part))
            except ValueError as error:
                refusal = str(error)
            return [(await done(tx.get(key))).text, refusal]

        async def body(tx: Any) -> Any:
            return [await edit(tx, stored, edited) for stored, edited in edits]

        return await self.transact(body)

    async def store_awkward_values(self, key: str) -> list[list[str]]:
        async def store(member: str, value: Wallet) -> list[str]:
            try:
                await done(self.kv.put_json(key, value))
            except ValueError as error:
                return [member, str(error)]
            wallet = await done(self.kv.get_json(key, model=Wallet))
            return [member, str(getattr(wallet.inner or wallet, member, None))]

        rich = Wallet()
        rich.balance = 100
        values = {"balance": rich, "bonus": Wallet(inner=GiftWallet(bonus=100)), "rate": Wallet(float("nan"))}
        return [await store(member, value) for member, value in values.items()]

    async def update_twice(self, key: str, kind: str, operands: list[Any]) -> None:
        updates: dict[str, Any] = {
            "numbered": lambda value: update.numbered_put(f"{key}/", value),
            "increment": lambda delta: update.increment(delta, minimum=0, maximum=10),
            "min": update.keep_min, "max": update.keep_max, "patch": update.json_patch, "merge": update.merge_patch,
        }  # fmt: skip

        async def body(tx: Any) -> None:
            for operand in operands:
                tx.update(key, updates[kind](operand))

        await self.transact(body)

    async def increment_with_ttl(self, key: str, keep_ttl: bool) -> Any:
        return await done(self.kv.increment(key, keep_ttl=keep_ttl))

    async def create_strict_index(self, prefix: str, name: str) -> list[bool]:
        field = kvstore.IndexField("/email", fold=True, required=True)
        [stored] = (await done(self.kv.index(prefix, name).create(field, unique=True))).fields
        return [stored.fold, stored.required]

    async def count_left_out(self, prefix: str, name: str) -> Any:
        return (await done(self.kv.index(prefix, name).verify())).records_left_out

    async def follow(self, prefix: str) -> Any:
        watch = await self.hold(prefix, self.kv.watch(prefix, initial=True))
        return [[entry.key.decode(), entry.text] for entry in watch.initial]
