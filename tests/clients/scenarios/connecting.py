import base64
from contextlib import closing
from importlib.metadata import version

from harness.cluster import PLAIN
from harness.drivers import error_of
from harness.maintenance import MaintenancePage
from harness.requests import read_of
from harness.scenario import scenario
from harness.stage import PATIENT, Stage
from harness.waiting import wait_until


def mentions(text: str, key: str) -> bool:
    return key in text or base64.urlsafe_b64encode(key.encode()).decode().rstrip("=") in text


@scenario()
def a_connection_string_names_nodes_and_settings(stage: Stage) -> None:
    keyspace, kv = f"k{stage.name}", stage.new_client()
    PLAIN.send("POST", "keyspaces", {"name": keyspace, "ifNotExists": True})
    first, *others = stage.proxy.addresses
    stage.proxy.take_down(0)
    ports = ",".join(address.split(":")[1] for address in others)
    kv.connect_string(f'{first},{ports}; defaultKEYSPACE="{keyspace}";Timeout=00:02:00;AttemptTimeout=60000ms')
    kv.put(stage.name, "value")
    assert [stage.connect(keyspace=keyspace).get(stage.name), stage.kv.get(stage.name)] == ["value", None]


@scenario()
def a_wrong_connection_string_is_refused_without_showing_the_password(stage: Stage) -> None:
    for setting, named in [("Timout=5s", "Timout"), ("Timeout=soon", "Timeout")]:
        text = f"127.0.0.1:{PLAIN.base_port};{setting};User=a;Password=s3cret"
        error = error_of(stage.new_client().connect_string, text)
        assert (error.code, named in error.message, "s3cret" in error.message) == ("INVALID_ARGUMENT", True, False)


@scenario()
def the_environment_can_hold_the_connection_string(stage: Stage) -> None:
    kv = stage.new_client()
    kv.connect_environment("ConnectionStrings__KvStore", f"{PLAIN.endpoints[0]};Timeout={PATIENT:.0f}s")
    assert kv.increment(stage.name) == 1


@scenario(lacking="dotnet")
def clients_spread_over_the_nodes(stage: Stage) -> None:
    for _ in range(20):
        stage.connect_string(stage.proxy.endpoints).get(stage.name)
    assert len(set(stage.proxy.nodes_of(read_of(stage.name)))) > 1


@scenario(is_long=True)
def connections_are_reused_beside_many_watches(stage: Stage) -> None:
    kv = stage.connect_through_proxy()
    for number in range(64):
        kv.watch(f"{stage.name}/{number}")
    before = stage.proxy.accepted
    for _ in range(20):
        kv.get(stage.name)
    assert stage.proxy.accepted - before < 10


@scenario()
def a_closed_client_refuses_calls_and_keeps_no_connection(stage: Stage) -> None:
    kv = stage.connect_through_proxy()
    kv.put(stage.name, "")
    read = stage.proxy.intercept(read_of(stage.name))
    running = kv.start("get", stage.name)
    read.wait()
    kv.close()
    assert error_of(kv.get, stage.name).code == "CLOSED"
    error_of(running.result)
    read.deliver()
    wait_until(lambda: not stage.proxy.connections)


@scenario()
def keys_and_values_stay_out_of_logs(stage: Stage) -> None:
    kv = stage.connect_through_proxy()
    kv.put(stage.name, stage.name)
    read = stage.proxy.intercept(read_of(stage.name))
    running = kv.start("get", stage.name)
    read.wait()
    read.lose()
    running.result()
    assert [line for line in kv.logs() if mentions(line, stage.name)] == []


@scenario()
def a_call_has_a_span_without_its_key(stage: Stage) -> None:
    [(name, attributes)] = stage.kv.trace_put(PLAIN.endpoints, stage.name)
    assert (name, attributes["db.operation.name"], attributes["db.namespace"]) == ("put default", "put", "default")
    assert not mentions(str(attributes), stage.name)


@scenario()
def a_prefix_applies_to_keys_indexes_and_locks(stage: Stage) -> None:
    prefix, plain = f"{stage.name}/", stage.rival
    kv = stage.connect_string(PLAIN.endpoints, f"Prefix={prefix}")
    kv.watch("a/")
    for key in (f"{stage.name}.", prefix, f"{stage.name}0"):
        plain.put(key, "outside")
    kv.transfer("a/1", "a/2")
    assert [kv.next_change("a/")[1], kv.sell("a/2", 1), kv.get_many(["a/1"])] == ["a/1", [True, "0"], ["-1"]]
    assert [kv.scan(""), kv.count(""), plain.get(f"{prefix}a/2")] == [["a/1", "a/2"], 2, "0"]
    assert kv.scan_own_writes("a/", False) == ["a/2", "a/25", "new"]
    kv.update_twice("b", "numbered", ["x", "y"])
    assert plain.count(f"{prefix}b/") == 2
    kv.create_index("c/", "team", [{"pointer": "/team"}], False)
    kv.put("c/kept", '{"team": "red"}')
    assert kv.replace_team_member("c/") == [["c/kept", "c/new", "c/phantom"], 3]
    assert [kv.list_indexes("")[0][0], plain.list_indexes(prefix)[0][0]] == ["c/", f"{prefix}c/"]
    kv.drop_index("c/", "team")
    fence = kv.lock("report")
    assert [fence["lock"], kv.put("report", "", fence=fence) > 0] == [f"{prefix}report", True]


@scenario(lacking="dotnet", is_long=True)
def a_maintenance_page_is_no_result(stage: Stage) -> None:
    key = stage.name
    for content_type, text in [("text/html", b"<p>Back at 10</p>"), ("application/json", b'{"status":"down"}')]:
        page = stage.cleanup.enter_context(closing(MaintenancePage(content_type, text)))

        def run(command: str, *args: object, first: str = page.endpoint) -> object:
            return stage.connect([first, *PLAIN.endpoints]).start(command, *args).result()

        run("put", key, "1")
        assert stage.rival.get(key) == "1"
        assert [run("get", key), run("increment", key), run("count", key)] == ["1", 2, 1]
        assert [run("scan", key), run("sell", key, 1), run("delete", key)] == [[key], [True, "1"], True]
        run("watch", key)
        # The path of this job ends like that of a lease's renewal.
        assert [run("try_enqueue", key, "renew", ""), run("cancel_job", key, "renew")] == [True, True]
        assert [run("take", key), run("scheduled_jobs", key), run("pause_job", key, "none")] == [None, [], False]
        assert len(page.user_agents) >= 8


@scenario(lacking="dotnet")
def requests_name_their_sdk(stage: Stage) -> None:
    page = stage.cleanup.enter_context(closing(MaintenancePage("text/html", b"")))
    stage.connect([page.endpoint, *PLAIN.endpoints]).count(stage.name)
    language = "typescript" if stage.drivers[0].flavour == "typescript" else "python"
    assert page.user_agents[0] == f"kvstore-{language}/{version('kvstore-client')}"
