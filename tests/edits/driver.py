"""Makes the edits of README.md with the Python SDK in the folder python/RELEASE. usage: driver.py RELEASE"""

import asyncio
import dataclasses
import importlib
import json
import sys
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

KEY = "record"


@dataclasses.dataclass
class MutablePart:
    parts: list["MutablePart"]
    id: str | None = None
    line: int | None = None
    item: str | None = None
    status: str | None = None
    count: int | None = None


@dataclasses.dataclass(frozen=True)
class FrozenPart:
    parts: tuple["FrozenPart", ...]
    id: str | None = None
    line: int | None = None
    item: str | None = None
    status: str | None = None
    count: int | None = None


def walk(part: Any) -> Iterator[Any]:
    yield part
    for child in part.parts:
        yield from walk(child)


def mutate(plan: Any, originals: list[MutablePart]) -> MutablePart:
    part = MutablePart([]) if plan["reuse"] is None else originals[plan["reuse"]]
    vars(part).update(plan["fields"])
    part.parts = [mutate(child, originals) for child in plan["parts"]]
    return part


def rebuild(plan: Any, originals: list[FrozenPart]) -> FrozenPart:
    if (position := plan["reuse"]) is not None:
        return originals[int(position)]
    return FrozenPart(tuple(rebuild(child, originals) for child in plan["parts"]), **plan["fields"])


async def run(sdk: Any, request: Any) -> str:
    """A transaction reads its own writes, so it needs no server until it commits."""
    transaction = sdk.aio.Transaction(SimpleNamespace(codec=sdk.JsonCodec()))
    transaction.put_json(KEY, request["stored"])
    model, build = (MutablePart, mutate) if request["isMutable"] else (FrozenPart, rebuild)

    try:
        await transaction.edit_json(KEY, lambda record: build(request["plan"], list(walk(record))), model=model)
    except ValueError as refusal:
        return json.dumps(str(refusal))
    return str((await transaction.get(KEY)).text)


async def main(release: str) -> None:
    sys.path.insert(0, f"python/{release}")
    importlib.import_module("kvstore.aio")

    for line in sys.stdin:
        print(await run(sys.modules["kvstore"], json.loads(line)))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
