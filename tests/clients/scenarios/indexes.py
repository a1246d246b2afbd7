import json
import subprocess

from harness.cluster import PLAIN
from harness.drivers import Client, error_of
from harness.scenario import scenario
from harness.stage import Stage

EMAIL = [{"pointer": "/email", "lowercase": True}]


def put_all(kv: Client, prefix: str, **records: object) -> None:
    for key, record in records.items():
        kv.put(prefix + key, json.dumps(record))


@scenario()
def an_index_selects_by_leading_fields_and_bounds(stage: Stage) -> None:
    kv, prefix = stage.kv, f"{stage.name}/"
    fields = [{"pointer": "/labels", "each": True}, {"pointer": "/score", "type": "number"}]
    put_all(kv, prefix, a={"labels": ["bug", "ui"], "score": 10}, b={"labels": ["ui"], "score": 2.5})
    assert kv.create_index(prefix, "labels", fields, False) == "ready"
    put_all(stage.rival, prefix, c={"labels": ["ui"], "score": -1}, d={"labels": ["ux"], "score": 0}, e={"score": 1})

    def select(where: dict[str, object], limit: int = 9, reverse: bool = False) -> str:
        return "".join(key.removeprefix(prefix) for key in kv.query_index(prefix, "labels", where, limit, reverse))

    assert [select({"eq": ["ui"]}), select({"eq": ["ui"]}, 2, True), select({"startsWith": "b"})] == ["cba", "ab", "a"]
    assert [select({"eq": ["ui"], "gt": -1, "le": 10}), select({"eq": ["ui"], "ge": 2.5, "lt": 10})] == ["ba", "b"]
    first, cursor = stage.rival.page_index(prefix, "labels", {"eq": ["ui"]}, 2, None)
    assert (len(first), kv.page_index(prefix, "labels", {"eq": ["ui"]}, 2, cursor)) == (2, [[f"{prefix}a"], None])
    assert kv.count_index(prefix, "labels", {"startsWith": "u"}) == 4
    assert error_of(select, {"eq": ["ui", "high"]}).code == "INVALID_ARGUMENT"
    assert error_of(kv.put, f"{prefix}f", '{"labels": ["ui"], "score": "high"}').reason == "NOT_INDEXABLE"
    assert kv.verify_index(prefix, "labels") == [5, 5, 0]


@scenario()
def a_duplicate_stops_a_build_until_it_is_corrected(stage: Stage) -> None:
    kv, prefix = stage.kv, f"{stage.name}/"
    put_all(kv, prefix, a={"email": "ann@example.com"}, b={"email": "ANN@example.com"})
    error = error_of(kv.create_index, prefix, "email", EMAIL, True)
    both = [f"{prefix}a", f"{prefix}b"]
    assert (error.reason, [key for key in both if key in error.message]) == ("UNIQUE_VIOLATION", both)
    assert kv.list_indexes(stage.name) == [[prefix, "email", "failed", both]]
    assert error_of(kv.count_index, prefix, "email", {}).reason == "INDEX_NOT_READY"
    kv.delete(f"{prefix}b")
    assert [client.create_index(prefix, "email", EMAIL, True) for client in (kv, stage.rival)] == ["ready", "ready"]
    assert error_of(kv.create_index, prefix, "email", EMAIL, False).reason == "ALREADY_EXISTS"
    assert [kv.drop_index(prefix, "email"), kv.drop_index(prefix, "email"), kv.count(prefix)] == [True, False, 1]
    assert error_of(kv.count_index, prefix, "email", {}).reason == "INDEX_NOT_FOUND"


@scenario(is_long=True)
def a_duplicate_of_any_permitted_length_is_refused_with_its_value(stage: Stage) -> None:
    # An entry has at most 2,048 bytes, of which its type, its terminator and the key after the prefix take three.
    kv, prefix, longest = stage.kv, f"{stage.name}/", 2045
    kv.create_index(prefix, "digest", [{"pointer": "/digest"}], True)
    for key, digest in enumerate(["d" * 64, "d" * longest, "é" * (longest // 2), "\x01" * longest]):
        record = json.dumps({"digest": digest})
        kv.put(f"{prefix}{key}", record)
        assert kv.violation_of(f"{prefix}x", record) == ["digest", [digest]]
    assert error_of(kv.put, f"{prefix}x", json.dumps({"digest": "d" * (longest + 1)})).reason == "NOT_INDEXABLE"


@scenario()
def a_per_tenant_index_is_unique_within_each_tenant(stage: Stage) -> None:
    kv, prefix, name, ann = stage.kv, f"{stage.name}/", f"i{stage.name}", '{"login": "ann"}'
    kv.put(f"{prefix}eu/acme/files/1", "not a record")
    assert kv.create_tenant_index(prefix, name, 2, "users/") == ["tenant", 2, "users/"]
    assert not [line for line in kv.logs() if name in line and "leaves out all" in line]
    kv.put(f"{prefix}eu/acme/users/0", '{"Login": "ann"}')
    kv.create_tenant_index(prefix, name, 2, "users/")
    assert [line for line in kv.logs() if name in line and "leaves out all" in line]
    for tenant in ("eu/acme", "us/acme"):
        stage.rival.put(f"{prefix}{tenant}/users/1", ann)
    assert kv.violation_of(f"{prefix}us/acme/users/2", ann) == [name, ["us/acme", "ann"]]
    assert kv.query_index(prefix, name, {"eq": ["eu/acme", "ann"]}, 9, False) == [f"{prefix}eu/acme/users/1"]
    assert [kv.count_index(prefix, name, where) for where in ({"eq": ["eu/zeta"]}, {})] == [0, 2]
    kv.drop_index(prefix, name)


@scenario()
def a_query_in_a_transaction_sees_its_writes_and_no_phantom(stage: Stage) -> None:
    kv, prefix = stage.kv, f"{stage.name}/"
    kv.create_index(prefix, "team", [{"pointer": "/team"}], False)
    put_all(kv, prefix, kept={"team": "red"}, old={"team": "red"})
    members = [prefix + key for key in ("kept", "new", "phantom")]
    assert kv.replace_team_member(prefix) == [members, 3]
    assert kv.query_index(prefix, "team", {"eq": ["red"]}, 9, False) == members


@scenario(together=True, is_long=True)
def only_one_of_several_racing_writers_gets_a_unique_value(stage: Stage) -> None:
    prefix, clients = f"{stage.name}/", [stage.rival, *(stage.connect(driver=driver) for driver in stage.drivers)]
    clients[-1].create_index(prefix, "email", EMAIL, True)
    for number in range(5):
        email, keys = f"{number}@example.com", [f"{prefix}{number}/{kv.id}" for kv in clients]
        record = json.dumps({"email": email.upper()})
        calls = [kv.start("violation_of", key, record) for kv, key in zip(clients, keys, strict=True)]
        violations = [call.result() for call in calls]
        assert [each for each in violations if each] == [["email", [email]]] * (len(clients) - 1)
        assert [kv.find(prefix, "email", email) for kv in clients] == [keys[violations.index(None)]] * len(clients)
        assert clients[0].count(f"{prefix}{number}/") == 1


@scenario(together=True, is_long=True)
def curl_finds_a_record_that_python_wrote_and_kvctl_patched(stage: Stage) -> None:
    prefix = f"{stage.name}/"
    kv = stage.connect(driver=next(driver for driver in stage.drivers if driver.flavour == "blocking"))
    kv.create_index(prefix, "email", EMAIL, True)
    put_all(kv, prefix, ann={"name": "Ann", "email": "old@example.com"})
    PLAIN.kvctl("update", "merge", f"{prefix}ann", '{"email": "Ann@example.com"}')

    def find(email: str) -> list[str]:
        url = f"{PLAIN.endpoints[1]}/v1/keyspaces/default/indexes/email/query?prefix={prefix}&eq={email}"
        page = subprocess.check_output(["curl", "--silent", "--fail", "--retry", "20", "--noproxy", "*", url])
        return [json.loads(item["value"])["name"] for item in json.loads(page)["items"]]

    assert [find("ann@EXAMPLE.com"), find("old@example.com")] == [["Ann"], []]
