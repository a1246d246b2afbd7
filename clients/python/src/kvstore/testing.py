"""Starts a real node for tests. The package also installs the pytest fixtures of `kvstore.pytest_plugin`."""

import http.client
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import uuid
from collections.abc import Mapping
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Self

from . import _clock
from ._blocking import Client

# The shell becomes the node. Its child kills the node when its input ends, which happens if the tests are killed.
_WATCHDOG = 'exec 3<&0; (read -r _ <&3; kill -KILL 0) & exec "$@" </dev/null'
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
        server: The program. The default is the variable `KVSTORE_SERVER`, or else `KvStore.Server` on the `PATH`.
        settings: Further settings of the node, such as `{"HistorySecondsKept": 5}`.
        timeout: The time limit of the start, and of each request through the connection strings.
    """

    def __init__(
        self, server: str | None = None, settings: Mapping[str, object] | None = None, timeout: float = 60
    ) -> None:
        server = server or os.environ.get("KVSTORE_SERVER") or "KvStore.Server"
        if not (program := shutil.which(server)):
            raise FileNotFoundError(f"The program {server} was not found. Set KVSTORE_SERVER to KvStore.Server's path.")
        self._owner = os.getpid()
        # Another process can take a port before the node has bound it.
        for is_last in (False, False, True):
            try:
                self.endpoint = self._start(os.path.abspath(program), settings or {}, _clock.after(timeout))
                """The URL of the node."""
                break
            except RuntimeError as error:
                if is_last or "in use" not in str(error):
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
            client.create_keyspace(name)
        return f"{self.connection_string};DefaultKeyspace={name};LockScope=Keyspace"

    def stop(self) -> None:
        """Kills the node and deletes its data. A forked process leaves that to its parent."""
        if os.getpid() == self._owner:
            self._resources.close()

    def _start(self, program: str, settings: Mapping[str, object], deadline: float) -> str:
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
                    ["sh", "-c", _WATCHDOG, "sh", program, *options],
                    cwd=directory,
                    env={name: value for name, value in os.environ.items() if not name.startswith("KVSTORE_")},
                    stdin=subprocess.PIPE,
                    stdout=log,
                    stderr=log,
                    start_new_session=True,
                )
            resources.enter_context(process)
            resources.callback(_kill, process.pid)
            while not _is_ready(health):
                if process.poll() is not None or _clock.now() >= deadline:
                    problem = "was not ready in time" if process.poll() is None else "has exited"
                    raise RuntimeError(f"The node {problem}. Its log ends:\n{(directory / 'log').read_text()[-2000:]}")
                time.sleep(0.05)
            self._resources = resources.pop_all()
        return f"http://{client}"


def _kill(group: int) -> None:
    with suppress(ProcessLookupError):
        os.killpg(group, signal.SIGKILL)


def _is_ready(address: str) -> bool:
    with closing(http.client.HTTPConnection(address, timeout=5)) as connection:
        try:
            connection.request("GET", "/readyz")
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
