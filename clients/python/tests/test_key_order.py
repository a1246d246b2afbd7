"""Errors and cancellations of the calls that wait for earlier ones on their key."""

import asyncio
from typing import Any

from kvstore import KvError, aio, update


def test_a_write_that_fails_or_is_cancelled_affects_no_other_of_its_key(url: str, name: str) -> None:
    async def main() -> list[Any]:
        async with aio.Client(url, timeout=120) as kv:
            calls = [
                kv.put(name, "1"),
                kv.update(name, update.increment(5, maximum=3)),
                kv.put(name, "7"),
                kv.increment(name),
                kv.get_json(name),
                # The node refuses the whole request that has this TTL.
                kv.put(name, "9", ttl=0),
                kv.increment(name),
            ]
            tasks = [asyncio.create_task(call) for call in calls]
            await asyncio.sleep(0)
            tasks[2].cancel()
            return await asyncio.gather(*tasks, return_exceptions=True)

    _, refused, cancelled, second, read, invalid, third = asyncio.run(main())
    assert (refused.reason, type(cancelled), type(invalid)) == ("OUT_OF_BOUNDS", asyncio.CancelledError, KvError)
    assert [second, read, third] == [2, 2, 3]
