import json
import subprocess
import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

from harness.cluster import SECURE
from harness.drivers import Client, error_of
from harness.scenario import Lane, scenario
from harness.stage import Stage
from harness.waiting import wait_until


def change_range(*words: str) -> None:
    """Retries a range split or move until it succeeds. The cluster aborts both while a replica is slow or behind."""

    def has_succeeded() -> bool:
        try:
            SECURE.kvctl("range", *words)
        except subprocess.CalledProcessError:
            return False
        return True

    wait_until(has_succeeded)


def move_range(start: str) -> None:
    ranges = [each for each in json.loads(SECURE.kvctl("range", "list", "-o", "json")) if each["keyspace"] == "default"]
    moved = next(each for each in ranges if each["start"] == start)
    change_range("move", str(moved["range"]), str(next(e["group"] for e in ranges if e["group"] != moved["group"])))


@scenario(Lane.SECURE, together=True, is_long=True)
def nothing_is_lost_while_a_node_is_killed_and_ranges_split_and_move(stage: Stage) -> None:
    """The test kills the node that the clients of the HTTP API connect to first."""
    SECURE.kvctl("cluster", "balance", "--pause")
    prefix, clients = f"x{stage.name}", [stage.sign_in(driver) for driver in stage.drivers]
    parts = [f"{prefix}{letter}/" for letter in "amz"]
    accounts, ends = [f"{part}account" for part in parts], [f"{part}end" for part in parts]
    counters = {kv: [f"{part}counter/{kv.id}" for part in parts] for kv in clients}
    keys = sorted(accounts + ends + [key for own in counters.values() for key in own])
    for key in keys:
        clients[0].put(key, "0")
    stale_fences = {}
    for kv in clients:
        stale_fences[kv] = kv.lock(kv.id)
        kv.put(ends[2], "", fence=stale_fences[kv])
        kv.release(kv.id)
        kv.lock(kv.id)
        kv.watch(prefix)
    rounds = dict.fromkeys(clients, 0)
    stop = threading.Event()

    def load(kv: Client) -> None:
        while not stop.wait(0.5):
            assert [kv.increment(key) for key in counters[kv]] == [rounds[kv] + 1] * 3
            kv.transfer(accounts[0], accounts[1 + rounds[kv] % 2])
            assert sum(map(int, kv.get_many(accounts))) == 0
            assert [kv.scan(prefix, page_size=3), kv.count(prefix)] == [keys, len(keys)]
            assert error_of(kv.put, ends[2], "", fence=stale_fences[kv]).code == "FENCED"
            rounds[kv] += 1

    def observe(kv: Client) -> dict[str, list[str]]:
        values = defaultdict[str, list[str]](list)
        while not all("end" in values[key] for key in ends):
            _, key, value, _ = kv.next_change(prefix)
            values[key].append(value)
        return values

    def let_load_run() -> None:
        before = dict(rounds)
        wait_until(lambda: any(each.done() for each in loads) or all(rounds[kv] > before[kv] + 1 for kv in clients))
        for ended in [each for each in loads if each.done()]:
            ended.result()

    with ThreadPoolExecutor(2 * len(clients)) as pool:
        observers = [pool.submit(observe, kv) for kv in clients]
        loads = [pool.submit(load, kv) for kv in clients]
        try:
            let_load_run()
            change_range("split", parts[2])
            SECURE.kvctl("local", "kill", "1")
            try:
                let_load_run()
            finally:
                # A range splits or moves only while all replicas of the receiving group respond.
                SECURE.kvctl("local", "restart", "1")
            change_range("split", parts[1])
            move_range(parts[2])
            let_load_run()
        finally:
            stop.set()
            failures = [each.exception() for each in loads]
            for key in ends:
                clients[0].put(key, "end")
    assert failures == [None] * len(clients)
    assert clients[0].get(accounts[0]) == str(-sum(rounds.values()))
    for observer in observers:
        for kv in clients:
            every_value = [str(value + 1) for value in range(rounds[kv])]
            assert [observer.result()[key] for key in counters[kv]] == [every_value] * 3
    assert not any(kv.lost(kv.id) for kv in clients)
