import time
from contextlib import closing
from datetime import UTC, datetime

from harness.cluster import AUTHORITY, PASSWORD, PLAIN, SECURE
from harness.drivers import ClientError, error_of
from harness.maintenance import MaintenancePage
from harness.scenario import Lane, scenario
from harness.stage import Stage
from harness.waiting import wait_until

HOUR = 3600
WAIT, NO_JOB = r"^GET \S+/wait", r"^HTTP/1.1 204 "
LEAP_DAY = "0 3 29 2 *"
"""A schedule that is unlikely to become due during a test."""


def sharing_keyspace(name: str) -> str:
    PLAIN.send("POST", "keyspaces", {"name": name, "ownLocks": False, "ifNotExists": True})
    return name


@scenario(is_long=True)
def a_queue_keeps_the_lock_scope_of_its_first_worker(stage: Stage) -> None:
    keyspace = sharing_keyspace(f"k{stage.name}")
    for own, other, suffix in [("Keyspace", "Cluster", f"@{keyspace}"), ("Cluster", "Keyspace", "")]:
        queue, settings = f"{stage.name}{own}", f"DefaultKeyspace={keyspace};LockScope="
        kv = stage.connect_string(PLAIN.endpoints, settings + own)
        job = kv.enqueue(queue, "job")
        assert kv.take(queue)["lock"] == f"queue/{queue}/jobs/{job}{suffix}"
        assert stage.connect_string(PLAIN.endpoints, settings + other, stage.rival.driver).take(queue) is None


@scenario()
def a_new_keyspace_separates_its_locks_for_all_clients(stage: Stage) -> None:
    name, keyspace = stage.name, f"k{stage.name}"
    stage.kv.create_keyspace(keyspace)
    staging = stage.connect(keyspace=keyspace)
    for kv in (stage.kv, staging):
        kv.enqueue(name, "job")
        assert kv.take(name)
    assert staging.lock(f"{name}l")["lock"] == f"{name}l@{keyspace}"
    assert staging.campaign(f"{name}e")["lock"] == f"{name}e@{keyspace}"
    rival = stage.connect_string(PLAIN.endpoints, f"DefaultKeyspace={keyspace};LockScope=Cluster", stage.rival.driver)
    assert [rival.take(name), rival.next_leader(f"{name}e")] == [None, "first"]
    assert [line for line in staging.logs() if keyspace in line] == []


@scenario(Lane.SECURE, together=True, is_long=True)
def a_node_that_has_missed_a_new_keyspace_reports_its_own_locks(stage: Stage) -> None:
    """The requests wait at a paused node, so they race with its copy of the new cluster map."""
    keyspace = f"k{stage.name}"
    secure = {"authority": AUTHORITY, "user": "app", "password": PASSWORD, "keyspace": keyspace}
    clients = [stage.connect(SECURE.endpoints[2:], driver, **secure) for driver in stage.drivers]
    SECURE.kvctl("local", "pause", "3")
    try:
        SECURE.kvctl("keyspace", "create", keyspace)
        calls = [kv.start("lock", f"{stage.name}{kv.id}") for kv in clients]
    finally:
        SECURE.kvctl("local", "resume", "3")
    assert [call.result()["lock"] for call in calls] == [f"{stage.name}{kv.id}@{keyspace}" for kv in clients]


@scenario(lacking="dotnet")
def the_404_of_a_proxy_does_not_decide_the_lock_scope(stage: Stage) -> None:
    page = stage.cleanup.enter_context(closing(MaintenancePage("text/html", b"<p>No backend</p>", 404)))
    assert error_of(stage.connect([page.endpoint], keyspace="app").lock, stage.name).code == "INTERNAL"
    assert set(page.paths) - {"/v1/nodes"} == {"/v1/keyspaces/app/settings"}


@scenario(is_long=True)
def a_client_notices_that_its_keyspace_was_created_again_with_own_locks(stage: Stage) -> None:
    keyspace = f"k{stage.name}"
    stage.kv.create_keyspace_with_shared_locks(keyspace)
    kv = stage.connect(keyspace=keyspace)
    assert kv.lock(stage.name)["lock"] == stage.name
    stage.kv.drop_keyspace_keeping_grants(keyspace)
    stage.kv.create_keyspace(keyspace)
    assert kv.lock(f"{stage.name}l")["lock"] == f"{stage.name}l@{keyspace}"


@scenario(is_long=True)
def a_client_warns_once_of_locks_that_keyspaces_share(stage: Stage) -> None:
    for command in ("lock", "take"):
        keyspace = sharing_keyspace(f"{command}{stage.name}")
        kv = stage.connect(keyspace=keyspace)
        for name in (f"{keyspace}a", f"{keyspace}b"):
            kv.enqueue(name, "job")
            getattr(kv, command)(name)
        assert len([line for line in kv.logs() if keyspace in line and "LockScope=Keyspace" in line]) == 1


@scenario(lacking="blocking")
def a_completion_that_is_not_awaited_commits_or_fails_its_job(stage: Stage) -> None:
    kv, queue = stage.kv, stage.name
    # .NET cannot distinguish a call that fails before the handler returns from one whose error the handler has caught.
    failing = [] if stage.drivers[0].flavour == "dotnet" else ["bad"]
    for payload in ["good", *failing]:
        kv.enqueue(queue, payload)
    kv.work_without_awaiting(queue, 1 + len(failing))
    assert [kv.get(f"{queue}/done"), kv.count_jobs(queue)] == ["1", 0]
    assert [[letter[1], "no ink" in letter[3]] for letter in kv.dead_letters(queue)] == [[bad, True] for bad in failing]


@scenario()
def a_handler_that_catches_a_failed_completion_completes_its_job(stage: Stage) -> None:
    kv, queue = stage.kv, stage.name
    kv.enqueue(queue, "caught")
    assert kv.work(queue, deliveries=1, max_attempts=1) == [["caught", 1]]
    assert [kv.count_jobs(queue), kv.dead_letters(queue)] == [0, []]


@scenario(Lane.WAITING, lacking="dotnet")
def an_idle_worker_waits_without_taking(stage: Stage) -> None:
    """The .NET SDK waits with a watch. Only answered takes count, because a take that a node refuses is retried."""
    kv, queue, proxy = stage.connect_through_proxy(), stage.name, stage.proxy
    working = kv.start("work", queue)
    wait_until(lambda: len(proxy.nodes_of(WAIT)) > 1 or len(proxy.senders_of(NO_JOB)) > 1)
    takes = len(proxy.senders_of(NO_JOB))
    stage.rival.enqueue(queue, "plain")
    wait_until(lambda: stage.rival.count_jobs(queue) == 0)
    kv.stop_work()
    assert [working.result(), takes] == [[["plain", 1]], 1]


@scenario()
def a_job_id_refuses_a_duplicate_and_cancels_a_waiting_job(stage: Stage) -> None:
    kv, queue = stage.kv, stage.name
    assert kv.try_enqueue(queue, "a b", "first", delay=HOUR)
    assert not stage.rival.try_enqueue(queue, "a b", "")
    assert [kv.take(queue), kv.cancel_job(queue, "a b"), kv.cancel_job(queue, "a b")] == [None, True, False]
    kv.enqueue_in_transaction(queue, "a b", "second")
    assert kv.take(queue, wait=HOUR, retry_delay=HOUR)["payload"] == "second"
    assert [kv.try_enqueue(queue, "a b", ""), kv.cancel_job(queue, "a b")] == [False, False]
    kv.fail(queue, "broken")
    assert [kv.try_enqueue(queue, "a b", ""), stage.rival.cancel_job(queue, "a b")] == [False, True]
    for _ in range(2):
        assert kv.try_enqueue(queue, "a b", "again")
        kv.take(queue, wait=HOUR)
        kv.complete(queue)
    assert [kv.count_jobs(queue), error_of(kv.try_enqueue, queue, "17", "").code] == [0, "INVALID_ARGUMENT"]


@scenario()
def a_transaction_learns_that_a_job_id_is_in_use(stage: Stage) -> None:
    kv, queue = stage.kv, stage.name
    for job in ["dead", "requeued"]:
        kv.try_enqueue(queue, job, "")
        kv.take(queue, wait=HOUR, max_attempts=1)
        kv.fail(queue, "broken")
    assert kv.retry_dead_letter(queue, "requeued")
    kv.try_enqueue(queue, "delayed", "", delay=HOUR)
    added = kv.try_enqueue_in_transaction(queue, ["dead", "requeued", "delayed", "new", "new"])
    assert [added, kv.count_jobs(queue)] == [[False, False, False, True, False], 3]


@scenario()
def a_completion_enqueues_a_successor_with_its_own_id(stage: Stage) -> None:
    kv, queue = stage.kv, stage.name
    kv.try_enqueue(queue, "a b", "first")
    kv.take(queue, wait=HOUR)
    try:
        added = kv.complete_with_successors(queue, ["a b", "a b"])
    except ClientError as error:
        raise AssertionError("The completion must commit.") from error
    assert [added, kv.count_jobs(queue)] == [[True, False], 1]
    successor = kv.take(queue, wait=HOUR)
    assert [successor["payload"], successor["attempt"]] == ["job", 1]


@scenario(lacking="dotnet")
def a_transaction_fails_if_the_id_of_its_job_is_in_use(stage: Stage) -> None:
    """The .NET SDK has only the call that returns whether the id is free."""
    kv, queue = stage.kv, stage.name
    kv.enqueue_in_transaction(queue, "order-17", "first")
    while_waiting = error_of(kv.enqueue_in_transaction, queue, "order-17", "second")
    kv.take(queue, wait=HOUR, max_attempts=1)
    kv.fail(queue, "broken")
    while_dead = error_of(kv.enqueue_in_transaction, queue, "order-17", "third")
    assert [while_waiting.reason, while_dead.reason, kv.get(queue)] == ["ALREADY_EXISTS", "ALREADY_EXISTS", "first"]


@scenario(lacking="dotnet")
def a_commit_proceeds_without_its_job_only_on_request(stage: Stage) -> None:
    kv, queue = stage.kv, stage.name
    assert [kv.commit_job(queue, "a", False), kv.commit_job(queue, "b", True)] == ["a", "b"]
    assert [error_of(kv.commit_job, queue, "a", False).reason, kv.get(queue)] == ["ALREADY_EXISTS", "b"]
    assert [kv.commit_job(queue, "a", True), kv.get(queue), kv.count_jobs(queue)] == [None, "a", 2]


@scenario()
def the_failure_of_a_one_off_job_is_listed_until_it_is_deleted(stage: Stage) -> None:
    kv, name = stage.kv, stage.name
    kv.schedule_once(name, "refund", 5000, "order 17")
    kv.take_run(name, wait=HOUR)
    kv.fail_run(name, "no account")
    assert [kv.scheduled_jobs(name), kv.failed_runs(name)] == [[], [["refund", "order 17", 5000, 1, "no account"]]]
    kv.delete_job(name, "refund")
    assert kv.failed_runs(name) == []


@scenario()
def a_cron_job_is_listed_paused_and_run_now(stage: Stage) -> None:
    kv, name = stage.kv, stage.name
    due = kv.schedule(name, "report", LEAP_DAY, time_zone="Asia/Tokyo")
    assert f"{datetime.fromtimestamp(due / 1000, UTC):%m-%d %H:%M}" == "02-28 18:00"
    assert [kv.pause_job(name, "report"), kv.pause_job(name, "missing"), kv.take_run(name)] == [True, False, None]
    assert stage.rival.scheduled_jobs(name) == [["report", LEAP_DAY, "Asia/Tokyo", True, due, None, None]]

    kv.run_job_now(name, "report")
    run = kv.take_run(name, wait=HOUR)
    assert [run["id"], run["attempt"], stage.rival.take_run(name)] == ["report", 1, None]
    kv.fail_run(name, "no ink")
    assert kv.resume_job(name, "report")
    assert kv.scheduled_jobs(name)[0][3:] == [False, due, run["scheduled_for"], "no ink"]

    stage.rival.run_job_now(name, "report")
    assert [kv.work_one_run(name), kv.get(f"{name}/done"), kv.scheduled_jobs(name)[0][6]] == ["report", "1", None]
    assert [kv.delete_job(name, "report"), kv.scheduled_jobs(name)] == [True, []]


@scenario()
def a_cron_job_can_match_either_day_field_and_needs_a_choice(stage: Stage) -> None:
    kv, name, cron = stage.kv, stage.name, "0 0 29 2 5"
    option = {"dotnet": "DayMatch", "typescript": "dayMatch"}.get(stage.drivers[0].flavour, "day_match")
    assert option in error_of(kv.schedule_days, name, name, cron, None).message
    assert "AWS" in error_of(kv.schedule_days, name, name, "0 12 * * ? *", None).message

    both, either = (kv.schedule_days(name, f"{name}{match}", cron, match) for match in ("both", "either"))
    assert both > either
    assert kv.schedule_days(name, f"{name}both", cron, None) == both
    assert kv.schedule_states(name) == [[cron, "both", None], [cron, "either", None]]
    assert any(option in line and f"'{name}both'" in line for line in kv.logs())


@scenario()
def a_cron_job_that_cannot_be_scheduled_is_listed_as_such(stage: Stage) -> None:
    kv, name, key = stage.kv, stage.name, f"scheduler/{stage.name}/jobs/report"
    kv.schedule(name, "report", LEAP_DAY, time_zone="Asia/Calcutta")
    kv.put(key, kv.get(key).replace("Asia/Calcutta", "Mars/Olympus"))
    assert "Mars/Olympus" in (kv.schedule_states(name)[0][2] or "")
    kv.schedule(name, "report", LEAP_DAY)
    assert kv.schedule_states(name) == [[LEAP_DAY, None, None]]


@scenario(Lane.WAITING)
def the_runs_that_are_due_outlast_a_change_of_the_cron_expression(stage: Stage) -> None:
    kv, name = stage.kv, stage.name
    first = kv.schedule(name, "tick", "* * * * * *", runs_all=True)
    wait_until(lambda: time.time() * 1000 > first + 1000)
    kv.schedule(name, "tick", LEAP_DAY, runs_all=True)
    for due in (first, first + 1000):
        assert (kv.take_run(name) or {}).get("scheduled_for") == due
        kv.fail_run(name, "next")
