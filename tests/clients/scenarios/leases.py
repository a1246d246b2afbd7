"""Scenarios for the guarantees of leases, which also apply to the locks, leaderships and jobs that use a lease."""

import json
import signal
import time
from typing import Any

from harness.cluster import PLAIN
from harness.drivers import Call, Client, ClientError, error_of
from harness.requests import GRANT, JOB_START, RENEWAL, read_of
from harness.scenario import Lane, scenario
from harness.stage import PATIENT, Stage
from harness.waiting import growing, wait_until


def held(call: Call) -> Any:
    """Returns the lease, lock or job that a call acquired, or None if its lease expired first on a busy machine."""
    try:
        return call.result()
    except ClientError as error:
        # An SDK that has lost several leases in a row reports a timeout.
        if error.code not in ("LEASE_NOT_FOUND", "LEASE_LOST") and "lease expired" not in error.message:
            raise
        return None


def wait_until_free(lock: str) -> None:
    wait_until(lambda: "holder" not in PLAIN.lock(lock))


@scenario(Lane.WAITING)
def everything_that_is_held_is_renewed_many_times(stage: Stage) -> None:
    kv = stage.kv
    for ttl in growing(3):
        names = {command: f"{stage.name}-{command}-{ttl}" for command in ["lease", "lock", "campaign", "take"]}
        kv.enqueue(names["take"], "job")
        # Acquire and release a lease first, to check that the client restarts its renewals after holding no lease.
        kv.lease("previous")
        kv.release("previous")
        lease, *locks = [held(call) for call in [kv.start(command, name, ttl=ttl) for command, name in names.items()]]
        if not (lease and all(locks)):
            continue
        end = time.monotonic() + 3 * ttl
        while time.monotonic() < end and not any(map(kv.lost, names.values())):
            time.sleep(0.5)
        tokens = [PLAIN.lock(lock["lock"]).get("holder", {}).get("token") for lock in locks]
        revision = held(kv.start("put", stage.name, "", lease=lease))
        if not any(map(kv.lost, names.values())):
            assert tokens == [str(lock["token"]) for lock in locks]
            assert revision
            return


@scenario(Lane.WAITING)
def a_lease_is_renewed_through_another_node_if_its_node_freezes(stage: Stage) -> None:
    kv, proxy = stage.connect_through_proxy(attempt_timeout=None), stage.proxy
    for ttl in growing(4):
        proxy.restore()
        name, earlier = str(ttl), len(proxy.nodes_of(RENEWAL))
        if not held(kv.start("lease", name, ttl=ttl)):
            continue
        while len(renewals := proxy.nodes_of(RENEWAL)) == earlier and not kv.lost(name):
            time.sleep(0.1)
        proxy.freeze(*renewals[-1:])
        end = time.monotonic() + 1.5 * ttl
        while time.monotonic() < end and not kv.lost(name):
            time.sleep(0.5)
        if not kv.lost(name):
            return


def open_idle_connections(stage: Stage, kv: Client) -> None:
    """Overlaps ten reads, each of which leaves an HTTP/1.1 connection in the client's pool."""
    reads = []
    for _ in range(10):
        response = stage.proxy.intercept(read_of(stage.name))
        reads.append((response, kv.start("get", stage.name)))
        response.wait()
    for response, _ in reads:
        response.deliver()
    for _, call in reads:
        call.result()


@scenario(Lane.WAITING, is_long=True)
def a_lock_and_a_watch_outlast_connections_that_a_load_balancer_forgets(stage: Stage) -> None:
    for ttl in growing(4):
        kv, name = stage.connect(stage.proxy.endpoints[:1], attempt_timeout=None), f"{stage.name}-{ttl}"
        key = f"{name}/key"
        kv.watch(key)
        if kv.driver.flavour != "dotnet":
            open_idle_connections(stage, kv)
        if not (lock := held(kv.start("lock", name, ttl=ttl))):
            continue
        stage.proxy.forget()
        stage.rival.put(key, "value")
        end = time.monotonic() + 1.5 * ttl
        while time.monotonic() < end and not kv.lost(name):
            time.sleep(0.5)
        token = PLAIN.lock(name).get("holder", {}).get("token")
        if not kv.lost(name):
            assert token == str(lock["token"])
            assert kv.next_change(key) == ["put", key, "value", None]
            return


@scenario()
def releasing_a_lease_deletes_its_keys(stage: Stage) -> None:
    unused = stage.kv.lease("unused")
    stage.kv.release("unused")
    assert error_of(stage.kv.put, stage.name, "", lease=unused).code == "LEASE_NOT_FOUND"
    lease = stage.kv.lease("lease")
    stage.kv.put(stage.name, "", lease=lease)
    assert [stage.kv.lost("lease"), stage.kv.count(stage.name)] == [False, 1]
    stage.kv.release("lease")
    assert error_of(stage.kv.put, f"{stage.name}/late", "", lease=lease).code == "LEASE_NOT_FOUND"
    assert stage.kv.count(stage.name) == 0


@scenario(is_long=True)
def a_lease_is_granted_in_the_group_of_a_key(stage: Stage) -> None:
    keyspace = f"k{stage.name}"
    stage.kv.create_keyspace(keyspace)
    inside = stage.connect(keyspace=keyspace)
    # In the keyspace "default", these keys lie in different groups. The upper bits of a lease id are its group.
    groups = {int(inside.lease_near(key), 16) >> 43 for key in "ahoz"}
    ranges = json.loads(PLAIN.kvctl("range", "list", "-o", "json"))
    assert groups == {each["group"] for each in ranges if each["keyspace"] == keyspace}
    stage.kv.drop_keyspace(keyspace)


@scenario(Lane.WAITING, is_long=True)
def a_revoked_lease_is_lost_before_its_ttl_has_passed(stage: Stage) -> None:
    for ttl in growing(3):
        started = time.monotonic()
        if lease := held(stage.kv.start("lease", str(ttl), ttl=ttl)):
            PLAIN.send("DELETE", f"leases/{lease}")
            while not stage.kv.lost(str(ttl)) and time.monotonic() - started < ttl:
                time.sleep(0.1)
            if time.monotonic() - started < 0.9 * ttl:
                return


def check_that_the_holder_learns_first(stage: Stage, command: str) -> None:
    """Checks that a holder notices the loss of its lock before the cluster frees the lock.

    The proxy delays the response that starts the TTL, and cuts the holder off as soon as it has the lock.
    """
    for ttl in growing(6):
        kv, name = stage.connect_through_proxy(), f"{stage.name}-{ttl}"
        stage.rival.enqueue(name, "job")
        grant = stage.proxy.intercept(GRANT)
        acquiring = kv.start(command, name, ttl=ttl)
        grant.wait()
        # The delay is too short for a renewal to be due.
        time.sleep(0.3 * ttl)
        grant.deliver()
        if lock := held(acquiring):
            stage.proxy.freeze()
            wait_until_free(lock["lock"])
            assert kv.lost(name)
            return


@scenario(Lane.WAITING)
def the_holder_of_a_lock_learns_of_its_loss_first(stage: Stage) -> None:
    check_that_the_holder_learns_first(stage, "lock")


@scenario(Lane.WAITING, is_long=True)
def the_holder_of_a_job_learns_of_its_loss_first(stage: Stage) -> None:
    check_that_the_holder_learns_first(stage, "take")


@scenario(Lane.WAITING, lacking="dotnet", is_long=True)
def a_take_without_a_wait_is_repeated_if_its_lease_expires_on_the_way(stage: Stage) -> None:
    """The .NET SDK renews the lease while it waits for the response, and PausedHolderTests covers its losses."""
    kv, queue = stage.connect_through_proxy(), stage.name
    job_id = stage.rival.enqueue(queue, "job")
    start = stage.proxy.intercept(JOB_START)
    taking = kv.start("take", queue, ttl=10)
    start.wait()

    wait_until_free(f"queue/{queue}/jobs/{job_id}")
    start.deliver()

    assert taking.result(), "The take reported an empty queue."


@scenario(Lane.WAITING, is_long=True)
def a_paused_worker_has_lost_its_job_and_cannot_complete_it(stage: Stage) -> None:
    kv, queue = stage.connect(driver=stage.start_own_driver()), stage.name
    kv.enqueue(queue, "job")
    # An attempt waits, because the cluster may still hold the lock of the previous attempt.
    job = next(filter(None, (held(kv.start("take", queue, ttl=ttl, wait=PATIENT)) for ttl in growing(2))))
    kv.driver.process.send_signal(signal.SIGSTOP)
    wait_until_free(job["lock"])
    assert stage.rival.take(queue, wait=PATIENT)["attempt"] > job["attempt"]
    # Queue this command while the process is stopped, so that it runs as soon as the process resumes.
    lost = kv.start("lost", queue)
    kv.driver.process.send_signal(signal.SIGCONT)
    assert lost.result()
    assert error_of(kv.complete, queue).code == "FENCED"
    stage.rival.complete(queue)
    assert kv.get(f"{queue}/done") == "1"
