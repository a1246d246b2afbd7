"""The calls of one client on one key take effect in the order in which they were started."""

import random
from typing import Any

from harness.requests import write_of
from harness.scenario import Lane, scenario
from harness.stage import Stage


def draw_calls(seed: str, count: int) -> tuple[list[str], list[int], list[Any]]:
    """Returns runs of calls, their operands, and the results that they have if they run one after another."""
    draw = random.Random(seed)
    calls: list[str] = []
    while len(calls) < count:
        calls += [draw.choice(["put", "increment", "delete", "set_ttl", "get"])] * draw.choice([1, 1, 2, 5])
    numbers = [draw.randrange(1000, 2000) for _ in calls]

    value: int | None = None
    results: list[Any] = []
    for call, number in zip(calls, numbers, strict=True):
        existed = value is not None
        value = {"put": number, "increment": (value or 0) + number, "delete": None}.get(call, value)
        results.append({"put": True, "increment": value, "get": value and str(value)}.get(call, existed))
    return calls, numbers, results


@scenario(lacking="blocking")
def calls_on_a_key_take_effect_in_the_order_of_their_start(stage: Stage) -> None:
    calls, numbers, results = draw_calls(stage.drivers[0].flavour, 100)
    assert stage.kv.start_in_order(stage.name, calls, numbers) == results


@scenario(Lane.WAITING, lacking="blocking")
def calls_on_a_key_keep_their_order_across_retries(stage: Stage) -> None:
    kv, (calls, numbers, results) = stage.connect_through_proxy(), draw_calls("retries", 30)
    kv.delete(stage.name)
    stage.proxy.take_down()
    started = kv.start("start_in_order", stage.name, calls, numbers)
    assert not started.finishes_within(0.2)
    stage.proxy.restore()
    assert started.result() == results


@scenario(lacking="blocking")
def the_increments_of_a_hot_counter_share_requests_and_apply_once(stage: Stage) -> None:
    kv, key, count = stage.connect_through_proxy(), stage.name, 600
    first, second = (stage.proxy.intercept(write_of(key)) for _ in range(2))
    started = kv.start("start_in_order", key, ["increment"] * count, [1] * count)
    first.wait()
    first.deliver()
    second.wait()
    second.lose()
    assert started.result() == list(range(1, count + 1))
    assert len(stage.proxy.nodes_of(write_of(key))) < count / 4
