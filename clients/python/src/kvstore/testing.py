"""Starts a real node for tests. The package also installs the pytest fixtures of `kvstore.pytest_plugin`."""

import http.client
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Mapping
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Self

from . import _clock
from ._blocking import Client
from ._errors import KvError

_SUPERVISOR = [sys.executable, "-I", str(Path(__file__).with_name("_supervisor.py"))]
# The errors of Linux, macOS and Windows for a port that another socket has.
_PORT_TAKEN = re.compile("address already in use|only one usage of each socket address", re.IGNORECASE)
_SETTINGS = {
    "ReplicaLoops": 1,
    "WalSegmentMebibytes": 4,
    "DiskReserveMebibytes": 1,
    "HeartbeatMilliseconds": 50,
    "ElectionTimeoutMinMilliseconds": 100,
    "ElectionTimeoutMaxMilliseconds": 150,
}


class TemporaryNode:
    """Starts a cluster of one node on free loopback ports and in a temporary directory, and waits until it is ready.

    Args:
        server: The program. The default is the variable `KVSTORE_SERVER`, then `KvStore.Server` on the `PATH`, and then
            the server that is installed with `kvctl`.
        settings: Further settings of the node, such as `{"HistorySecondsKept": 5}`.
        timeout: The time limit of the start, and of each request through the connection strings.
    """

    def __init__(
        self, server: str | None = None, settings: Mapping[str, object] | None = None, timeout: float = 60
    ) -> None:
        command = _find_server(server or os.environ.get("KVSTORE_SERVER"))
        self._owner = os.getpid()
        self._keyspaces: list[str] = []
        # Another process can take a port before the node has bound it.
        for is_last in (False, False, True):
            try:
                self.endpoint = self._start(command, settings or {}, _clock.after(timeout))
                """The URL of the node."""
                break
            except RuntimeError as error:
                if is_last or not _PORT_TAKEN.search(str(error)):
                    raise
        self.connection_string = f"{self.endpoint};Timeout={timeout}s"
        """The connection string of the keyspace "default"."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def create_keyspace(self) -> str:
        """Creates an empty keyspace with its own locks and elections, and returns its connection string."""
        name = f"test-{uuid.uuid4().hex[:12]}"
        with Client(self.connection_string) as client:
            client.create_keyspace(name, own_locks=True)
        self._keyspaces.append(name)
        return f"{self.connection_string};DefaultKeyspace={name};LockScope=Keyspace"

    def reset(self) -> None:
        """Drops the keyspaces of `create_keyspace` with their indexes, which count towards the cluster's limits."""
        with Client(self.connection_string) as client:
            while self._keyspaces:
                try:
                    client.drop_keyspace(self._keyspaces.pop())
                except KvError as error:
                    if error.code != "NOT_FOUND":
                        raise

    def stop(self) -> None:
        """Kills the node and deletes its data. A forked process leaves that to its parent."""
        if os.getpid() == self._owner:
            self._resources.close()

    def _start(self, command: list[str], settings: Mapping[str, object], deadline: float) -> str:
        with ExitStack() as probes:
            sockets = [probes.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
            client, peer, health = (f"127.0.0.1:{each.getsockname()[1]}" for each in sockets)
        with ExitStack() as resources:
            directory = Path(tempfile.mkdtemp(prefix="kvstore-test-"))
            resources.callback(shutil.rmtree, directory)
            own = {"ClientAddress": client, "PeerAddress": peer, "HttpAddress": health, "Token": directory.name}
            options = [f"--{name}={value}" for name, value in {**_SETTINGS, **own, **settings}.items()]
            with (directory / "log").open("wb") as log:
                process = subprocess.Popen(
                    [*_SUPERVISOR, *command, *options],
                    cwd=directory,
                    env={name: value for name, value in os.environ.items() if _is_inherited(name)},
                    stdin=subprocess.PIPE,
                    stdout=log,
                    stderr=log,
                    # Ctrl-C must not stop the node before the tests have cleaned up.
                    start_new_session=True,
                    creationflags=getattr(subprocess, "CREATE_NEW_PROCESS_GROUP", 0),
                )
            resources.enter_context(process)
            # Closing the input would not suffice, because a forked process can have a copy of it.
            resources.callback(process.communicate, b"\n")
            while not _is_ready(health):
                if process.poll() is not None or _clock.now() >= deadline:
                    problem = "was not ready in time" if process.poll() is None else "has exited"
                    output = (directory / "log").read_text("utf-8", "replace")
                    raise RuntimeError(f"The node {problem}. Its log ends:\n{output[-2000:]}")
                time.sleep(0.05)
            self._resources = resources.pop_all()
        return f"http://{client}"


def _find_server(given: str | None) -> list[str]:
    """Returns the command that runs the server."""
    if given and given.endswith(".dll") and os.path.isfile(given):
        return ["dotnet", os.path.abspath(given)]
    if program := shutil.which(given or "KvStore.Server"):
        return [os.path.abspath(program)]
    cause = ""
    if not given and (kvctl := shutil.which("kvctl")):
        command = [kvctl, "local", "up", "--print-server"]
        answer = subprocess.run(command, capture_output=True, encoding="utf-8", check=False)
        if answer.returncode == 0:
            return answer.stdout.splitlines()
        cause = f"\n{answer.stderr}"
    raise FileNotFoundError(
        f"The program {given or 'KvStore.Server'} was not found. Set KVSTORE_SERVER to KvStore.Server's path, "
        f"or install it with `dotnet tool install --global kvctl`.{cause}"
    )


def _is_inherited(variable: str) -> bool:
    """The settings of another node, such as KVSTORE_Join, must not reach this one."""
    return not variable.startswith("KVSTORE_") or variable == "KVSTORE_PLATFORM"


def _is_ready(address: str) -> bool:
    with closing(http.client.HTTPConnection(address, timeout=5)) as connection:
        try:
            connection.request("GET", "/readyz")
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
