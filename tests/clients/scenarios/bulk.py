"""Reads and deletions that are too large for one transaction."""

import itertools
import json
import random
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from harness.cluster import AUTHORITY, CERTIFICATES, PASSWORD, PLAIN, SECURE
from harness.drivers import Call, error_of
from harness.requests import DATA_CALL
from harness.scenario import Lane, scenario
from harness.stage import Stage

LARGE = "x" * 5000
MEBIBYTE = "x" * 2**20
LONGEST_KEY = 4096


def commit(operations: list[Any], keyspace: str = "default") -> None:
    PLAIN.send("POST", f"keyspaces/{keyspace}/transactions", {"then": operations})


def store(values: dict[str, str], keyspace: str = "default") -> None:
    puts = [{"put": {"key": key, "value": value}} for key, value in values.items()]
    largest = max((len(key) + len(value) for key, value in values.items()), default=1)
    length = max(2**20 // largest, 1)
    for start in range(0, len(puts), length):
        commit(puts[start : start + length], keyspace)


def create_keyspace(stage: Stage, sharding: str) -> str:
    name = f"k{stage.name}"
    PLAIN.send("POST", "keyspaces", {"name": name, "sharding": sharding, "ifNotExists": True})
    stage.cleanup.callback(PLAIN.send, "POST", f"keyspaces/{name}/drop", {})
    return name


def interleave(stage: Stage, start: Callable[[], Call], interfere: Callable[[], object]) -> Any:
    """Returns the result of a call through the proxy, each of whose responses is held until `interfere` has run."""
    held = stage.proxy.intercept(DATA_CALL)
    call = start()
    while not call.finishes_within(0.005):
        if held.answered.done():
            interfere()
            answered, held = held, stage.proxy.intercept(DATA_CALL)
            answered.deliver()
    held.deliver()
    return call.result()


@scenario(is_long=True)
def many_large_values_come_from_one_snapshot(stage: Stage) -> None:
    """After every response, a transaction across groups changes three keys, and creates or deletes a fourth."""
    keys = [f"{group}{stage.name}/{number}" for group in "az" for number in range(500)]
    changing, flickering = [keys[0], keys[499], keys[-1]], keys[700]
    generations = itertools.count()

    def state(generation: int) -> dict[str, str | None]:
        value = f"{generation}{LARGE}"
        return dict.fromkeys(changing, value) | {flickering: None if generation % 2 else value}

    def write() -> None:
        changes = state(next(generations)).items()
        commit([{"put": {"key": key, "value": value}} if value else {"delete": {"key": key}} for key, value in changes])

    stored = {key: key + LARGE for key in keys}
    store(stored)
    write()
    kv, wanted = stage.connect_through_proxy(), [*keys, f"{stage.name}/missing", keys[0]]

    values = interleave(stage, lambda: kv.start("get_many", wanted), write)

    expected = stored | state(int(values[0].removesuffix(LARGE)))
    assert [key for key, value in zip(wanted, values, strict=True) if value != expected.get(key)] == []


@scenario(together=True, is_long=True)
def many_large_values_stay_consistent_without_their_history(stage: Stage) -> None:
    """After every response, a transaction changes another pair of keys, whose earlier revisions are compacted."""
    keyspace = create_keyspace(stage, "never")
    large = dict.fromkeys((f"large/{number}" for number in range(4)), MEBIBYTE)
    pairs = {each.flavour: [f"{each.flavour}/{number}" for number in range(50)] for each in stage.drivers}
    store(large | {side + key: "old" for keys in pairs.values() for key in keys for side in "az"}, keyspace)
    PLAIN.kvctl("compact", str(stage.connect(keyspace=keyspace).put("newest", "")), "--keyspace", keyspace)

    def change_next(keys: Iterator[str]) -> None:
        store({side + key: "new" for key in itertools.islice(keys, 1) for side in "az"}, keyspace)

    for driver in stage.drivers:
        kv, keys = stage.connect_through_proxy(driver, keyspace=keyspace), pairs[driver.flavour]
        wanted = [*(f"a{key}" for key in keys), *large, *(f"z{key}" for key in keys)]
        values = interleave(stage, partial(kv.start, "get_many", wanted), partial(change_next, iter(keys)))
        assert values[:50] == values[-50:] == sorted(values[:50])


@scenario()
def many_values_can_have_any_mix_of_sizes(stage: Stage) -> None:
    values = [*(f"{number}{MEBIBYTE}" for number in range(5)), *["", "small", None] * 20]
    random.Random(1).shuffle(values)
    wanted = {f"{stage.name}/{number}": value for number, value in enumerate(values)}
    store({key: value for key, value in wanted.items() if value is not None})

    read = stage.kv.get_many(list(wanted))

    assert [key for key, value in zip(wanted, read, strict=True) if value != wanted[key]] == []
    assert error_of(stage.kv.get_many, [*wanted, ""]).code == "INVALID_ARGUMENT"


@scenario()
def a_transaction_reads_many_keys_and_conflicts_on_each(stage: Stage) -> None:
    kv, (own, present, absent, other) = stage.kv, (f"{stage.name}/{name}" for name in "abcd")
    large = dict.fromkeys((f"{stage.name}/large{number}" for number in range(4)), MEBIBYTE)
    store({own: "stored", present: "1"} | large)

    for name, changed, further in [("1", other, large), ("2", present, {}), ("3", absent, {})]:
        commits = kv.start("open_transaction", name)
        kv.put_in(name, own, name)
        values = kv.get_many_in(name, [own, present, absent, *further])
        assert values[:3] == [name, "1", None]
        assert values.count(MEBIBYTE) == len(further)

        stage.rival.put(changed, "1")
        assert kv.get_many_in(name, [absent]) == [None]
        kv.end_transaction(name, True)
        assert commits.result() == (changed == other)


@scenario(is_long=True)
def a_prefix_with_too_many_index_entries_is_deleted_in_steps(stage: Stage) -> None:
    kv, indexed = stage.kv, f"{stage.name}/"
    tenant, neighbours = f"{indexed}b/", [f"{indexed}b", f"{indexed}b0"]
    kv.create_index(indexed, "tags", [{"pointer": "/tags", "each": True}], False)
    record = json.dumps({"tags": [f"{number}{'t' * 1800}" for number in range(30)]})
    store(dict.fromkeys([*neighbours, *(f"{tenant}{number}" for number in range(64))], record))

    refusal = error_of(kv.delete_atomically, tenant)
    assert (refusal.reason, refusal.is_transient) == ("MEMORY_FULL", False)
    assert "delete_in_steps" in refusal.message

    assert [kv.delete_in_steps(tenant), kv.delete_in_steps(tenant)] == [64, 0]
    assert kv.scan(indexed) == neighbours
    assert kv.verify_index(indexed, "tags") == [2, 60, 0]
    kv.drop_index(indexed, "tags")


@scenario(is_long=True)
def a_deletion_in_steps_ends_although_a_writer_stays_ahead(stage: Stage) -> None:
    """After every response, the writer appends keys until there are more of them than one step deletes."""
    old = [*(f"{stage.name}/a{number}" for number in range(600)), f"{stage.name}/z"]
    store(dict.fromkeys(old, ""))
    kv, appended, numbers = stage.connect_through_proxy(), f"{stage.name}/m", itertools.count()

    def append() -> None:
        keys = [f"{appended}{next(numbers):06}" for _ in range(1001 - stage.rival.count(appended))]
        assert all(key < f"{appended}005000" for key in keys), "The deletion follows the writer."
        store(dict.fromkeys(keys, ""))

    append()
    deleted = interleave(stage, lambda: kv.start("delete_in_steps", stage.name), append)

    remaining = kv.count(stage.name)
    assert [kv.count(appended), deleted] == [remaining, len(old) + next(numbers) - remaining]


@scenario(together=True, is_long=True)
def bulk_calls_accept_the_longest_keys_while_their_range_splits(stage: Stage) -> None:
    """The keys reach the documented limit of `get_many`, and they fill several pages of a list."""
    keyspace, count = create_keyspace(stage, "anywhere"), 3 * 2**20 // (LONGEST_KEY + 100)

    for driver in stage.drivers:
        prefix, kv = f"{driver.flavour}/", stage.connect_through_proxy(driver, keyspace=keyspace)
        keys = [f"{prefix}{number:03}".ljust(LONGEST_KEY, "k") for number in range(count)]
        store(dict.fromkeys(keys, LARGE[:1600]), keyspace)
        assert kv.get_many(keys).count(LARGE[:1600]) == count

        held = stage.proxy.intercept(DATA_CALL)
        deletion = kv.start("delete_in_steps", prefix)
        held.wait()
        PLAIN.split(keyspace, f"{prefix}100")
        held.deliver()
        assert [deletion.result(), kv.count(prefix)] == [count, 0]


@scenario()
def a_deletion_in_steps_needs_a_prefix_and_a_current_fence(stage: Stage) -> None:
    """The client's own prefix confines the damage if a guard is missing."""
    kv = stage.connect_string(PLAIN.endpoints, f"Prefix={stage.name}/")
    kv.put("key", "")
    for prefix in ("", None):
        assert error_of(kv.delete_in_steps, prefix).code == "INVALID_ARGUMENT"

    stale = stage.kv.lock(stage.name)
    stage.kv.release(stage.name)
    stage.kv.lock(stage.name)
    assert error_of(stage.kv.delete_in_steps, stage.name, fence=stale).code == "FENCED"
    assert kv.count("") == 1


@scenario()
def only_an_explicit_all_deletes_all_keys(stage: Stage) -> None:
    keyspace = create_keyspace(stage, "never")
    for settings in (f"DefaultKeyspace={keyspace}", f"DefaultKeyspace={keyspace};Prefix=app/"):
        kv = stage.connect_string(PLAIN.endpoints, settings)
        kv.put("key", "")
        for refusal in (error_of(kv.delete_atomically, ""), error_of(kv.delete_between, "", "")):
            assert (refusal.code, "upgrade steps" in refusal.message) == ("INVALID_ARGUMENT", True)
        assert kv.delete_all_in_steps() == 1


@scenario(Lane.SECURE, together=True, is_long=True)
def a_tenant_reads_and_deletes_only_its_own_prefix(stage: Stage) -> None:
    name, prefix, admin = f"t{stage.name}", f"{stage.name}/acme/", stage.sign_in()
    SECURE.kvctl("role", "add", name)
    SECURE.kvctl("role", "grant", name, "readwrite", "--prefix", prefix)
    SECURE.kvctl("user", "add", name, "--role", name, "--with-password", stdin=PASSWORD)
    neighbours, keys = [f"{stage.name}/acme", f"{stage.name}/acme0"], ["a", "b/1", "b/2", "c/1"]
    for key in neighbours:
        admin.put(key, "")

    for driver in stage.drivers:
        settings = f"AuthorityFile={AUTHORITY};User={name};PasswordFile={CERTIFICATES / 'app.password'};Prefix={prefix}"
        kv = stage.connect_string(SECURE.endpoints, settings, driver)
        for key in keys:
            kv.put(key, MEBIBYTE)
        assert [value and len(value) for value in kv.get_many([*keys, "d"])] == [len(MEBIBYTE)] * 4 + [None]
        assert [kv.delete_in_steps("b/"), kv.delete_all_in_steps(), admin.scan(stage.name)] == [2, 2, neighbours]
