"""A user's program for what the Python SDK has gained since 0.6.0. Later releases must run it without a change. sdks.sh starts it.

usage: program.py    It starts $KVSTORE_SERVER.
It prints one line for each check, and exits with 1 if one failed.
"""

import asyncio
import sys
import threading
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import kvstore
import kvstore.aio
import kvstore.testing
from kvstore import IndexField, JobPolicy, JobRun, KvError, ScheduledJob, Scheduler, op, update

HOUR, PAST, FAR = 3600, datetime(2020, 1, 1, tzinfo=UTC), datetime(2200, 1, 1, tzinfo=UTC)
node = kvstore.testing.TemporaryNode(timeout=120)
connection = node.create_keyspace()
kv = kvstore.Client(connection, attempt_timeout=20)
results = []


@dataclass
class Bill:
    net_total: Decimal
    term: timedelta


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


def refusal(call):
    try:
        call()
    except KvError as error:
        return error
    raise AssertionError("expected a KvError")


@check
def job_ids():
    mails = kv.queue("mails", JobPolicy(ttl=HOUR))
    same((mails.try_enqueue("order-1", "one"), mails.try_enqueue_json("order-1", {}), mails.try_enqueue(job_id="later", payload="x", not_before=FAR)), (True, False, True))
    kv.transaction(lambda tx: (tx.enqueue("mails", "copy", job_id="order-1"), tx.enqueue_json("mails", 2, not_before=FAR, job_id="json")))
    same([each.id for each in kv.commit(then=[op.enqueue("mails", "x", job_id="later"), op.enqueue("mails", "x", not_before=FAR, job_id="op")]).results], [None, "op"])
    with mails.take(wait=60) as job:
        same((job.id, job.text, [mails.cancel(each) for each in ("order-1", "later", "json", "op", "op")]), ("order-1", "one", [False, True, True, True, False]))
        job.complete()
    same((mails.count(), mails.try_enqueue("order-1", "again")), (0, True))


@check
def cron_jobs():
    billing: Scheduler = kv.scheduler("billing", ttl=HOUR)
    first = billing.schedule("leap", "0 3 29 2 *", time_zone="Europe/Berlin", payload="[1]", missed_runs="skip", missed_after=0.001, max_attempts=1, retry_delay=0)
    same((first.month, first.day, billing.pause("leap"), billing.pause("none"), billing.schedule(job_id="once", at=FAR)), (2, 29, True, False, FAR))
    leap, once = billing.jobs()
    same((isinstance(leap, ScheduledJob), leap.id, leap.cron, leap.time_zone, leap.paused, leap.next_run, leap.attempts, leap.last_run, leap.json()), (True, "leap", "0 3 29 2 *", "Europe/Berlin", True, first, 0, None, [1]))
    same((once.cron, once.payload, billing.run_now("leap")), (None, b"", True))
    with billing.take(wait=60) as run:
        same((isinstance(run, JobRun), run.id, run.attempt, run.text), (True, "leap", 1, "[1]"))
        run.fail("no ink")
    leap = next(iter(billing.jobs()))
    same((leap.last_run, leap.last_error, billing.resume("leap"), billing.delete("leap"), billing.delete("leap")), (run.scheduled_for, "no ink", True, True, False))
    billing.schedule("once", at=PAST)
    stop = threading.Event()
    billing.work(lambda run: (run.complete(lambda tx: tx.put("ran", run.scheduled_for.isoformat())), stop.set()), stop=stop)
    same((datetime.fromisoformat(kv.get("ran").text), list(billing.jobs())), (PAST, []))


@check
def shared_records():
    with kvstore.Client(connection, codec=kvstore.JsonCodec(camel_case=True, decimal_numbers=True)) as billing:
        billing.put("bills/1", '{"netTotal":19.90,"term":"30.02:00:00","note":"kept"}', ttl=HOUR)
        term = timedelta(days=30, hours=2)
        same(billing.edit_json("bills/1", lambda bill: Bill(bill.net_total * 2, bill.term), model=Bill), Bill(Decimal("39.80"), term))
        billing.transaction(lambda tx: tx.edit_json("bills/1", lambda bill: setattr(bill, "net_total", bill.net_total + 1), model=Bill))
        same((kv.get_json("bills/1"), kv.get("bills/1").ttl > 0), ({"netTotal": 40.8, "term": "30.02:00:00", "note": "kept"}, True))
        billing.put_json("bills/2", Bill(Decimal("0.10"), term))
        same((kv.get_json("bills/2"), billing.edit_json("none", lambda bill: bill, model=Bill, fence=None)), ({"netTotal": 0.1, "term": "P30DT2H"}, None))


@check
def folded_and_required_fields():
    kv.put_json("u/1", {"email": "Straße@x"})
    email, age = kv.index("u/", "email"), kv.index("u/", "age")
    field = email.create(IndexField("/email", fold=True, required=True), unique=True).fields[0]
    same((field.fold, field.required, email.find("STRASSE@X").key, refusal(lambda: kv.put_json("u/2", {})).reason), (True, True, b"u/1", "NOT_INDEXABLE"))
    age.create(IndexField("/age", "integer"))
    same(age.verify().records_left_out, 1)


@check
def updates_leases_and_watches():
    kv.transaction(lambda tx: [tx.update(key, change) for _ in range(2) for key, change in (("log/last", update.numbered_put("log/entry/", "a")), ("n", update.increment(2)))])
    kv.set_ttl("n", HOUR)
    same((kv.count("log/entry/"), kv.increment("n"), kv.get("n").ttl > 0, kv.increment("n", keep_ttl=False), kv.get("n").ttl), (2, 5, True, 6, None))
    with kv.lease(ttl=HOUR, near_key="config/a") as lease:
        kv.put("config/a", "1", lease=lease.id)
        with kv.watch("config/", initial=True) as changes:
            kv.put("config/b", "2")
            same(([entry.key for entry in changes.initial], changes.next(timeout=60).entry.key), ([b"config/a"], b"config/b"))


@check
def with_asyncio():
    async def main():
        async with kvstore.aio.Client(connection) as client:
            hourly: kvstore.aio.Scheduler = client.scheduler("async", ttl=HOUR)
            await hourly.schedule("once", at=PAST)
            same(([job.id async for job in hourly.jobs()], await client.queue("async").try_enqueue("a", "x"), await client.queue("async").cancel("a")), (["once"], True, True))
            async with hourly.take(wait=60) as run:
                same(run.scheduled_for, PAST)
                await run.complete()
            same(await client.edit_json("u/1", lambda user: user | {"age": 1}, model=dict), {"email": "Straße@x", "age": 1})

    asyncio.run(main())


@check
def own_locks_and_the_reset_of_a_test_node():
    kv.create_keyspace("own", own_locks=True)
    with kvstore.Client(node.connection_string, keyspace="own") as own, own.lock("report", ttl=HOUR) as lock, kv.lock("report", ttl=HOUR, wait=60):
        same(lock.fence.lock, "report@own")
    node.reset()
    same(refusal(lambda: kv.count()).status, 404)


kv.close()
node.stop()
sys.exit(0 if all(results) else 1)
