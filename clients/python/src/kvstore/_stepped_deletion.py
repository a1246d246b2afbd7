"""Deletes a range of any size with many short transactions. SteppedDeletion.cs in the .NET SDK explains the design."""

from collections.abc import Awaitable, Callable
from dataclasses import replace

from ._errors import KvError
from ._reads import read_entry, read_page
from ._transport import Transport
from ._types import Range

_STEP_KEYS_MAX = 1000


async def delete_in_steps(transport: Transport, rest: Range, delete: Callable[[Range], Awaitable[int]]) -> int:
    """Returns the number of deleted keys. `delete` runs one step atomically."""
    deleted, step_keys, from_end = 0, _STEP_KEYS_MAX, False
    while True:
        query = transport.prefix.range_query(rest) | {"keysOnly": True, "reverse": from_end, "snapshot": "range"}
        page = await read_page(transport, query, step_keys, None)
        if not (items := page["items"]):
            return deleted
        first, last = sorted(read_entry(transport, item).key for item in (items[0], items[-1]))
        step = Range(start=first, end=last + b"\0")

        try:
            deleted += await delete(step)
        except KvError as error:
            if error.reason != "MEMORY_FULL" or error.outcome_unknown or len(items) == 1:
                raise
            step_keys = max(len(items) // 4, 1)
            continue

        if "cursor" not in page:
            return deleted
        rest = replace(rest, end=step.start) if from_end else replace(rest, start=step.end)
        from_end = not from_end
        step_keys = min(step_keys + step_keys // 16 + 1, _STEP_KEYS_MAX)
