"""A user's program for the Python SDK of 0.5.0. Later releases must run it without a change. sdks.sh starts it.

usage: program.py ENDPOINTS KEYSPACE    The keyspace must be empty. It prints one line for each check, and exits with 1 if one failed.
"""

import asyncio
import sys
import threading
from datetime import UTC, date, datetime
from decimal import Decimal
from uuid import UUID

import kvstore
from kvstore import Fence, JobPolicy, KvError, Range, op, parse_tuple_key, tuple_key, update, when

endpoints, keyspace = sys.argv[1:]
HOUR = 3600
kv = kvstore.Client(endpoints.split(","), keyspace=keyspace, timeout=60, attempt_timeout=20)
results = []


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
def keys():
    revision = kv.put("greeting", "hello", ttl=HOUR, if_revision=0)
    later = kv.put(b"greeting", b"hi", if_revision=revision, keep_ttl=True)
    entry = kv.get("greeting", consistency="quorum")
    same((entry.key, entry.value, entry.text, entry.mod_revision, entry.create_revision, entry.version, entry.lease), (b"greeting", b"hi", "hi", later, revision, 2, None))
    same(HOUR / 2 < entry.ttl <= HOUR, True)
    same(refusal(lambda: kv.put("greeting", "late", if_revision=revision)).status, 412)
    kv.put(b"odd/\0\xff/../a", b"\xff")
    kv.put_json("doc", {"a": [1]})
    same([each and each.value for each in kv.get_many([b"odd/\0\xff/../a", "none"])], [b"\xff", None])
    same((kv.get_json("doc"), kv.get("doc").json(), kv.get_json("none", 7), kv.get("none", consistency="bounded", max_staleness=60)), ({"a": [1]}, {"a": [1]}, 7, None))
    same((kv.delete("greeting", if_revision=later), kv.delete("greeting")), (True, False))


@check
def scans():
    for key in ("a", "b/1", "b/2", "c"):
        kv.put(f"list/{key}", key)
    same([entry.text for entry in kv.scan("list/", page_size=1)], ["a", "b/1", "b/2", "c"])
    same([entry.key for entry in kv.scan(Range(start="list/b", end="list/c"), reverse=True, limit=1, keys_only=True)], [b"list/b/2"])
    same((list(kv.prefixes("list/", "/")), kv.count("list/"), kv.count(Range(prefix="list/b")), kv.count(Range.single("list/a"))), ([b"list/b/"], 4, 2, 1))


@check
def updates():
    same((kv.increment("stock", 5), kv.increment("stock"), kv.increment("large", 2**62 + 1)), (5, 6, 2**62 + 1))
    error = refusal(lambda: kv.update("stock", update.increment(-9, minimum=0, maximum=10)))
    same((error.code, error.reason, error.status, error.current_value, error.outcome_unknown, error.is_transient, bool(error.detail)), ("FAILED_PRECONDITION", "OUT_OF_BOUNDS", 409, 6, False, False, True))
    same((kv.update("stock", update.keep_min(2)).text, kv.update("stock", update.keep_max(10), ttl=HOUR).text), ("2", "10"))
    same(kv.update("log/last", update.append("log/entry/", "a")).key, b"log/entry/00000000000000000001")
    kv.update("user", update.merge_patch({"name": "Ann"}).with_initial_ttl(HOUR))
    same((kv.update("user", update.json_patch([{"op": "add", "path": "/age", "value": 41}])).json(), kv.get("user").ttl is None), ({"name": "Ann", "age": 41}, False))


@check
def transactions():
    kv.put("seats", "10")
    conditions = [when.integer("seats", ">=", 9), when.exists("seats"), when.missing("none"), when.value("seats", "==", "10"), when.version("seats", "<", 2),
                  when.mod_revision("seats", "!=", 0), when.create_revision("none", "<=", 0)]
    sale = kv.commit(conditions, then=[op.update("seats", update.increment(-2)), op.put("order/1", "2", ttl=HOUR), op.get(Range(prefix="list/"), limit=1, reverse=True), op.count(Range(prefix="list/")), op.delete("list/a")])
    same((sale.succeeded, sale.results[0].entries[0].text, sale.results[2].entries[0].key, sale.results[3].count, sale.results[4].count), (True, "8", b"list/c", 4, 1))
    refused = kv.commit([when.integer("seats", ">", 9)], otherwise=[op.get("seats")])
    same((refused.succeeded, refused.results[0].entries[0].text), (False, "8"))
    seen = []

    def sell(tx: kvstore.Transaction) -> int:
        seen.append(tx.get_json("seats", 0))
        if len(seen) == 1:
            kv.put("seats", "5")
        tx.put_json("seats", seen[-1] - 1)
        tx.put("order/2", "1")
        tx.delete("order/1")
        tx.update("sold", update.increment())
        same(([entry.key for entry in tx.scan("order/", limit=5)], tx.get("order/1")), ([b"order/2"], None))
        return seen[-1] - 1

    same((kv.transaction(sell), seen, kv.get_json("seats"), kv.get_json("sold")), (4, [8, 5], 4, 1))


@check
def tuple_keys():
    values = ("a b", -10, True, 1.5, Decimal("-1.25"), b"\0\xff", UUID(int=1 << 127), date(2026, 3, 1), datetime(2026, 3, 1, 12, tzinfo=UTC))
    text = "t/s:a%20b#i:Y89#b:true#f:bff8000000000000#n:Z7.75#x:00FF#g:80000000-0000-0000-0000-000000000000#d:2026-03-01#t:2026-03-01T12:00:00.0000000Z#"
    same((tuple_key("t", *values), parse_tuple_key(text.encode())), (text, ("t", *values)))


@check
def watches():
    with kv.watch("config/", previous=True) as changes:
        kv.put("config/mode", "fast")
        change = next(changes)
        same((change.type, change.entry.text, change.previous), ("put", "fast", None))
        kv.delete("config/mode")
        change = next(changes)
        same((change.type, change.entry.key, change.previous.text), ("delete", b"config/mode", "fast"))
        token = changes.resume_token
    kv.put("config/next", "1")
    with kv.watch("config/", after=token) as changes:
        # A resumed watch may repeat the last batch.
        same(next(change for change in changes if change.type == "put").entry.key, b"config/next")


@check
def leases_locks_and_elections():
    with kv.lease(ttl=HOUR) as lease:
        kv.put("member", "1", lease=lease.id)
        same((kv.get("member").lease, kv.commit([when.lease("member", lease.id)], then=[op.get("member")]).succeeded, lease.lost), (lease.id, True, False))
    name = f"{keyspace}/python"
    with kv.lock(name, ttl=HOUR) as lock:
        kv.put("report", "1", fence=lock.fence)
        same((lock.fence, lock.lost, refusal(lambda: kv.lock(name, wait=0.1).__enter__()).code), (Fence(name, lock.fence.token), False, "LOCK_TIMEOUT"))
    with kv.lock(name, ttl=HOUR, wait=60):
        same((lock.lost, refusal(lambda: kv.put("report", "2", fence=lock.fence)).code), (True, "FENCED"))
    election = kv.election(f"{name}-boss")
    same(election.leader(), None)
    with election.campaign("ann", ttl=HOUR, wait=60) as leadership:
        leadership.proclaim("bob")
        same((election.leader().token, election.leader().value), (leadership.fence.token, b"bob"))
        same(next(leader for leader in election.observe() if leader and leader.value == b"bob").token, leadership.fence.token)


@check
def queues_and_rate_limits():
    mails = kv.queue("mails", JobPolicy(ttl=HOUR, max_attempts=5, retry_delay=0.001, max_retry_delay=0.001, keyspace_locks=True))
    job_id = mails.enqueue('{"to": "ann"}')
    mails.enqueue("later", not_before=datetime(2200, 1, 1, tzinfo=UTC))
    with mails.take(wait=60) as job:
        same((job.id, job.payload, job.json(), job.attempt, job.lost, job.fence.token > 0), (job_id, b'{"to": "ann"}', {"to": "ann"}, 1, False, True))
        job.fail("no ink")
    stop = threading.Event()

    def send(job: kvstore.Job) -> None:
        stop.set()
        job.complete(lambda tx: tx.put(f"sent/{job.attempt}", job.text))

    mails.work(send, stop=stop)
    with mails.take(wait=0) as job:
        same((job, kv.get_json("sent/2"), mails.count()), (None, {"to": "ann"}, 1))
    first, second = (kv.acquire_permits("sms", limit=3, window=HOUR, permits=2) for _ in range(2))
    same((first.granted, first.remaining, second.granted, second.retry_after > 0), (True, 1, False, True))


@check
def the_client_for_asyncio():
    async def main():
        async with kvstore.aio.Client(endpoints, keyspace=keyspace, credentials=None, tls=None, timeout=60) as client, client.watch("aio/") as changes:
            async def body(tx: kvstore.aio.Transaction):
                tx.put_json("aio/n", await tx.get_json("aio/n", 0) + 1)

            await client.transaction(body)
            same(((await anext(changes)).entry.text, await client.increment("aio/n"), [entry.key async for entry in client.scan("aio/")]), ("1", 2, [b"aio/n"]))
            queue = client.queue("aio", JobPolicy(ttl=HOUR, keyspace_locks=True))
            await queue.enqueue("job")
            async with client.lock(f"{keyspace}/aio", ttl=HOUR) as lock, queue.take(wait=60) as job:
                await job.complete(body)
                same((await client.get_json("aio/n"), await client.delete("aio/n", fence=lock.fence), await queue.count()), (3, True, 0))

    asyncio.run(main())


kv.close()
sys.exit(0 if all(results) else 1)
