import json
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

from harness.drivers import Client, error_of
from harness.edits import UNDECLARED, Edit, Kind, without
from harness.scenario import scenario
from harness.stage import Stage

CONTRACT = json.loads(Path("records.json").read_bytes())


def parse(text: str) -> Any:
    return json.loads(text, parse_float=Decimal)


def meaning(field: str, value: Any) -> Any:
    # The TypeScript `Date` has only milliseconds, and Python's `datetime` has only microseconds.
    return datetime.fromisoformat(value) if field == "issuedAt" else value


@scenario()
def every_codec_reads_and_writes_the_record_contract(stage: Stage) -> None:
    kv, key = stage.kv, stage.name
    for codec in kv.codecs():
        for field, given, accepted in CONTRACT["vectors"]:
            kv.put(key, f'{{"{field}":{given}}}')
            kv.rewrite_record(key, codec)
            stored = parse(kv.get(key)).items()
            written = {name: meaning(name, value) for name, value in stored if name == field or value is not None}
            assert written in [{field: meaning(field, parse(text))} for text in accepted], (codec, given, written)
        for field, given in CONTRACT["refused"]:
            kv.put(key, f'{{"{field}":{given}}}')
            assert key in error_of(kv.rewrite_record, key, codec).message, (codec, given)


@scenario(is_long=True)
def an_edit_keeps_the_fields_that_the_model_lacks(stage: Stage) -> None:
    kv, key = stage.kv, stage.name
    kept = '"netTotal":19.90,"issuedAt":"2026-03-01T09:30:00.1234567+01:00","paymentTerm":"30.00:00:00","vat":[1.10]'
    first, second = ({"item": item, "count": 1, "note": item.upper()} for item in "ab")
    new = {"item": "c", "count": 5}
    for codec in kv.codecs():
        # The items name the lines of the result. None stands for the first line with the new count.
        for items, lines in [
            ([None, "b"], [first | {"count": 5}, second]),
            (["b", "a"], [second, first]),
            (["c", "b", "a"], [new, second, first]),
            (["b"], [second]),
        ]:
            kv.put(key, f'{{{kept},"lines":{json.dumps([first, second])}}}', ttl=3600)
            assert kv.edit_record(key, codec, items, 5) is True
            assert (kv.get(key)[: len(kept) + 1], parse(kv.get(key))["lines"]) == ("{" + kept, lines), codec
        assert kv.ttl_of(key)
        kv.put(key, json.dumps({"lines": [second, first]}))
        assert "'note'" in error_of(kv.edit_record, key, codec, ["c"], 5).message, codec
        kv.edit_record(key, codec, ["a"], 5)
        assert parse(kv.get(key)) == {"lines": [first]}, codec
        kv.put(key, '{"lines":[]}', lease=stage.rival.lease(codec))
        kv.edit_record(key, codec, ["c"], 5)
        stage.rival.release(codec)
        assert [kv.edit_record(key, codec, [], 5), kv.get(key)] == [False, None]


def edit_each(kv: Client, key: str, edits: list[tuple[Any, Any]]) -> list[Any]:
    """Replaces each stored record by an edit, and returns the results, with None for a refusal."""
    texts = [[json.dumps(record, separators=(",", ":")) for record in edit] for edit in edits]
    # A long command would delay the other scenarios that use the driver.
    replies = [reply for at in range(0, len(texts), 25) for reply in kv.edit_each(key, texts[at : at + 25])]
    results = [without(json.loads(record)) for record, _ in replies]
    for (stored, _), result, (_, refusal) in zip(edits, results, replies, strict=True):
        assert not refusal or (result == stored and key in refusal and f"'{UNDECLARED}'" in refusal), refusal
    return [None if refusal else result for result, (_, refusal) in zip(results, replies, strict=True)]


def check_generated_edits(kv: Client, key: str, seeds: range) -> None:
    edits = [Edit(seed) for seed in seeds]
    results = edit_each(kv, key, [(edit.stored, without(edit.result, UNDECLARED)) for edit in edits])
    for seed, edit, result in zip(seeds, edits, results, strict=True):
        assert result == edit.result or (result is None and edit.kind is Kind.ANY), (seed, edit.stored)


@scenario()
def an_edit_follows_the_identity_of_array_elements_or_is_refused(stage: Stage) -> None:
    kv, key, vectors = stage.kv, stage.name, CONTRACT["edits"]
    results = edit_each(kv, key, [({"parts": stored}, {"parts": edited}) for _, stored, edited, _ in vectors])
    for (name, _, _, expected), result in zip(vectors, results, strict=True):
        assert (result and result["parts"]) == expected, name

    check_generated_edits(kv, key, range(10))


@scenario(is_long=True)
def many_edits_and_a_large_one_follow_the_identity_of_array_elements(stage: Stage) -> None:
    check_generated_edits(stage.kv, stage.name, range(10, 1000))

    # The record is almost as long as a value may be. Half of its elements are equal for the program.
    stored = [{"count": 1, UNDECLARED: at} | ({"id": at} if at % 2 else {}) for at in range(46_000)]
    changed = [{"id": -1}, *(part | {"count": 2} if "id" in part else part for part in stored)]
    own = stage.connect(driver=stage.start_own_driver())
    [result] = edit_each(own, stage.name, [({"parts": stored}, without({"parts": changed}, UNDECLARED))])
    assert result == {"parts": changed}


@scenario()
def a_transaction_can_update_a_key_several_times(stage: Stage) -> None:
    kv, name = stage.kv, stage.name
    kv.update_twice(name, "numbered", ["a", "b", "c"])
    assert [kv.get(name), *kv.get_many(kv.scan(f"{name}/"))] == ["3", "a", "b", "c"]
    add = [[{"op": "add", "path": "/-", "value": number}] for number in (1, 2)]
    cases: list[tuple[str, object, list[Any], object]] = [
        ("increment", 5, [5, -10, 2], 2),
        ("min", 5, [3, 4], 3),
        ("max", 5, [7, 6], 7),
        ("patch", [0], add, [0, 1, 2]),
        ("merge", {"a": {"x": 0}, "b": 0}, [{"a": {"y": 1}}, {"a": {"x": None}, "b": 2}], {"a": {"y": 1}, "b": 2}),
    ]
    for kind, stored, operands, result in cases:
        kv.put(name, json.dumps(stored))
        kv.update_twice(name, kind, operands)
        assert json.loads(kv.get(name)) == result
    kv.put(name, "5")
    for operands in ([6, -6], [-6, 6]):
        assert error_of(kv.update_twice, name, "increment", operands).reason == "OUT_OF_BOUNDS"


@scenario()
def an_increment_keeps_or_clears_the_ttl_as_it_is_told(stage: Stage) -> None:
    kv, key = stage.kv, stage.name
    kv.put(key, "1", ttl=3600)
    assert [kv.increment(key), bool(kv.ttl_of(key))] == [2, True]
    assert [kv.increment_with_ttl(key, False), kv.ttl_of(key)] == [3, None]
    kv.put(key, "1", lease=kv.lease(key))
    assert kv.increment_with_ttl(key, True) == 2
    kv.release(key)
    assert kv.get(key) is None
    for stored in ("1\n", str(2**63 - 1)):
        kv.put(key, stored)
        assert [error_of(kv.increment_with_ttl, key, False).code, kv.get(key)] == ["FAILED_PRECONDITION", stored]


@scenario(is_long=True)
def an_index_reports_the_records_that_it_leaves_out(stage: Stage) -> None:
    kv, prefix, name = stage.kv, f"{stage.name}/", f"i{stage.name}"
    kv.put(f"{prefix}a", '{"Email": "ann"}')
    kv.create_index(prefix, name, [{"pointer": "/email"}], True)
    assert [line for line in kv.logs() if name in line and "leaves out all" in line]
    kv.put(f"{prefix}b", '{"email": "bob"}')
    assert kv.count_left_out(prefix, name) == 1
    kv.drop_index(prefix, name)


@scenario()
def a_field_can_be_folded_and_required(stage: Stage) -> None:
    kv, prefix = stage.kv, f"{stage.name}/"
    assert kv.create_strict_index(prefix, "email") == [True, True]
    for key, one, other in [("a", "Jos\u00e9", "JOSE\u0301"), ("b", "ΝΙΚΟΣ", "νικος")]:
        kv.put(prefix + key, json.dumps({"email": one}))
        assert error_of(kv.put, f"{prefix}c", json.dumps({"email": other})).reason == "UNIQUE_VIOLATION"
        assert kv.find(prefix, "email", other) == prefix + key
    assert error_of(kv.put, f"{prefix}c", '{"Email": "ann"}').reason == "NOT_INDEXABLE"
    kv.drop_index(prefix, "email")


@scenario(together=True, is_long=True)
def a_refused_record_is_explained(stage: Stage) -> None:
    prefix = f"{stage.name}/"
    stage.rival.create_index(prefix, "at", [{"pointer": "/at", "type": "time"}], False)
    times = ["2026-03-01T09:30:00+0100", "2026-03-01T09:30:00+00", "2026-03-01T09:30Z"]
    causes = {json.dumps({"at": time}): "2026-03-01T09:30:00+01:00" for time in times}
    causes |= {"\ufeff{}": "starts with a byte order mark", '{"a": 1,}': "has a trailing comma"}
    for kv in [stage.connect(driver=driver) for driver in stage.drivers]:
        for record, cause in causes.items():
            error = error_of(kv.put, f"{prefix}a", record)
            assert (error.reason, cause in error.message) == ("NOT_INDEXABLE", True), error
    stage.rival.drop_index(prefix, "at")
