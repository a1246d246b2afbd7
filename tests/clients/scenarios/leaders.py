import json
import re
import ssl
from contextlib import closing, suppress
from http.client import HTTPSConnection
from subprocess import CalledProcessError
from typing import Any

from harness.cluster import AUTHORITY, PASSWORD, SECURE
from harness.drivers import Client
from harness.scenario import Lane, scenario
from harness.stage import Stage
from harness.waiting import TIME_LIMIT, wait_until

from .outages import change_range

HTTP_PORT_OFFSET = 200
KEYS = ["a", "z"]
"""One key in each range."""
CALLS_PER_ROUND = 8 * len(KEYS)

Leaderships = dict[int, tuple[object, int]]
"""The leader and the term of each group."""


def listed(noun: str) -> Any:
    return json.loads(SECURE.kvctl(noun, "list", "-o", "json"))


def leaderships(groups: list[int]) -> Leaderships:
    return {each["group"]: (each["leader"], each["term"]) for each in listed("group") if each["group"] in groups}


def count_forwarded(token: str) -> int:
    total, tls = 0, ssl.create_default_context(cafile=AUTHORITY)
    for port in SECURE.ports:
        with closing(HTTPSConnection("127.0.0.1", port + HTTP_PORT_OFFSET, timeout=TIME_LIMIT, context=tls)) as node:
            node.request("GET", "/metrics", headers={"Authorization": f"Bearer {token}"})
            counts = re.findall(rb"^kvstore_forwarded_calls_total\S* (\d+)$", node.getresponse().read(), re.MULTILINE)
        assert counts
        total += sum(map(int, counts))
    return total


def run_round(kv: Client) -> None:
    for key in KEYS:
        kv.put(key, "5")
        assert [kv.get(key), kv.increment(key), kv.sell(key, 1)] == ["5", 6, [True, "5"]]
        kv.transfer(key, f"{key}2")
        assert kv.delete(key)


def assign_leaders(groups: list[int], nodes: list[int]) -> Leaderships:
    def try_to_assign() -> Leaderships | None:
        found = leaderships(groups)
        wrong = [(group, node) for group, node in zip(groups, nodes, strict=True) if found[group][0] != node]
        for group, node in wrong:
            # The cluster refuses a transfer during an election, and to a replica that is behind.
            with suppress(CalledProcessError):
                SECURE.kvctl("transfer", str(group), str(node))
        return None if wrong else found

    return dict(wait_until(try_to_assign))


@scenario(Lane.SECURE, lacking="dotnet", together=True, is_long=True)
def calls_go_to_the_current_leaders_of_their_ranges(stage: Stage) -> None:
    keyspace, token = f"k{stage.name}", SECURE.send("POST", "tokens", {"name": "app", "password": PASSWORD})["token"]
    SECURE.kvctl("cluster", "balance", "--pause")
    SECURE.kvctl("keyspace", "create", keyspace)
    change_range("split", "m", "--keyspace", keyspace)
    groups = [each["group"] for each in listed("range") if each["keyspace"] == keyspace]
    settings = f"AuthorityFile={AUTHORITY};User=app;Password={PASSWORD};DefaultKeyspace={keyspace}"

    def forwarded_share(callers: list[Client], rounds: int) -> float:
        before = count_forwarded(token)
        for kv in callers * rounds:
            run_round(kv)
        return (count_forwarded(token) - before) / (len(callers) * rounds * CALLS_PER_ROUND)

    def shares_after_swap() -> list[float] | None:
        """Returns None if an election has disturbed the measurement."""
        leaders = assign_leaders(groups, [1, 2])
        clients = [stage.connect_string(SECURE.endpoints[:1], settings, driver) for driver in stage.drivers]
        # The clients find the nodes in the background.
        wait_until(lambda: forwarded_share(clients, 1) == 0 or leaderships(groups) != leaders)
        if leaderships(groups) != leaders:
            return None
        leaders = assign_leaders(groups, [2, 1])
        for kv in clients:
            run_round(kv)
        shares = [forwarded_share([kv], 3) for kv in clients]
        return shares if leaderships(groups) == leaders else None

    try:
        assert max(wait_until(shares_after_swap)) <= 0.05
    finally:
        SECURE.kvctl("keyspace", "drop", keyspace, "--yes")
