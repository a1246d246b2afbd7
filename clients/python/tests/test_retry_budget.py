"""How many attempts the asyncio client makes while nodes throttle it."""

import asyncio
from collections.abc import Awaitable, Callable
from unittest import mock

import pytest

from kvstore._asyncio_runtime import _Signal
from kvstore._call import Call
from kvstore._retry_budget import RetryBudget

Advance = Callable[[float], Awaitable[None]]


def run(test: Callable[[RetryBudget, Advance], Awaitable[None]]) -> None:
    """Runs a test on a clock that only the test advances."""
    steps = list[float]()

    async def advance(seconds: float) -> None:
        steps.append(seconds)
        for _ in range(5):
            await asyncio.sleep(0)

    async def main() -> None:
        await test(RetryBudget(), advance)

    with mock.patch("asyncio.BaseEventLoop.time", side_effect=lambda: sum(steps)):
        asyncio.run(main())


def fill(budget: RetryBudget) -> int:
    """Starts up to 1,000 attempts, and returns how many have started."""
    return sum(budget.try_enter() for _ in range(1000))


def test_each_round_of_refusals_halves_the_attempts_until_the_refusals_stop() -> None:
    async def test(budget: RetryBudget, advance: Advance) -> None:
        rounds = list[int]()
        for _ in range(8):
            rounds.append(fill(budget))
            for _ in range(rounds[-1]):
                budget.leave(retry_after=5)
            assert fill(budget) == 0
            await advance(0.125)
        assert rounds == [1000, 500, 250, 125, 62, 31, 16, 16]
        await advance(2)
        assert fill(budget) == 1000

    run(test)


def test_waiting_calls_pass_attempts_that_hang_and_free_their_slots_if_cancelled() -> None:
    async def test(budget: RetryBudget, advance: Advance) -> None:
        budget.try_enter()
        budget.leave(retry_after=5)
        await advance(0.125)
        assert fill(budget) == 16
        cancelled, first, second = (asyncio.create_task(budget.wait(_Signal(), 60)) for _ in range(3))
        await advance(0)

        budget.leave()
        cancelled.cancel()
        await advance(0)
        assert (first.done(), second.done()) == (True, False)

        await advance(2.125)
        assert await second

    run(test)


@pytest.mark.parametrize(
    ("call", "is_limited"),
    [
        (Call("get", "GET", "keyspaces/a/keys/b"), True),
        (Call("put", "PUT", "keyspaces/a/keys/b", is_write=True), True),
        (Call("renew", "POST", "leases/1/renew"), False),
        (Call("transaction", "POST", "keyspaces/a/queues/b/complete", is_write=True), False),
        (Call("queue.fail", "POST", "keyspaces/a/queues/b/fail", is_write=True, is_cleanup=True), False),
        (Call("keyspace.describe", "GET", "keyspaces/a/settings"), False),
        (Call("watch", "GET", "keyspaces/a/watch", is_stream=True), False),
    ],
)
def test_the_budget_applies_only_to_new_work(call: Call, is_limited: bool) -> None:
    assert call.is_new_work("keyspaces/a") == is_limited
