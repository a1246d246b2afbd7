import os
import select
import signal
import socket
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path
from unittest import mock

import pytest

import kvstore
from kvstore.testing import TemporaryNode

pytestmark = pytest.mark.long


@pytest.mark.parametrize("run", range(2))
def test_each_test_has_its_own_keys_and_locks(kvstore_client: kvstore.Client, kv: kvstore.Client, run: int) -> None:
    assert kvstore_client.increment("runs") == 1
    with kvstore.Client() as application, kv.lock("report"), application.lock("report", wait=0):
        assert application.get_json("runs") == 1


def test_a_node_that_cannot_start_names_the_cause() -> None:
    with pytest.raises(FileNotFoundError, match="KVSTORE_SERVER"):
        TemporaryNode("no-such-program")
    with pytest.raises(RuntimeError, match=r"(?s)has exited.*NoSuchSetting"):
        TemporaryNode(settings={"NoSuchSetting": 1})


@pytest.mark.parametrize("port", range(3), ids=["client", "peer", "http"])
def test_a_node_whose_port_is_taken_starts_again(port: int) -> None:
    listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(6)]
    probes = [nullcontext(each) if number == port else each for number, each in enumerate(listeners)]
    with (
        listeners[port],
        mock.patch("socket.create_server", side_effect=probes) as create_server,
        TemporaryNode(timeout=150) as node,
        kvstore.Client(node.connection_string) as client,
    ):
        assert (client.increment("runs"), create_server.call_count) == (1, 6)


@pytest.mark.skipif("KVCTL" not in os.environ, reason="KVCTL must name the program kvctl.")
def test_a_node_needs_only_kvctl_on_the_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "kvctl").symlink_to(os.environ["KVCTL"])
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("KVSTORE_SERVER")
    with TemporaryNode(timeout=150) as node, kvstore.Client(node.connection_string) as client:
        assert client.increment("runs") == 1


def die_with_a_node(_url: str, _name: str) -> None:
    if os.fork() == 0:
        node = TemporaryNode()
        print(node.connection_string)
        os.kill(os.getpid(), signal.SIGKILL)
    os.wait()


def test_a_node_ends_with_a_killed_test_process(
    run_alone: Callable[[Callable[[str, str], object]], list[str]], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pipe, server = tmp_path / "pipe", tmp_path / "server"
    os.mkfifo(pipe)
    server.write_text(f'#!/bin/sh\nexec "{os.environ["KVSTORE_SERVER"]}" "$@" 9>"{pipe}"\n')
    server.chmod(0o700)
    monkeypatch.setenv("KVSTORE_SERVER", str(server))
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    # The pipe becomes readable when the node, which is its only writer, has exited.
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)) as reader:
        assert run_alone(die_with_a_node)
        assert select.select([reader], [], [], 120)[0]


def test_a_reset_drops_the_keyspaces_of_the_node(kvstore_node: TemporaryNode) -> None:
    with kvstore.Client(kvstore_node.create_keyspace()) as client:
        client.index("users/", "email").create("/email")
        kvstore_node.reset()
        with pytest.raises(kvstore.KvError, match="NOT_FOUND"):
            client.indexes()
