import json
import os
import ssl
import subprocess
import time
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPResponse, HTTPSConnection
from pathlib import Path
from typing import Any
from urllib.parse import quote

from .waiting import TIME_LIMIT, wait_until

CERTIFICATES = Path(".kvstore/certs").absolute()
AUTHORITY = str(CERTIFICATES / "ca.crt")
PASSWORD = (CERTIFICATES / "app.password").read_text().strip()


@dataclass(frozen=True)
class Cluster:
    """Nodes that a scenario inspects and changes without an SDK."""

    scheme: str
    base_port: int
    nodes: int = 3

    @property
    def ports(self) -> list[int]:
        return [self.base_port + node for node in range(self.nodes)]

    @property
    def endpoints(self) -> list[str]:
        return [f"{self.scheme}://127.0.0.1:{port}" for port in self.ports]

    def open(self, method: str, path: str, body: object = None, token: str | None = None) -> HTTPResponse:
        """Sends a request to the first node and returns the response unread. Retries while the cluster is busy."""
        headers = {"Connection": "close"} | ({"Authorization": f"Bearer {token}"} if token else {})
        deadline = time.monotonic() + TIME_LIMIT
        while True:
            connection = HTTPConnection("127.0.0.1", self.base_port, TIME_LIMIT)
            if self.scheme == "https":
                tls = ssl.create_default_context(cafile=AUTHORITY)
                connection = HTTPSConnection("127.0.0.1", self.base_port, timeout=TIME_LIMIT, context=tls)
            connection.request(method, f"/v1/{path}", None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            if response.status < 300:
                return response
            problem = response.read()
            if response.status not in (429, 503, 504) or time.monotonic() > deadline:
                raise RuntimeError(f"{method} {path} failed: {problem!r}")
            time.sleep(0.25)

    def send(self, method: str, path: str, body: object = None) -> Any:
        return json.loads(self.open(method, path, body).read() or "null")

    def lock(self, name: str) -> Any:
        """Returns the lock's `holder`, if it has one, and the number of clients that are `waiting`."""
        return self.send("GET", f"locks/{quote(name, safe='')}")

    def kvctl(self, *words: str, stdin: str = "") -> str:
        # The plain cluster needs its endpoints. For the secure cluster, kvctl uses the profile in the working
        # directory.
        target = ["--endpoints", ",".join(self.endpoints)] if self.scheme == "http" else []
        command = [os.environ["KVCTL"], "--timeout", f"{TIME_LIMIT}s", *target, *words]
        directory = "../plain" if target else "."
        try:
            return subprocess.check_output(command, input=stdin, stderr=subprocess.PIPE, text=True, cwd=directory)
        except subprocess.CalledProcessError as failure:
            failure.add_note(failure.stderr)
            raise

    def split(self, keyspace: str, key: str) -> None:
        """Waits for other splits and moves, because a group takes part in one hand-off at a time."""

        def try_to_split() -> bool:
            try:
                self.kvctl("range", "split", key, "--keyspace", keyspace)
            except subprocess.CalledProcessError as failure:
                if "wait until that ends" not in failure.stderr:
                    raise
                return False
            return True

        wait_until(try_to_split)


PLAIN = Cluster("http", int(os.environ["PLAIN_PORT"]))
SECURE = Cluster("https", int(os.environ["SECURE_PORT"]), int(os.environ.get("SECURE_NODES", "3")))
