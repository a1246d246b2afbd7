from harness.cluster import PLAIN
from harness.drivers import error_of
from harness.scenario import Lane, scenario
from harness.stage import Stage
from harness.waiting import wait_until

ACQUIRE = r"^POST \S+/acquire|^\S+Lock/Acquire"
SLEEP = 3600
"""A time in seconds that exceeds the default TTL of the drivers."""
TIMEOUTS = ("LOCK_TIMEOUT", "DEADLINE_EXCEEDED")
"""The error codes of a lock wait that times out. The .NET SDK reports it like any other timeout."""


def wait_for_waiters(lock: str, count: int) -> None:
    wait_until(lambda: PLAIN.lock(lock)["waiting"] == count)


@scenario()
def a_lock_excludes_others_and_fences_its_former_holder(stage: Stage) -> None:
    kv, key, name = stage.kv, stage.name, f"{stage.name}/a b"
    fence = kv.lock(name)
    kv.put(key, "", fence=fence)
    assert error_of(stage.rival.lock, name, wait=0).code in TIMEOUTS
    kv.release(name)
    assert "holder" not in PLAIN.lock(name)
    assert stage.rival.lock(name, wait=0)["token"] > fence["token"]
    assert error_of(kv.put, key, "", fence=fence).code == "FENCED"


@scenario()
def the_lock_scope_separates_keyspaces_in_the_same_way_in_all_sdks(stage: Stage) -> None:
    settings = f"DefaultKeyspace=k{stage.name};LockScope=Keyspace"
    PLAIN.send("POST", "keyspaces", {"name": f"k{stage.name}", "ownLocks": False, "ifNotExists": True})
    stage.kv.lock(stage.name)
    stage.connect_string(PLAIN.endpoints, settings).lock(stage.name, wait=0)
    rival = stage.connect_string(PLAIN.endpoints, settings, stage.rival.driver)
    assert error_of(rival.lock, stage.name, wait=0).code in TIMEOUTS


@scenario(is_long=True)
def a_waiter_follows_the_lock_scope_of_a_keyspace_that_was_created_again(stage: Stage) -> None:
    name, keyspace = stage.name, f"k{stage.name}"
    PLAIN.send("POST", "keyspaces", {"name": keyspace, "ownLocks": False, "ifNotExists": True})
    stage.rival.lock(name)
    waiting = stage.connect(keyspace=keyspace).start("lock", name)
    wait_for_waiters(name, 1)
    stage.kv.drop_keyspace(keyspace)
    stage.kv.create_keyspace(keyspace)
    stage.rival.release(name)
    assert waiting.result()["lock"] == f"{name}@{keyspace}"
    assert "holder" not in PLAIN.lock(name)


@scenario(Lane.WAITING)
def a_holder_learns_of_its_loss_when_its_machine_wakes(stage: Stage) -> None:
    kv = stage.connect(driver=stage.start_own_driver())
    kv.lock(stage.name)
    assert kv.notices_sleep(stage.name, SLEEP)


@scenario(Lane.WAITING)
def leaving_the_block_of_a_lost_lock_or_leadership_is_an_error(stage: Stage) -> None:
    kv, election = stage.connect(driver=stage.start_own_driver()), f"{stage.name}/election"
    kv.lock(stage.name)
    kv.campaign(election)
    kv.sleep_machine(SLEEP)
    assert [error_of(kv.release, name).code for name in (stage.name, election)] == ["LEASE_LOST"] * 2


@scenario(Lane.WAITING, is_long=True)
def a_lock_that_is_lost_before_its_response_arrives_is_not_handed_out(stage: Stage) -> None:
    kv = stage.connect_through_proxy(stage.start_own_driver())
    # The .NET SDK repeats an unanswered request every few seconds, which a busy machine leaves it time for.
    responses = [stage.proxy.intercept(ACQUIRE) for _ in range(50)]
    acquiring = kv.start("lock", stage.name, wait=0)
    responses[0].wait()

    # The lock passes on, as it would during the sleep. This comes first, because a client may revoke its lost lease.
    # The rival is already waiting, so that a repeated request cannot overtake it.
    successor = stage.rival.start("lock", stage.name)
    wait_for_waiters(stage.name, 1)
    PLAIN.send("DELETE", f"leases/{PLAIN.lock(stage.name)['holder']['lease']}")
    successor.result()

    kv.sleep_machine(SLEEP)
    for response in responses:
        response.deliver()
    assert error_of(acquiring.result).code in (*TIMEOUTS, "LEASE_NOT_FOUND")


@scenario()
def a_transaction_checks_its_fence(stage: Stage) -> None:
    fence = stage.kv.lock(stage.name)
    stage.kv.transfer(stage.name, f"{stage.name}/target", fence=fence)
    stage.kv.release(stage.name)
    stage.rival.lock(stage.name)
    assert error_of(stage.kv.transfer, stage.name, f"{stage.name}/target", fence=fence).code == "FENCED"


@scenario()
def a_waiter_keeps_its_place_when_its_connection_is_cut(stage: Stage) -> None:
    name = stage.name
    stage.rival.lock(name)
    early = stage.connect_through_proxy()
    first = early.start("lock", name)
    wait_for_waiters(name, 1)
    second = stage.kv.start("lock", name)
    wait_for_waiters(name, 2)
    sent = len(stage.proxy.nodes_of(ACQUIRE))
    stage.proxy.restore()
    wait_until(lambda: first.is_done or len(stage.proxy.nodes_of(ACQUIRE)) > sent)
    stage.rival.release(name)
    wait_until(lambda: first.is_done or second.is_done)
    assert not second.is_done
    token = first.result()["token"]
    early.release(name)
    assert second.result()["token"] > token


@scenario()
def a_wait_that_times_out_gives_up_its_place(stage: Stage) -> None:
    stage.rival.lock(stage.name)
    assert error_of(stage.kv.lock, stage.name, wait=0.3).code in TIMEOUTS
    assert PLAIN.lock(stage.name)["waiting"] == 0


@scenario(lacking="blocking")
def a_cancelled_wait_gives_up_its_place(stage: Stage) -> None:
    stage.rival.lock(stage.name)
    waiting = stage.kv.start("lock", stage.name)
    wait_for_waiters(stage.name, 1)
    stage.kv.cancel()
    assert error_of(waiting.result).code == "CANCELLED"
    assert PLAIN.lock(stage.name)["waiting"] == 0


@scenario()
def an_observer_follows_the_leader_across_a_cut_connection(stage: Stage) -> None:
    observer, leader, name = stage.connect_through_proxy(), stage.kv, stage.name
    leader.campaign(name)
    assert observer.next_leader(name) == "first"
    stage.proxy.restore()
    waiting = observer.start("next_leader", name)
    # Give the observer time to reconnect while the leader is unchanged. It must not report that leader again.
    waiting.finishes_within(1)
    leader.proclaim(name, "second")
    assert waiting.result() == "second"
    leader.release(name)
    assert observer.next_leader(name) is None
