from harness.drivers import error_of
from harness.scenario import Lane, scenario
from harness.stage import Stage
from harness.waiting import growing


@scenario()
def a_transaction_reads_its_own_writes(stage: Stage) -> None:
    for prefix, reverse, first in [(f"{stage.name}a", False, "2"), (f"{stage.name}b", True, "3")]:
        for suffix in "123":
            stage.kv.put(prefix + suffix, "")
        assert stage.kv.scan_own_writes(prefix, reverse) == [prefix + first, f"{prefix}25", "new"]
        assert stage.kv.scan(prefix) == [prefix + suffix for suffix in ["2", "25", "3"]]


@scenario()
def a_transaction_can_be_empty(stage: Stage) -> None:
    assert [stage.kv.empty_transaction(), stage.kv.get_many([])] == ["result", []]


@scenario()
def a_transaction_runs_again_if_a_key_has_changed(stage: Stage) -> None:
    assert stage.kv.read_with_interference(stage.name, 2) == 2


@scenario(Lane.WAITING)
def a_transaction_that_always_conflicts_gives_up(stage: Stage) -> None:
    for timeout in growing(2):
        error = error_of(stage.connect(timeout=timeout).read_with_interference, stage.name, 10**9)
        if error.code == "CONFLICT":
            assert not error.outcome_unknown
            return
        assert error.is_transient


@scenario()
def a_transaction_sees_no_phantom(stage: Stage) -> None:
    assert stage.kv.count_with_phantom(stage.name, 0) == 1


@scenario()
def an_exception_counts_only_if_the_reads_were_current(stage: Stage) -> None:
    assert stage.kv.count_with_phantom(f"{stage.name}/a", 1) == 1
    assert "too few" in error_of(stage.kv.count_with_phantom, f"{stage.name}/b", 2).message


@scenario()
def a_job_is_enqueued_if_and_only_if_its_transaction_commits(stage: Stage) -> None:
    kv, name = stage.kv, stage.name
    assert "abandoned" in error_of(kv.put_and_enqueue, name, "first", throws=True).message
    assert [kv.get(name), kv.count_jobs(name)] == [None, 0]
    kv.put_and_enqueue(name, "second")
    assert [kv.get(name), kv.count_jobs(name)] == ["second", 1]
    assert stage.rival.take(name)["payload"] == "second"
