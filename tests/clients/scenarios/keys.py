from harness.drivers import error_of
from harness.scenario import Lane, scenario
from harness.stage import Stage


@scenario()
def a_conditional_put_needs_the_current_revision(stage: Stage) -> None:
    kv, key = stage.kv, stage.name
    assert kv.get(key) is None
    revision = kv.put(key, "first", revision=0)
    assert error_of(kv.put, key, "second", revision=0).code == "FAILED_PRECONDITION"
    assert kv.put(key, "", revision=revision) > revision
    assert kv.get_many([key, "missing"]) == ["", None]
    assert [kv.delete(key), kv.delete(key)] == [True, False]


@scenario()
def every_key_is_reachable(stage: Stage) -> None:
    for key in [b"..", b"a/../b//", b"100% +?#&", b"\xff\x00\xfe", "\ufeffé\u2028😀".encode()]:
        assert stage.kv.store_and_read(key.hex()) == [key.hex()] * 3


@scenario()
def a_read_can_choose_its_consistency(stage: Stage) -> None:
    stage.kv.put(stage.name, "value")
    for level in ["linearizable", "quorum", "follower"]:
        assert stage.kv.get(stage.name, consistency=level) == "value"
    for level in ["bounded", "stale"]:
        assert stage.kv.get(stage.name, consistency=level) in ("value", None)


@scenario()
def a_scan_reads_all_its_pages_in_order(stage: Stage) -> None:
    kv, prefix = stage.kv, stage.name
    keys = [f"{prefix}/{number}" for number in range(7)]
    for key in keys:
        kv.put(key, "")
    assert [kv.scan(prefix), kv.scan(prefix, limit=5, reverse=True), kv.count(prefix)] == [keys, keys[:1:-1], 7]
    assert [kv.scan(prefix, page_size=3), kv.scan(prefix, page_size=3, limit=5, reverse=True)] == [keys, keys[:1:-1]]


@scenario(lacking="dotnet")
def prefixes_are_listed_like_directories(stage: Stage) -> None:
    for key in ["a/1", "a/2", "b/1", "c"]:
        stage.kv.put(f"{stage.name}/{key}", "")
    assert stage.kv.prefixes(f"{stage.name}/") == [f"{stage.name}/a/", f"{stage.name}/b/"]


@scenario()
def another_sdk_continues_at_the_cursor_of_a_page(stage: Stage) -> None:
    keys = [f"{stage.name}/{number}" for number in range(5)]
    for key in keys:
        stage.kv.put(key, "")
    first, cursor = stage.kv.page(stage.name, 2)
    assert error_of(stage.kv.page, "other", 2, cursor=cursor).code == "INVALID_ARGUMENT"
    second, cursor = stage.rival.page(stage.name, 2, cursor=cursor)
    assert [first, second, stage.kv.page(stage.name, 2, cursor=cursor)] == [keys[:2], keys[2:4], [keys[4:], None]]


@scenario()
def a_missing_prefix_does_not_select_all_keys(stage: Stage) -> None:
    for command in [stage.kv.count, stage.kv.scan, stage.kv.watch]:
        assert error_of(command, None).code == "INVALID_ARGUMENT"


@scenario()
def a_write_clears_the_ttl_unless_it_keeps_it(stage: Stage) -> None:
    kv, key = stage.kv, stage.name
    kv.put(key, "1", ttl=3600)
    kv.put(key, "2", keep_ttl=True)
    kv.put_json_keeping_ttl(key, 3)
    kv.edit_keeping_ttl(key)
    assert kv.reserve(key, 5) == "5"
    assert 0 < (kv.ttl_of(key) or 0) <= 3600
    kv.put(key, "6")
    assert kv.ttl_of(key) is None


@scenario()
def a_ttl_changes_without_the_value(stage: Stage) -> None:
    kv, key = stage.kv, stage.name
    assert kv.set_ttl(key, 3600) is False
    kv.put(key, "value")
    assert kv.set_ttl(key, 3600) is True
    assert 3000 < kv.ttl_of(key) <= 3600
    assert [kv.set_ttl(key, None), kv.ttl_of(key), kv.get(key)] == [True, None, "value"]


@scenario(Lane.WAITING)
def a_watch_sees_a_key_expire(stage: Stage) -> None:
    stage.kv.watch(stage.name)
    stage.kv.put(stage.name, "value", ttl=1)
    assert [stage.kv.next_change(stage.name)[0] for _ in range(2)] == ["put", "delete"]


@scenario()
def atomic_updates_respect_bounds_and_conditions(stage: Stage) -> None:
    kv, key = stage.kv, stage.name
    assert [kv.increment(key), kv.reserve(key, 2)] == [1, "2"]
    refusal = error_of(kv.reserve, key, 2)
    assert (refusal.reason, refusal.current_value) == ("OUT_OF_BOUNDS", 2)
    assert (refusal.is_transient, refusal.outcome_unknown) == (False, False)
    assert [kv.sell(key, 3), kv.sell(key, 2)] == [[False, "2"], [True, "0"]]
    kv.put(key, '{"a":1,"b":"é"}')
    assert kv.merge(key, {"a": None, "c": [1.5]}) == {"b": "é", "c": [1.5]}


@scenario()
def a_new_keyspace_has_its_own_keys_until_it_is_dropped(stage: Stage) -> None:
    keyspace = f"k{stage.name}"
    stage.kv.create_keyspace(keyspace)
    inside = stage.connect(keyspace=keyspace)
    inside.put(stage.name, "value")
    assert [inside.count(""), stage.kv.get(stage.name)] == [1, None]
    stage.kv.drop_keyspace(keyspace)
    assert error_of(inside.get, stage.name).code == "NOT_FOUND"


@scenario()
def all_sdks_share_a_rate_limit(stage: Stage) -> None:
    assert [kv.acquire_permit(stage.name, 2) for kv in (stage.kv, stage.rival, stage.kv)] == [True, True, False]


@scenario(lacking="dotnet")
def an_error_names_arguments_instead_of_http_headers(stage: Stage) -> None:
    for revision in (7, -1):
        message = error_of(stage.kv.put, stage.name, "", revision=revision).message
        assert ("ifrevision" in message.lower().replace("_", ""), "If-Match" in message) == (True, False)
