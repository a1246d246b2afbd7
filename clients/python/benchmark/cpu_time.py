"""Prints the client's CPU time per get and put for two versions of the SDK. tools/dev/python-bench runs it.

usage: cpu_time.py RELEASED_SOURCES PAIRS
"""

import asyncio
import json
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any

import kvstore

CALLS, WARM_UP, VALUE = 500, 50, bytes(100)
TARGET = 0.5


async def microseconds(call: Callable[[], Any], is_awaited: bool) -> float:
    started = 0.0
    for number in range(WARM_UP + CALLS):
        if number == WARM_UP:
            started = time.process_time()
        result: Awaitable[object] = call()
        if is_awaited:
            await result
    return (time.process_time() - started) / CALLS * 1e6


async def measure(url: str) -> dict[str, float]:
    async with kvstore.aio.Client(url) as awaited:
        with kvstore.Client(url) as blocking:
            return {
                "blocking put": await microseconds(lambda: blocking.put("bench", VALUE), False),
                "blocking get": await microseconds(lambda: blocking.get("bench"), False),
                "asyncio put": await microseconds(lambda: awaited.put("bench", VALUE), True),
                "asyncio get": await microseconds(lambda: awaited.get("bench"), True),
            }


def compare(released: str, pairs: int) -> bool:
    """Runs the versions in alternating processes against one node, and returns whether all ratios meet the target."""
    from kvstore.testing import TemporaryNode

    def run(environment: dict[str, str]) -> Any:
        command = [sys.executable, __file__, "--measure", node.endpoint]
        return json.loads(subprocess.check_output(command, env=os.environ | environment))

    with TemporaryNode() as node:
        runs = [(run({"PYTHONPATH": released}), run({})) for _ in range(pairs)]
    print(f"CPU time per call in microseconds, median of {pairs} pairs. The target is a ratio of at most {TARGET}.")
    print(f"{'':14}{'released':>9}{'current':>9}{'ratio':>7}")
    ratios: dict[str, float] = {
        name: statistics.median(new[name] / old[name] for old, new in runs) for name in runs[0][0]
    }
    for name, ratio in ratios.items():
        old, new = (statistics.median(pair[side][name] for pair in runs) for side in (0, 1))
        print(f"{name:14}{old:9.0f}{new:9.0f}{ratio:7.2f}")
    return max(ratios.values()) <= TARGET


if sys.argv[1] == "--measure":
    print(json.dumps(asyncio.run(measure(sys.argv[2]))))
else:
    sys.exit(0 if compare(sys.argv[1], int(sys.argv[2])) else 1)
