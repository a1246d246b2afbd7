import itertools

from harness.cluster import PLAIN
from harness.drivers import Client, ClientError, error_of
from harness.requests import JOB_START
from harness.scenario import scenario
from harness.stage import Stage
from harness.waiting import wait_until

HOUR = 3600


def fill_to_quota(kv: Client) -> None:
    for number in itertools.count():
        try:
            kv.put(f"{number:010}", "")
        except ClientError as error:
            if error.code != "QUOTA_EXCEEDED":
                raise
            return


@scenario()
def a_worker_completes_jobs_and_retries_failures(stage: Stage) -> None:
    kv, queue = stage.kv, stage.name
    for payload in ["plain", "flaky"]:
        stage.rival.enqueue(queue, payload)
    assert sorted(kv.work(queue, deliveries=3)) == [["flaky", 1], ["flaky", 2], ["plain", 1]]
    assert [kv.count_jobs(queue), kv.get(f"{queue}/done")] == [0, "1"]


@scenario()
def a_stopping_worker_keeps_the_attempt_of_a_job_that_reached_no_handler(stage: Stage) -> None:
    kv, queue = stage.connect_through_proxy(), stage.name
    stage.rival.enqueue(queue, "plain")
    start = stage.proxy.intercept(JOB_START)
    working = kv.start("work", queue, max_attempts=1)
    start.wait()
    kv.stop_work()
    start.deliver()
    if working.result() != [["plain", 1]]:
        assert (stage.rival.take(queue, max_attempts=1) or {}).get("attempt") == 1


@scenario(lacking="blocking")
def a_cancelled_take_keeps_the_attempt_of_its_job(stage: Stage) -> None:
    kv, queue = stage.connect_through_proxy(), stage.name
    stage.rival.enqueue(queue, "job")
    start = stage.proxy.intercept(JOB_START)
    taking = kv.start("take", queue, ttl=60, wait=HOUR)
    start.wait()
    kv.cancel()
    start.deliver()
    assert error_of(taking.result).code == "CANCELLED"
    assert wait_until(lambda: stage.rival.take(queue))["attempt"] == 1


@scenario()
def an_abandoned_job_returns_at_once_only_after_its_first_attempt(stage: Stage) -> None:
    kv, queue = stage.kv, stage.name
    assert kv.take(queue) is None
    kv.enqueue(queue, "job")
    for attempt in (1, 2):
        assert (kv.take(queue, retry_delay=HOUR) or {}).get("attempt") == attempt
        kv.release(queue)
    assert [kv.take(queue), kv.count_jobs(queue)] == [None, 1]


@scenario()
def a_delayed_job_is_not_delivered_early(stage: Stage) -> None:
    stage.kv.enqueue(stage.name, "later", delay=HOUR)
    assert [stage.rival.take(stage.name), stage.kv.queue_status(stage.name)] == [None, [0, 1, 0]]
    stage.kv.enqueue(stage.name, "soon", delay=0.01)
    assert stage.kv.take(stage.name, wait=HOUR)["payload"] == "soon"


@scenario()
def a_failed_job_waits_for_its_retry_delay(stage: Stage) -> None:
    stage.kv.enqueue(stage.name, "job")
    stage.kv.take(stage.name, retry_delay=HOUR)
    stage.kv.fail(stage.name, "broken")
    assert [stage.rival.take(stage.name), stage.kv.count_jobs(stage.name)] == [None, 1]


@scenario(is_long=True)
def the_retry_delay_holds_at_the_quota(stage: Stage) -> None:
    keyspace, queue = f"k{stage.name}", stage.name
    PLAIN.send("POST", "keyspaces", {"name": keyspace, "quotaBytes": 200, "ifNotExists": True})
    kv = stage.connect(keyspace=keyspace)
    kv.enqueue(queue, "job")
    fill_to_quota(kv)
    kv.take(queue, retry_delay=HOUR)
    kv.fail(queue, "broken")
    kv.release(queue)
    assert [kv.take(queue), kv.count_jobs(queue)] == [None, 1]


@scenario()
def dead_letters_are_listed_retried_and_deleted(stage: Stage) -> None:
    kv, queue = stage.kv, stage.name

    def fail_next_job() -> None:
        assert kv.take(queue, max_attempts=1)["attempt"] == 1
        kv.fail(queue, "broken")

    ids = []
    for payload in "abc":
        ids.append(kv.enqueue(queue, payload))
        fail_next_job()
    assert kv.dead_letters(queue) == [[ids[index], payload, 1, "broken"] for index, payload in enumerate("abc")]
    assert [kv.delete_dead_letter(queue, ids[0]), kv.retry_dead_letter(queue, ids[0])] == [True, False]
    assert [kv.retry_dead_letter(queue, ids[1]), kv.queue_status(queue)] == [True, [1, 0, 1]]
    assert kv.retry_dead_letters(queue) == 1
    fail_next_job()
    assert [kv.delete_dead_letters(queue), kv.queue_status(queue)] == [1, [1, 0, 0]]
