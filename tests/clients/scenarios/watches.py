from functools import partial

from harness.cluster import PLAIN
from harness.drivers import Client, ClientError, error_of
from harness.requests import watch_of
from harness.scenario import Lane, scenario
from harness.stage import Stage
from harness.waiting import wait_until


@scenario()
def another_sdk_resumes_a_watch(stage: Stage) -> None:
    kv, key, value = stage.kv, stage.name, "a\n\nb\u2028"
    stage.rival.watch(key)
    kv.put(key, value)
    assert stage.rival.next_change(key) == ["put", key, value, None]
    kv.delete(key)
    kv.watch(key, after=stage.rival.resume_token(key))
    kv.put(key, "later")
    assert kv.next_change(key) == ["delete", key, "", value]


@scenario()
def a_watch_has_no_gap_and_no_duplicate_when_its_connection_is_cut(stage: Stage) -> None:
    kv, key = stage.connect_through_proxy(), stage.name
    kv.watch(key)
    # The first disconnection precedes any event, so the watch must resume from the position at which it started.
    for _ in range(3):
        stage.proxy.take_down()
        missed = stage.rival.increment(key)
        stage.proxy.restore()
        change = kv.start("next_change", key)
        # Keep writing, so that a watch that has skipped the missed event fails the assertion instead of hanging.
        while not change.finishes_within(0.2):
            stage.rival.increment(key)
        last = int(stage.rival.get(key))
        assert change.result()[2] == str(missed)
        for value in range(missed + 1, last + 1):
            assert kv.next_change(key)[2] == str(value)


@scenario(Lane.WAITING)
def a_watch_leaves_a_frozen_node_for_another(stage: Stage) -> None:
    kv, key = stage.connect_through_proxy(attempt_timeout=None), stage.name
    marker = "mmmmmm|bW1tbW1t"  # The value as text or in base64.

    def start_settled_watch() -> list[int]:
        """Returns the nodes of all watch requests, or none if the client was moving the watch to a nearer node."""
        kv.watch(key)
        earlier = len(stage.proxy.senders_of(marker))
        stage.rival.put(key, "mmmmmm")
        kv.next_change(key)
        asked = stage.proxy.nodes_of(watch_of(key))
        if set(stage.proxy.senders_of(marker)[earlier:]) == {asked[-1]}:
            return asked
        kv.close_watch(key)
        return []

    before = wait_until(start_settled_watch)
    stage.proxy.freeze(before[-1])
    stage.rival.put(key, "value")
    assert kv.next_change(key)[2] == "value"

    # The choice of the .NET SDK also depends on its probes of the other nodes, so WatchFailoverTests checks it.
    if kv.driver.flavour != "dotnet":
        after = stage.proxy.nodes_of(watch_of(key))[len(before) :]
        assert after[0] != before[-1], f"the watch asked {before} before the freeze, and then {after}"


@scenario(Lane.WAITING)
def a_watch_reports_why_a_key_was_deleted(stage: Stage) -> None:
    kv, key = stage.kv, stage.name
    kv.watch(key)
    start = kv.resume_token(key)
    kv.put(key, "deleted", ttl=3600)
    kv.delete(key)
    kv.put(key, "expires", ttl=1)
    live = [kv.next_cause(key) for _ in range(4)]
    kv.put(key, "leased", lease=kv.lease("session"))
    kv.release("session")
    live += [kv.next_cause(key) for _ in range(2)]

    causes = [None, "expired", "leaseEnded"]
    assert live == [change for cause in causes for change in (["put", None], ["delete", cause])]
    stage.rival.watch(key, after=start)
    assert [stage.rival.next_cause(key) for _ in live] == live


@scenario()
def a_waiting_watch_can_be_closed(stage: Stage) -> None:
    stage.kv.watch(stage.name)
    waiting = stage.kv.start("next_change", stage.name)
    stage.kv.close_watch(stage.name)
    stage.kv.put(stage.name, "too late")
    assert waiting.result() is None


@scenario(is_long=True)
def a_large_change_reaches_a_slow_consumer_whole(stage: Stage) -> None:
    values = [letter * 150_000 for letter in "aé😀"]
    stage.kv.watch(stage.name)
    for value in values:
        stage.kv.put(stage.name, value)
    assert [stage.kv.next_change(stage.name)[2] == value for value in values] == [True] * 3


@scenario(together=True)
def a_watch_reports_a_position_that_it_cannot_resume(stage: Stage) -> None:
    keyspace, key = f"k{stage.name}", stage.name
    PLAIN.send("POST", "keyspaces", {"name": keyspace, "ifNotExists": True})
    clients = [stage.connect(driver=driver, keyspace=keyspace) for driver in stage.drivers]
    clients[0].watch(key)
    token = clients[0].resume_token(key)
    clients[0].close_watch(key)
    revisions = [clients[0].put(key, value) for value in "123"]
    PLAIN.kvctl("--keyspace", keyspace, "compact", str(revisions[-1]))

    def try_to_resume(kv: Client) -> str | None:
        """Returns the error's code, or None if the replica has yet to apply the compaction."""
        try:
            kv.watch(key, after=token)
            assert kv.next_change(key)[2] == "1"
        except ClientError as error:
            return error.code
        kv.close_watch(key)
        return None

    for kv in clients:
        assert error_of(kv.watch, key, after="malformed").code == "INVALID_ARGUMENT"
        assert wait_until(partial(try_to_resume, kv)) == "COMPACTED"


@scenario(lacking="dotnet")
def a_watch_continues_from_its_initial_entries(stage: Stage) -> None:
    kv, rival, prefix = stage.connect_through_proxy(), stage.rival, f"{stage.name}/"
    for key in ("changed", "deleted", "kept"):
        rival.put(prefix + key, "old")
    # These writes happen after the watch has begun, and before its entries are read.
    opening = stage.proxy.intercept("/watch")
    following = kv.start("follow", prefix)
    opening.wait()
    rival.put(f"{prefix}changed", "new")
    rival.delete(f"{prefix}deleted")
    opening.deliver()
    assert following.result() == [[f"{prefix}changed", "new"], [f"{prefix}kept", "old"]]
    rival.delete(f"{prefix}kept")
    rival.put(f"{prefix}deleted", "again")
    changes = [kv.next_change(prefix)[:3] for _ in range(2)]
    assert changes == [["delete", f"{prefix}kept", ""], ["put", f"{prefix}deleted", "again"]]
