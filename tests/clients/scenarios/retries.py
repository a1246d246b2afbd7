import signal
import time
from typing import Any

from harness.drivers import Call, Client, ClientError, Driver, error_of
from harness.proxy import Interception
from harness.requests import direct_read_of, write_of
from harness.scenario import Lane, scenario
from harness.stage import Stage
from harness.waiting import growing, wait_until


def lose_first_response(stage: Stage, kv: Client, key: str, command: str, *args: object, **options: object) -> Any:
    """Runs a command, drops the response to its first write of the key, and returns the command's result."""
    write = stage.proxy.intercept(write_of(key))
    call = kv.start(command, *args, **options)
    write.wait()
    write.lose()
    return call.result()


def holds_response(write: Interception, call: Call) -> bool:
    """Waits until the proxy holds the write's response. Returns False if the call times out first."""
    wait_until(lambda: call.is_done or write.answered.done())
    return write.answered.done()


def connect_impatiently(stage: Stage, timeout: float, driver: Driver | None = None) -> Client:
    """Returns a client with a short timeout. It has already written once, so its next write is sent at once."""
    kv = stage.connect_through_proxy(driver, timeout=timeout)

    def has_written() -> bool:
        try:
            return bool(kv.put(f"{stage.name}/first", ""))
        except ClientError as error:
            if not error.is_transient:
                raise
            return False

    wait_until(has_written)
    return kv


@scenario()
def a_write_applies_once_if_its_response_is_lost(stage: Stage) -> None:
    kv, key = stage.connect_through_proxy(), stage.name
    assert [lose_first_response(stage, kv, key, "increment", key) for _ in range(2)] == [1, 2]
    assert lose_first_response(stage, kv, key, "delete", key) is True
    lose_first_response(stage, kv, key, "put", key, "5", revision=0)
    assert [lose_first_response(stage, kv, key, "acquire_permit", key, 2) for _ in range(2)] == [True, True]


@scenario()
def a_commit_is_repeated_without_the_body_if_its_response_is_lost(stage: Stage) -> None:
    kv, source, target, note = stage.connect_through_proxy(), stage.name, f"z{stage.name}", f"{stage.name}/note"
    lose_first_response(stage, kv, note, "transfer", source, target, note=note)
    assert kv.get_many([source, target]) == ["-1", "1"]


@scenario()
def a_job_is_enqueued_and_completed_once_if_responses_are_lost(stage: Stage) -> None:
    kv, queue = stage.connect_through_proxy(), stage.name
    lose_first_response(stage, kv, queue, "enqueue", queue, "job")
    kv.take(queue)
    lose_first_response(stage, kv, f"{queue}/done", "complete", queue)
    assert [kv.count_jobs(queue), kv.get(f"{queue}/done")] == [0, "1"]


@scenario()
def concurrent_writes_of_one_client_each_apply_once(stage: Stage) -> None:
    calls = [stage.kv.start("increment", stage.name) for _ in range(20)]
    assert sorted(call.result() for call in calls) == list(range(1, 21))


@scenario(Lane.WAITING)
def retries_reach_every_node(stage: Stage) -> None:
    for alive in range(3):
        stage.proxy.restore()
        stage.proxy.take_down(*{0, 1, 2} - {alive})
        assert stage.connect_through_proxy(timeout=60).increment(stage.name) == alive + 1


@scenario(Lane.WAITING)
def a_call_fails_over_from_a_node_that_has_gone(stage: Stage) -> None:
    kv = stage.connect_through_proxy(timeout=60)

    def read() -> list[int]:
        kv.get(stage.name)
        return stage.proxy.nodes_of(direct_read_of(stage.name))

    # Take down a node that has served a direct read. The .NET SDK logs a node's loss only if it had a stream to that
    # node, and it opens no stream to a node that was slow to answer its probe.
    gone = wait_until(read)[-1]
    stage.proxy.take_down(gone)
    assert kv.increment(stage.name) == 1
    # If that node does not lead the key's group, the .NET SDK notices its loss in the background.
    wait_until(lambda: any(stage.proxy.addresses[gone] in line for line in kv.logs()))


@scenario(Lane.WAITING)
def a_write_that_was_never_sent_is_not_applied(stage: Stage) -> None:
    stage.proxy.take_down()
    error = error_of(stage.connect_through_proxy(timeout=1).increment, stage.name)
    assert (error.is_transient, error.outcome_unknown) == (True, False)


@scenario(Lane.WAITING)
def a_write_without_a_response_has_an_unknown_outcome(stage: Stage) -> None:
    for timeout in growing(2):
        stage.proxy.restore()
        kv = connect_impatiently(stage, timeout)
        write = stage.proxy.intercept(write_of(f"{stage.name}/{timeout}"))
        call = kv.start("increment", f"{stage.name}/{timeout}")
        is_held = holds_response(write, call)
        # Refuse all retries. The client must still report an unknown outcome, because its first attempt was sent.
        stage.proxy.take_down()
        write.lose()
        if is_held:
            error = error_of(call.result)
            assert (error.is_transient, error.outcome_unknown) == (True, True)
            return


@scenario(Lane.WAITING, is_long=True)
def a_write_is_not_repeated_after_a_pause_beyond_its_deadline(stage: Stage) -> None:
    driver = stage.start_own_driver()
    for timeout in growing(2):
        kv, key = connect_impatiently(stage, timeout, driver), f"{stage.name}/{timeout}"
        write = stage.proxy.intercept(write_of(key))
        call = kv.start("increment", key)
        is_held = holds_response(write, call)
        driver.process.send_signal(signal.SIGSTOP)
        write.lose()
        time.sleep(timeout)
        driver.process.send_signal(signal.SIGCONT)
        if is_held:
            assert error_of(call.result).outcome_unknown
            return
