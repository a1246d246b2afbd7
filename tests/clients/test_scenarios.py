"""The scenarios that every SDK in clients/ must pass. tests/scripts/clients.sh runs them against a secure cluster."""

import asyncio
import json
import math
import os
import socket
import subprocess
import sys
import threading
import time
import uuid
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import httpx
import pytest

from commands import fake_clock
from drivers import FLAVOURS, NODES, PASSWORD, TIME_LIMIT, Driver, http
from kvstore import KvError, aio
from proxy import LossyProxy

TUPLES = json.loads(Path("tuple-keys.json").read_bytes())


@pytest.fixture(scope="module")
def drivers() -> list[Driver]:
    return [Driver(flavour) for flavour in FLAVOURS]


@pytest.fixture(params=range(len(FLAVOURS)), ids=FLAVOURS)
def kv(request: pytest.FixtureRequest, drivers: list[Driver]) -> Driver:
    return drivers[int(request.param)]


@pytest.fixture
def rival(kv: Driver, drivers: list[Driver]) -> Driver:
    """A client of another flavour."""
    return drivers[drivers.index(kv) - 1]


@pytest.fixture
def name() -> str:
    return uuid.uuid4().hex


def output_of(*command: str, stdin: str = "") -> str:
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout


def kvctl(*words: str, stdin: str = "") -> str:
    return output_of(os.environ["KVCTL"], "--timeout", f"{TIME_LIMIT}s", *words, stdin=stdin)


def send(method: str, path: str, headers: dict[str, str] | None = None, body: object = None) -> httpx.Response:
    """Returns the unread response of the first node. It repeats a request that a busy cluster refuses temporarily."""
    request = http.build_request(method, f"{NODES[0]}/v1/{path}", headers=headers, json=body)
    deadline = time.monotonic() + TIME_LIMIT
    while (response := http.send(request, stream=True)).status_code in (429, 503, 504) and time.monotonic() < deadline:
        response.close()
        time.sleep(0.25)
    assert response.is_success, response.read()
    return response


def sign_in() -> dict[str, str]:
    token = json.loads(send("POST", "tokens", body={"name": "app", "password": PASSWORD}).read())["token"]
    return {"Authorization": f"Bearer {token}"}


def error_of(command: Callable[..., object], *args: object) -> KvError:
    with pytest.raises(KvError) as raised:
        command(*args)
    return raised.value


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIME_LIMIT
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def retry_kvctl(*words: str) -> None:
    """Repeats a split or a move, which the cluster aborts while a replica is slow or catching up."""
    command = [os.environ["KVCTL"], "--timeout", f"{TIME_LIMIT}s", *words]
    wait_until(lambda: subprocess.run(command, check=False).returncode == 0)


def test_compare_and_swap(kv: Driver, name: str) -> None:
    assert kv.get(name) is None
    revision = kv.put(name, "first", 0)
    assert error_of(kv.put, name, "second", 0).status == 412
    assert kv.put(name, "", revision) > revision
    assert kv.get_many([name, "missing"]) == ["", None]
    assert [kv.delete(name), kv.delete(name)] == [True, False]


def test_every_key_is_reachable(kv: Driver) -> None:
    for key in [b"..", b"a/../b//", b"100% +?#&", b"\xff\x00\xfe", "\ufeffé\u2028😀".encode()]:
        assert kv.store_and_read(key.hex()) == [key.hex()] * 3 + [True]


def test_lists_have_pages_and_prefixes(kv: Driver, name: str) -> None:
    keys = [f"{name}/{folder}/{number}" for folder in "ab" for number in range(5)]
    for key in keys:
        kv.put(key, "")
    assert [kv.scan(name), kv.scan(name, 8, True), kv.scan(name, 0)] == [keys, keys[:1:-1], []]
    assert kv.prefixes(f"{name}/") == [f"{name}/a/", f"{name}/b/"]


def test_atomic_updates_and_conditions(kv: Driver, name: str) -> None:
    assert [kv.increment(name), kv.reserve(name, 2)] == [1, "2"]
    refusal = error_of(kv.reserve, name, 2)
    assert (refusal.reason, refusal.current_value, refusal.outcome_unknown) == ("OUT_OF_BOUNDS", 2, False)
    assert [kv.sell(name, 3), kv.sell(name, 2)] == [[False, "2"], [True, "0"]]
    assert kv.patch(name, {"a": 1, "b": "é"}, {"a": None, "c": [1.5]}) == {"b": "é", "c": [1.5]}


@pytest.mark.parametrize(("reverse", "expected"), [(False, ["2", "25"]), (True, ["3", "25"])])
def test_a_transaction_reads_its_own_writes(kv: Driver, name: str, reverse: bool, expected: list[str]) -> None:
    for suffix in "123":
        kv.put(name + suffix, "")
    assert kv.scan_own_writes(name, reverse) == [*(name + suffix for suffix in expected), "new"]
    assert kv.scan(name) == [name + suffix for suffix in ["2", "25", "3"]]


def test_a_transaction_can_be_empty(kv: Driver) -> None:
    assert [kv.empty_transaction(), kv.get_many([])] == ["result", []]


def test_a_transaction_with_outdated_reads_runs_again_even_if_it_throws(kv: Driver, name: str) -> None:
    assert [kv.count_with_phantom(f"{name}/a", 0), kv.count_with_phantom(f"{name}/b", 1)] == [1, 1]
    with pytest.raises(ValueError, match="too few"):
        kv.count_with_phantom(f"{name}/c", 2)


def test_a_typescript_transaction_copies_its_buffers(name: str) -> None:
    kv = Driver("typescript")
    kv.put(f"{name}1", "")
    kv.write_from_one_buffer(name)
    assert kv.get_many(kv.scan(name)) == [f"{name}1", "1", f"{name}2"]


def test_a_cancelled_asyncio_watch_reports_that_it_is_closed(name: str) -> None:
    kv = Driver("asyncio")
    kv.watch(name)
    kv.cancel_next_change(name)
    assert error_of(kv.next_change, name).code == "CLOSED"
    kv.close(name)


def test_another_client_resumes_a_watch(kv: Driver, rival: Driver, name: str) -> None:
    kv.watch(name)
    kv.put(name, "a\n\nb\u2028")
    assert kv.next_change(name) == ["put", name, "a\n\nb\u2028", None]
    token = kv.resume_token(name)
    kv.close(name)
    kv.delete(name)
    rival.watch(name, token)
    assert rival.next_change(name) == ["delete", name, "", "a\n\nb\u2028"]
    rival.close(name)


def test_a_lock_excludes_others_and_fences_its_former_holder(kv: Driver, rival: Driver, name: str) -> None:
    lock = f"{name}/a b"
    token = kv.lock(lock)
    kv.put_fenced(name, lock, token)
    assert error_of(rival.lock, lock, 0).code == "LOCK_TIMEOUT"
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(rival.lock, lock)
        kv.close(lock)
        assert waiting.result() > token
    assert [kv.lost(lock), rival.lost(lock)] == [True, False]
    assert error_of(kv.put_fenced, name, lock, token).code == "FENCED"
    rival.close(lock)


def test_a_leader_is_observed(kv: Driver, rival: Driver, name: str) -> None:
    kv.campaign(name, "first")
    assert rival.observe(name) == "first"
    kv.proclaim(name, "second")
    assert rival.observe(name) == "second"
    kv.close(name)
    assert rival.observe(name) is None


def test_a_worker_completes_jobs_and_retries_failures(kv: Driver, rival: Driver, name: str) -> None:
    assert kv.abandon(name) is None
    rival.enqueue(name, "abandoned")
    assert kv.abandon(name) == "abandoned"
    for payload in ["plain", "flaky"]:
        rival.enqueue(name, payload)
    assert sorted(kv.work(name, 4)) == [["abandoned", 2], ["flaky", 1], ["flaky", 2], ["plain", 1]]
    assert [kv.count_jobs(name), kv.get(f"{name}/done")] == [0, "2"]


def test_python_completes_a_job_of_dotnet(name: str) -> None:
    connection = f"Endpoints={NODES[0]};AuthorityFile=.kvstore/certs/ca.crt;User=app;Password={PASSWORD}"
    output_of("dotnet", os.environ["DOTNET_PEER"], "enqueue", f"{connection};Timeout=00:04:00", name, "from .NET")
    kv = Driver("blocking")
    assert [kv.work(name, 1), kv.count_jobs(name), kv.get(f"{name}/done")] == [[["from .NET", 1]], 0, "1"]


def test_tuple_keys_match_the_shared_examples(kv: Driver) -> None:
    for kind, text, key in TUPLES["values"]:
        assert [kv.tuple_key(kind, text), kv.encode_again(key)] == [key, key]
    assert list(map(kv.encode_again, TUPLES["decodable"])) == TUPLES["decodable"]
    for key in TUPLES["malformed"]:
        with pytest.raises(ValueError, match="is not a tuple key"):
            kv.encode_again(key)


def test_dotnet_produces_the_shared_examples() -> None:
    printed = output_of("dotnet", os.environ["DOTNET_PEER"], "tuples", "tuple-keys.json")
    assert printed.splitlines() == [key for _, _, key in TUPLES["values"]]


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_writes_apply_once_if_their_responses_are_lost(flavour: str, name: str) -> None:
    proxy = LossyProxy(losses=1)
    kv = Driver(flavour, [proxy.url])
    assert [kv.increment(name), kv.increment(name), kv.delete(name)] == [1, 2, True]
    kv.put(name, "5", 0)
    kv.transfer(name, f"z{name}")
    assert kv.get_many([name, f"z{name}"]) == ["4", "1"]
    assert [kv.acquire_permit(name, 2) for _ in range(3)] == [True, True, False]
    kv.enqueue(name, "flaky")
    assert [kv.work(name, 2), kv.count_jobs(name), kv.get(f"{name}/done")] == [[["flaky", 1], ["flaky", 2]], 0, "1"]
    assert min(proxy.attempts.values()) >= 2


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_errors_tell_whether_the_outcome_is_unknown(flavour: str, name: str) -> None:
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        dead = f"https://127.0.0.1:{refusing.getsockname()[1]}"
        assert Driver(flavour, [dead, *NODES]).increment(name) == 1
        unsent = error_of(Driver(flavour, [dead], timeout=0.2).increment, name)
        assert (unsent.is_transient, unsent.outcome_unknown) == (True, False)
    assert error_of(Driver(flavour, password="wrong").get, name).code == "UNAUTHENTICATED"

    # A slow machine can use up the short timeout before the write is sent.
    proxy = LossyProxy(losses=math.inf)
    timeout = 0.25
    while not proxy.attempts:
        proxy, timeout = LossyProxy(losses=math.inf), timeout * 2
        lost = error_of(Driver(flavour, [proxy.url], timeout=timeout).increment, name)
    assert (lost.is_transient, lost.outcome_unknown) == (True, True)


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_write_is_not_repeated_after_a_long_pause(flavour: str, name: str) -> None:
    proxy = LossyProxy(losses=1)
    kv = Driver(flavour, [proxy.url])
    # This read signs in, so that the write is the next request.
    assert kv.get(name) is None
    error = error_of(kv.increment_across_pause, name)
    assert "before it could be retried" in error.detail
    assert (error.outcome_unknown, proxy.attempts.total()) == (True, 1)


def test_forked_python_processes_have_their_own_connections_and_idempotency_keys(name: str) -> None:
    assert output_of(sys.executable, "forks.py", name).splitlines() == ["2 True", "3 True"]


def test_python_requests_that_wait_for_a_sign_in_keep_their_deadlines() -> None:
    async def read_concurrently(endpoint: str) -> list[type]:
        async with aio.Client(endpoint, credentials=("app", PASSWORD), timeout=5) as kv:
            return list(map(type, await asyncio.gather(*(kv.get(key) for key in "abc"), return_exceptions=True)))

    with socket.socket() as refusing, fake_clock() as now:
        refusing.bind(("127.0.0.1", 0))
        assert asyncio.run(read_concurrently(f"https://127.0.0.1:{refusing.getsockname()[1]}")) == [KvError] * 3
        assert now() < 10


def test_leases_are_renewed_and_their_loss_is_reported(name: str) -> None:
    proxy = LossyProxy(losses=0)
    drivers = [Driver(flavour, [proxy.url]) for flavour in FLAVOURS]
    authorization = sign_in()
    for kv in drivers:
        kv.put_leased(f"{name}/{kv.flavour}", kv.lease("long", 600))
    assert [kv.lost("long") for kv in drivers] == [False] * 3

    def revoke_after_renewal(kv: Driver, ttl: int = 9) -> None:
        assert ttl < TIME_LIMIT, f"{kv.flavour} never renewed a lease"
        lease = kv.lease("short", ttl)
        renewal = f"/v1/leases/{lease}/renew"
        wait_until(lambda: renewal in proxy.paths or kv.lost("short"))
        if renewal in proxy.paths:
            send("DELETE", f"leases/{lease}", authorization).close()
        else:
            # On a slow machine, the lease can expire before its first renewal.
            kv.close("short")
            revoke_after_renewal(kv, ttl * 2)

    with ThreadPoolExecutor() as pool:
        list(pool.map(revoke_after_renewal, drivers))
    wait_until(lambda: all(kv.lost("short") for kv in drivers))
    assert drivers[0].count(name) == 3
    for kv in drivers:
        kv.close("short")
        kv.close("long")
    # A revocation returns before the lease's keys in other groups have been deleted.
    wait_until(lambda: drivers[0].count(name) == 0)


def test_clients_sign_in_again_when_their_tokens_expire(drivers: list[Driver], name: str) -> None:
    for kv in drivers:
        kv.watch(name)
    # The node closes all watches of the user together, so this one shows when that has happened.
    with closing(send("GET", f"keyspaces/default/watch?key={name}", sign_in())) as watch:
        kvctl("user", "password", "app", stdin=PASSWORD + "\n")
        assert b"TOKEN_EXPIRED" in watch.read()
    assert [kv.increment(name) for kv in drivers] == [1, 2, 3]
    with ThreadPoolExecutor() as pool:
        seen = pool.map(lambda kv: [kv.next_change(name)[2] for _ in range(3)], drivers)
        assert list(seen) == [["1", "2", "3"]] * 3
    for kv in drivers:
        kv.close(name)


def test_nothing_is_lost_while_a_node_is_killed_and_ranges_split_and_move() -> None:
    """All clients start on the node that is killed."""
    kvctl("cluster", "balance", "--pause")
    drivers = [Driver(flavour) for flavour in FLAVOURS]
    parts = ["xa/", "xm/", "xz/"]
    accounts = [f"{part}account" for part in parts]
    counters = {kv: [f"{part}counter/{kv.flavour}" for part in parts] for kv in drivers}
    ends = [f"{part}end" for part in parts]
    keys = sorted(accounts + ends + [key for own in counters.values() for key in own])
    for key in keys:
        drivers[0].put(key, "0")
    stale_tokens = {}
    for kv in drivers:
        stale_tokens[kv] = kv.lock(kv.flavour)
        kv.put_fenced("xz/end", kv.flavour, stale_tokens[kv])
        kv.close(kv.flavour)
        kv.lock(kv.flavour)
        kv.watch("x")
    rounds = dict.fromkeys(drivers, 0)
    stop = threading.Event()

    def load(kv: Driver) -> None:
        while not stop.is_set():
            assert [kv.increment(key) for key in counters[kv]] == [rounds[kv] + 1] * 3
            kv.transfer(accounts[drivers.index(kv)], accounts[drivers.index(kv) - 1])
            assert sum(map(int, kv.get_many(accounts))) == 0
            assert [kv.scan("x"), kv.count("x")] == [keys, len(keys)]
            assert error_of(kv.put_fenced, "xz/end", kv.flavour, stale_tokens[kv]).code == "FENCED"
            rounds[kv] += 1

    def observe(kv: Driver) -> dict[str, list[str]]:
        values = defaultdict[str, list[str]](list)
        while not all("end" in values[key] for key in ends):
            _, key, value, _ = kv.next_change("x")
            values[key].append(value)
        return values

    def move() -> None:
        ranges = [each for each in json.loads(kvctl("range", "list", "-o", "json")) if each["keyspace"] == "default"]
        moved = next(each for each in ranges if each["start"] == "xz/")
        target = next(each["group"] for each in ranges if each["group"] != moved["group"])
        retry_kvctl("range", "move", str(moved["range"]), str(target))

    def let_load_run() -> None:
        before = dict(rounds)
        wait_until(lambda: any(each.done() for each in loads) or all(rounds[kv] > before[kv] + 1 for kv in drivers))

    with ThreadPoolExecutor(2 * len(drivers)) as pool:
        observers = [pool.submit(observe, kv) for kv in drivers]
        loads = [pool.submit(load, kv) for kv in drivers]
        try:
            let_load_run()
            retry_kvctl("range", "split", "xz/")
            let_load_run()
            kvctl("local", "kill", "1")
            let_load_run()
            # A range splits or moves only while all replicas of the receiving group respond.
            kvctl("local", "restart", "1")
            retry_kvctl("range", "split", "xm/")
            move()
            let_load_run()
        finally:
            stop.set()
            failures = [each.exception() for each in loads]
            for key in ends:
                drivers[0].put(key, "end")
    assert failures == [None] * 3

    balances = [rounds[drivers[(index + 1) % 3]] - rounds[kv] for index, kv in enumerate(drivers)]
    assert drivers[0].get_many(accounts) == list(map(str, balances))
    for observer in observers:
        for kv in drivers:
            every_value = [str(value + 1) for value in range(rounds[kv])]
            assert [observer.result()[key] for key in counters[kv]] == [every_value] * 3
    for kv in drivers:
        assert not kv.lost(kv.flavour)
        kv.close(kv.flavour)
        kv.close("x")
