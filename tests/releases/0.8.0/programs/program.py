"""A user's program for what the Python SDK has gained since 0.7.0. Later releases must run it without a change. sdks.sh starts it.

usage: program.py    It starts $KVSTORE_SERVER.
It prints one line for each check, and exits with 1 if one failed.
"""

import asyncio
import sys
from dataclasses import dataclass
from datetime import UTC, datetime

import kvstore
import kvstore.aio
import kvstore.testing
from kvstore import IndexField, JobFailure

HOUR, PAST, FAR = 3600, datetime(2020, 1, 1, tzinfo=UTC), datetime(2200, 1, 1, tzinfo=UTC)
node = kvstore.testing.TemporaryNode(timeout=120)
connection = node.create_keyspace()
kv = kvstore.Client(connection, attempt_timeout=20)
results = []


@dataclass
class Line:
    item: str
    count: int


@dataclass
class Order:
    lines: list[Line]


def check(body):
    name = body.__name__.replace("_", " ")
    try:
        body()
        print(f"ok    Python: {name}")
        results.append(True)
    except Exception as error:
        print(f"FAIL  Python: {name}: {error!r}")
        results.append(False)


def same(actual, expected):
    if actual != expected:
        raise AssertionError(f"expected {expected!r}, got {actual!r}")


@check
def per_tenant_indexes():
    login = kv.index("org/", "login")
    field = login.create(IndexField.tenant(1, subprefix="users/"), "/login", unique=True).fields[0]
    for key in ("acme/users/1", "zeta/users/1", "acme/files/1"):
        kv.put_json(f"org/{key}", {"login": "ann"})
    same((field.type, field.segments, field.subprefix, login.count("acme"), login.find("zeta", "ann").key), ("tenant", 1, "users/", 1, b"org/zeta/users/1"))


@check
def job_ids_in_transactions():
    same(kv.transaction(lambda tx: [tx.try_enqueue("mails", "a", "x"), tx.try_enqueue_json("mails", "b", {}, not_before=FAR)]), [True, True])
    status = kv.queue("mails").status()
    same((kv.transaction(lambda tx: tx.try_enqueue("mails", "b", "copy")), status.ready, status.delayed), (False, 1, 1))


@check
def day_match_and_failures():
    days, once = kv.scheduler("days"), kv.scheduler("once", ttl=HOUR)
    days.schedule("job", "0 0 13 * 5", day_match="either")
    same([(job.cron, job.day_match, job.schedule_error) for job in days.jobs()], [("0 0 13 * 5", "either", None)])
    once.schedule("job", at=PAST, payload="order", max_attempts=1)
    with once.take(wait=60) as run:
        run.fail("no ink")
    failures: list[JobFailure] = list(once.failures())
    same([(each.id, each.payload, each.scheduled_for, each.attempts, each.reason) for each in failures], [("job", b"order", PAST, 1, "no ink")])


@check
def undeclared_fields_follow_their_element():
    kv.put_json("order", {"lines": [{"item": "pen", "count": 1, "price": 2}]})
    kv.edit_json("order", lambda _: Order([Line("ink", 1), Line("pen", 3)]), model=Order)
    same(kv.get_json("order"), {"lines": [{"item": "ink", "count": 1}, {"item": "pen", "count": 3, "price": 2}]})


@check
def with_asyncio():
    async def main():
        async with kvstore.aio.Client(connection) as client:
            same(([each.id async for each in client.scheduler("once").failures()], await client.transaction(lambda tx: tx.try_enqueue("mails", "a", "copy"))), (["job"], False))

    asyncio.run(main())


kv.close()
node.stop()
sys.exit(0 if all(results) else 1)
