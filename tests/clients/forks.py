"""Increments a key here and in two forked processes. Each of those prints the sum and whether it had to connect."""

import multiprocessing
import sys
from unittest import mock

from drivers import Driver


def increment(kv: Driver, key: str) -> None:
    events: list[str] = []
    sys.addaudithook(lambda event, _: events.append(event))
    # The operating system can give both processes the same id.
    with mock.patch("os.getpid", return_value=-1):
        print(kv.increment(key), "socket.connect" in events)


parent = Driver("blocking")
parent.increment(sys.argv[1])
for _ in range(2):
    child = multiprocessing.get_context("fork").Process(target=increment, args=(parent, sys.argv[1]))
    child.start()
    child.join()
