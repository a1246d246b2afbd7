"""Forks, signals and the end of a process. Each scenario runs in a process of its own."""

import asyncio
import atexit
import json
import os
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import ExitStack, suppress
from unittest import mock

import kvstore
from kvstore import JobPolicy, aio

RunAlone = Callable[[Callable[[str, str], object]], list[str]]


def is_free(kv: kvstore.Client, name: str) -> bool:
    try:
        with kv.lock(name, wait=0):
            return True
    except kvstore.KvError as error:
        if error.code != "LOCK_TIMEOUT":
            raise
        return False


def exit_in_a_child() -> None:
    """Forks a process that leaves all enclosing `with` blocks."""
    if (child := os.fork()) == 0:
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0


def hold_and_fork(url: str, name: str) -> None:
    with kvstore.Client(url) as kv:
        queue = kv.queue(name, JobPolicy(ttl=600))
        queue.enqueue("job")
        with kv.lease(ttl=600) as lease, kv.lock(name, ttl=600), queue.take(), kv.watch(name) as changes:
            exit_in_a_child()
            kv.put(name, "held", lease=lease.id)
            with queue.take(wait=0) as second:
                print(next(changes).entry.text, is_free(kv, name), second)


def test_a_forked_process_releases_nothing_of_its_parent(run_alone: RunAlone) -> None:
    assert run_alone(hold_and_fork) == ["held False None"]


def hold_in_asyncio_and_fork(url: str, name: str) -> None:
    loop, kv = asyncio.new_event_loop(), aio.Client(url)
    holding = kv.lock(name, ttl=600)
    lock = loop.run_until_complete(holding.__aenter__())
    if (child := os.fork()) == 0:
        print(lock.lost)
        asyncio.run(holding.__aexit__(None, None, None))
        os._exit(0)
    os.waitpid(child, 0)
    print(lock.lost, is_free(kvstore.Client(url), name))


def test_a_forked_process_does_not_hold_the_lock_of_an_asyncio_client(run_alone: RunAlone) -> None:
    assert run_alone(hold_in_asyncio_and_fork) == ["True", "False False"]


def increment_in_children(url: str, name: str) -> None:
    kv, events = kvstore.Client(url), list[str]()
    kv.increment(name)
    sys.addaudithook(lambda event, _: events.append(event))
    for _ in range(2):
        if (child := os.fork()) == 0:
            # The operating system can give both processes the same id.
            with mock.patch("os.getpid", return_value=-1):
                print(kv.increment(name), "socket.connect" in events)
            os._exit(0)
        os.waitpid(child, 0)


def test_forked_processes_have_their_own_connections_and_idempotency_keys(run_alone: RunAlone) -> None:
    assert run_alone(increment_in_children) == ["2 True", "3 True"]


def interrupt_a_take(url: str, name: str) -> None:
    """Presses Ctrl-C after the node has answered a take, and before the client has read the job."""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    parse, interrupted = json.loads, threading.Event()

    def interrupt(data: bytes) -> object:
        if b'"receipt"' in data:
            signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)
            interrupted.wait()
        return parse(data)

    with kvstore.Client(url) as kv:
        queue = kv.queue(name, JobPolicy(ttl=600, max_attempts=1))
        queue.enqueue("job")
        with suppress(KeyboardInterrupt), mock.patch("json.loads", interrupt), queue.take():
            print("not interrupted")
        interrupted.set()
    with kvstore.Client(url) as kv, kv.queue(name).take(wait=0) as job:
        print(job and job.attempt)


def test_a_job_that_arrives_during_a_keyboard_interrupt_keeps_its_attempt(run_alone: RunAlone) -> None:
    assert run_alone(interrupt_a_take) == ["1"]


def release_at_exit(url: str, name: str) -> None:
    kv, stack = kvstore.Client(url), ExitStack()
    stack.enter_context(kv.lock(name, ttl=600))
    atexit.register(stack.close)
    kv.close()


def test_a_lock_is_released_at_exit_after_its_client_was_closed(
    run_alone: RunAlone, kv: kvstore.Client, name: str
) -> None:
    run_alone(release_at_exit)
    assert is_free(kv, name)
