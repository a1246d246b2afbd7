import json
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple
from unittest.mock import ANY

from harness.cluster import AUTHORITY, PASSWORD, PLAIN, SECURE
from harness.drivers import Call, Client
from harness.requests import DATA_CALL
from harness.scenario import Lane, scenario
from harness.stage import Stage

FIELDS = [{"pointer": "/team"}]
RECORD = '{"team":"red"}'


class Case(NamedTuple):
    command: str
    args: list[Any]
    expected: object = ANY
    prepare: Callable[[Client, str], object] = lambda _kv, _name: None
    """Runs before the node freezes, with the command's first argument."""


def store(kv: Client, key: str) -> None:
    kv.put(key, "5")


def take_job(kv: Client, queue: str) -> None:
    kv.enqueue(queue, "job")
    # On a busy machine, an attempt that timed out can have taken the job.
    while not kv.take(queue):
        kv.enqueue(queue, "job")


def cases(indexed: str, own: str) -> list[Case]:
    """Returns one case for each kind of data call. They read below `indexed`, and write names that start with `own`."""
    record, red = f"{indexed}a", {"eq": ["red"]}
    return [
        Case("get", [record], RECORD),
        Case("get_many", [[record, own]], [RECORD, None]),
        Case("scan", [indexed], [record]),
        Case("count", [indexed], 1),
        Case("page", [indexed, 5], [[record], None]),
        Case("find", [indexed, "team", "red"], record),
        Case("query_index", [indexed, "team", red, 5, False], [record]),
        Case("page_index", [indexed, "team", red, 5, None], [[record], None]),
        Case("count_index", [indexed, "team", red], 1),
        Case("list_indexes", [indexed], [[indexed, "team", "ready", None]]),
        Case("verify_index", [indexed, "team"], [1, 1, 0]),
        Case("create_index", [indexed, "team", FIELDS, False], "ready"),
        Case("drop_index", [own, "missing"]),
        Case("put", [f"{own}put", "1"]),
        Case("delete", [f"{own}delete"], True, store),
        Case("increment", [f"{own}increment"], 6, store),
        Case("set_ttl", [f"{own}ttl", 600], True, store),
        Case("reserve", [f"{own}reserve", 9], "6", store),
        Case("sell", [f"{own}sell", 2], [True, "3"], store),
        Case("transfer", [f"{own}source", f"z{own}target"]),
        Case("scan_own_writes", [f"{own}scan/", False], [f"{own}scan/25", "new"]),
        Case("acquire_permit", [f"{own}permit", 1], True),
        Case("watch", [f"{own}watch"]),
        Case("lease", [f"{own}lease"]),
        Case("lock", [f"{own}lock"]),
        Case("release", [f"{own}release"], prepare=lambda kv, name: kv.lock(name)),
        Case("campaign", [f"{own}campaign"]),
        Case("proclaim", [f"{own}proclaim", "second"], prepare=lambda kv, name: kv.campaign(name)),
        Case("next_leader", [f"{own}observe"], None),
        Case("enqueue", [f"{own}enqueue", "job"]),
        Case("count_jobs", [f"{own}empty"], 0),
        Case("queue_status", [f"{own}status"], [1, 0, 0], lambda kv, name: kv.enqueue(name, "job")),
        Case("take", [f"{own}empty"], None),
        Case("complete", [f"{own}complete"], prepare=take_job),
        Case("fail", [f"{own}fail", "reason"], prepare=take_job),
        Case("try_enqueue", [f"{own}id", "a", "job"], True),
        Case("schedule", [f"{own}cron", "a", "@daily"]),
        Case("dead_letters", [f"{own}empty"], []),
        Case("retry_dead_letters", [f"{own}empty"], 0),
        Case("delete_dead_letters", [f"{own}empty"], 0),
    ]


def create_index(kv: Client, prefix: str) -> None:
    kv.put(f"{prefix}a", RECORD)
    kv.create_index(prefix, "team", FIELDS, False)


def check(calls: list[tuple[Case, Call]]) -> None:
    for case, call in calls:
        assert call.result() == case.expected, f"{case.command} returned {call.result()!r}"


def check_failovers(stage: Stage, selected: list[Case]) -> None:
    """Each call has its own client and proxy. Only that client sees the node as frozen, so no leader changes."""
    calls, proxies = [], []
    for case in selected:
        proxies.append(proxy := stage.proxy_to(PLAIN.ports))
        kv = stage.connect(proxy.endpoints, attempt_timeout=None)
        case.prepare(kv, case.args[0])
        proxy.freeze_receiver_of(DATA_CALL)
        calls.append((case, kv.start(case.command, *case.args)))
    check(calls)
    assert all(proxy.has_frozen_node for proxy in proxies)


@scenario(Lane.WAITING)
def a_read_and_a_write_fail_over_from_a_frozen_node(stage: Stage) -> None:
    check_failovers(stage, [Case("get", [f"{stage.name}get"], "5", store), Case("increment", [stage.name], 6, store)])


@scenario(Lane.WAITING, is_long=True)
def every_call_fails_over_from_a_frozen_node(stage: Stage) -> None:
    indexed = f"{stage.name}/"
    create_index(stage.rival, indexed)
    check_failovers(stage, cases(indexed, stage.name))
    stage.rival.drop_index(indexed, "team")


@scenario(Lane.SECURE, together=True, is_long=True)
def every_call_leaves_a_leader_that_is_stopped_by_a_signal(stage: Stage) -> None:
    """The leader of the first range is also the node that the clients of the HTTP API connect to first."""
    indexed, admin = f"0{stage.name}/", stage.sign_in()
    create_index(admin, indexed)
    ranges = json.loads(SECURE.kvctl("range", "list", "-o", "json"))
    leader = next(each["leader"] for each in ranges if each["keyspace"] == "default") or 1
    endpoints = SECURE.endpoints[leader - 1 :] + SECURE.endpoints[: leader - 1]
    connect = partial(stage.connect, endpoints, authority=AUTHORITY, user="app", password=PASSWORD)
    clients = [connect(driver, attempt_timeout=None) for driver in stage.drivers]
    plan = [(kv, case) for kv in clients for case in cases(indexed, f"0{kv.id}")]
    for kv, case in plan:
        case.prepare(kv, case.args[0])
    SECURE.kvctl("local", "pause", str(leader))
    try:
        check([(case, kv.start(case.command, *case.args)) for kv, case in plan])
    finally:
        SECURE.kvctl("local", "resume", str(leader))
        admin.drop_index(indexed, "team")
