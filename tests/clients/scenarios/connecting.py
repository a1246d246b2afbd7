import base64

from harness.cluster import PLAIN
from harness.drivers import error_of
from harness.requests import read_of
from harness.scenario import scenario
from harness.stage import PATIENT, Stage
from harness.waiting import wait_until


def mentions(text: str, key: str) -> bool:
    return key in text or base64.urlsafe_b64encode(key.encode()).decode().rstrip("=") in text


@scenario()
def a_connection_string_names_nodes_and_settings(stage: Stage) -> None:
    keyspace, kv = f"k{stage.name}", stage.new_client()
    PLAIN.send("POST", "keyspaces", {"name": keyspace})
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


@scenario()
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
