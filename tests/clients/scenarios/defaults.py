"""The manual's simplest example of each feature to which the other scenarios pass a TTL, a policy or a watch option."""

from harness.scenario import scenario
from harness.stage import Stage


@scenario()
def leases_locks_and_elections_work_with_default_options(stage: Stage) -> None:
    kv, rival, name = stage.kv, stage.rival, stage.name
    assert [kv.put_with_default_lease(f"{name}/worker"), rival.get(f"{name}/worker")] == ["here", None]

    # The second client succeeds only if the first has released the lock and resigned.
    for client in (kv, rival):
        client.put_with_default_lock(f"{name}/report", client.id)
        client.put_as_default_leader(f"{name}/leader", client.id)
        assert kv.get_many([f"{name}/report", f"{name}/leader"]) == [client.id] * 2


@scenario()
def a_queue_and_a_scheduler_work_with_default_options(stage: Stage) -> None:
    kv, name = stage.kv, stage.name
    for payload in ("taken", "worked"):
        stage.rival.enqueue(name, payload)
    assert [kv.complete_default_job(name), kv.work_default_job(name), kv.count_jobs(name)] == ["taken", "worked", 0]

    assert kv.complete_default_run(name, "invoices") == "invoices"
    [(job, _, _, is_paused, _, last_run, last_error)] = stage.rival.scheduled_jobs(name)
    assert (job, is_paused, last_run is not None, last_error) == ("invoices", False, True, None)


@scenario()
def a_watch_works_with_default_options(stage: Stage) -> None:
    key = f"{stage.name}/1"
    change = stage.kv.start("first_default_change", f"{stage.name}/")

    # With default options, .NET does not report when the watch has started, so the put is repeated.
    while not change.finishes_within(0.05):
        stage.rival.put(key, "ada")
    assert change.result() == [key, "ada"]
