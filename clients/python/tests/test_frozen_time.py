"""An application's tests freeze the time, whereas the cluster's time passes."""

import asyncio
import threading
from collections.abc import Callable, Coroutine, Iterator
from datetime import UTC, datetime
from typing import Any

import pytest
import time_machine
from freezegun import freeze_time

import kvstore
from kvstore import KvError, _timers, aio
from scripted_node import scripted_node

DATE = datetime(2040, 1, 1, tzinfo=UTC)


@pytest.fixture(params=["freezegun", "time-machine"])
def frozen(request: pytest.FixtureRequest, url: str) -> Iterator[None]:
    with freeze_time(DATE) if request.param == "freezegun" else time_machine.travel(DATE, tick=False):
        yield


def run(main: Callable[[], Coroutine[Any, Any, None]]) -> None:
    """Stops a hang from another thread, because the timers of the event loop are frozen."""
    with asyncio.Runner() as runner:
        loop = runner.get_loop()
        limit = threading.Timer(120, loop.call_soon_threadsafe, [loop.stop])
        limit.start()
        try:
            runner.run(main())
        finally:
            limit.cancel()


@pytest.mark.usefixtures("frozen")
def test_an_asyncio_call_is_retried_and_times_out() -> None:
    async def main() -> None:
        async with scripted_node() as node, aio.Client(node.url, spread=False) as kv:
            deletion = asyncio.create_task(kv.delete("key"))
            (await node.next()).respond(b"down", 503, "text/plain")
            (await node.next()).respond()
            assert await deletion

            async with aio.Client(node.url, spread=False, timeout=0.05) as hasty:
                with pytest.raises(KvError, match="DEADLINE_EXCEEDED"):
                    await hasty.get("key")

    run(main)


@pytest.mark.usefixtures("frozen")
def test_a_wait_expires(kv: kvstore.Client, url: str, name: str) -> None:
    async def main() -> None:
        async with aio.Client(url) as client, client.watch(name) as changes:
            assert await changes.next(timeout=0.01) is None

    run(main)
    with kv.watch(name) as changes:
        assert changes.next(timeout=0.01) is None


def test_freezing_the_time_does_not_fire_an_earlier_timer() -> None:
    async def main() -> None:
        fired = asyncio.Event()
        timer = _timers.Timer(asyncio.get_running_loop(), 600, fired.set)
        with freeze_time(DATE):
            for _ in range(3):
                await asyncio.sleep(0)
        timer.cancel()
        assert not fired.is_set()

    run(main)
