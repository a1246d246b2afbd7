"""Iterators with default options show the state at their start, whatever is written between their pages."""

import json

from harness.cluster import PLAIN
from harness.drivers import Client, error_of
from harness.scenario import scenario
from harness.stage import Stage

LARGE = [f"a/{number}" for number in range(1, 5)]
"""Three of these records fill a page."""
SMALL = ["a/5", "a/8", "a/9"]
KEYS = LARGE + SMALL


def put_record(kv: Client, key: str, rank: int) -> int:
    return int(kv.put(key, json.dumps({"rank": rank, "padding": "x" * 400_000 if key in LARGE else ""})))


def create_records(stage: Stage) -> tuple[str, list[Client]]:
    """Returns a new keyspace with indexed records, and a client of it for each SDK."""
    keyspace = f"k{stage.name}"
    stage.kv.create_keyspace(keyspace)
    clients = [stage.connect(driver=driver, keyspace=keyspace) for driver in stage.drivers]
    clients[0].create_index("a/", "rank", [{"pointer": "/rank", "type": "number"}], False)
    for key in KEYS:
        put_record(clients[0], key, int(key[-1]))
    stage.cleanup.callback(PLAIN.send, "POST", f"keyspaces/{keyspace}/drop", {})
    return keyspace, clients


def replace_key(kv: Client, old: str, new: str) -> None:
    kv.delete(old)
    put_record(kv, new, int(new[-1]))


def check_iterators(clients: list[Client]) -> None:
    writer = clients[0]

    assert {kv.open_scan("a/") for kv in clients} == {KEYS[0]}
    replace_key(writer, "a/9", "a/7")
    assert [kv.finish_iterator() for kv in clients] == [KEYS[1:]] * len(clients)
    replace_key(writer, "a/7", "a/9")

    assert {kv.open_scan("a/", reverse=True) for kv in clients} == {KEYS[-1]}
    put_record(writer, "a/0", 0)
    assert [kv.finish_iterator() for kv in clients] == [KEYS[-2::-1]] * len(clients)
    writer.delete("a/0")

    # One record moves from a later page to the first, and the other in the opposite direction.
    assert {kv.open_query("a/", "rank") for kv in clients} == {KEYS[0]}
    put_record(writer, "a/9", 0)
    put_record(writer, "a/1", 99)
    assert [kv.finish_iterator() for kv in clients] == [KEYS[1:]] * len(clients)
    put_record(writer, "a/9", 9)
    put_record(writer, "a/1", 1)


@scenario(together=True)
def an_iterator_reads_one_snapshot_in_one_range(stage: Stage) -> None:
    _, clients = create_records(stage)
    check_iterators(clients)


@scenario(together=True, is_long=True)
def an_iterator_reads_one_snapshot_in_two_ranges(stage: Stage) -> None:
    keyspace, clients = create_records(stage)
    PLAIN.split(keyspace, "a/6")
    check_iterators(clients)

    for kv in clients:
        kv.open_scan("a/", snapshot=False)
    replace_key(clients[0], "a/9", "a/7")
    assert [kv.finish_iterator()[-2:] for kv in clients] == [["a/7", "a/8"]] * len(clients)


@scenario(together=True, is_long=True)
def an_iterator_that_outlasts_the_history_fails_with_the_remedy(stage: Stage) -> None:
    keyspace, clients = create_records(stage)
    querying = [stage.connect(driver=driver, keyspace=keyspace) for driver in stage.drivers]
    for scanner, querier in zip(clients, querying, strict=True):
        scanner.open_scan("a/")
        querier.open_query("a/", "rank")
    _, cursor = clients[0].page("a/", len(LARGE) - 2)

    revision = put_record(clients[0], "a/7", 7)
    PLAIN.kvctl("compact", str(revision), "--range-of", "a/7", "--keyspace", keyspace)

    for kv in clients + querying:
        error = error_of(kv.finish_iterator)
        assert (error.code, "page by page" in error.message) == ("COMPACTED", True)
    assert all("a/7" in kv.page("a/", 9, cursor=cursor)[0] for kv in clients)
