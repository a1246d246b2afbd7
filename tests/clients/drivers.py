"""Gives the three clients one interface: `driver.put("key", "value")` runs the command `put`."""

import asyncio
import os
import ssl
import subprocess
import threading
import uuid
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path
from typing import Any

import httpx

import kvstore
import kvstore.aio
from commands import Commands, run_blocking

FLAVOURS = ["typescript", "blocking", "asyncio"]
NODES = [f"https://127.0.0.1:{int(os.environ['BASE_PORT']) + node}" for node in range(3)]
PASSWORD = Path(".kvstore/certs/app.password").read_text().strip()
TLS = ssl.create_default_context(cafile=".kvstore/certs/ca.crt")
TIME_LIMIT = 240
"""Only ends a test that hangs."""

http = httpx.Client(verify=TLS, timeout=TIME_LIMIT, trust_env=False, limits=httpx.Limits(max_keepalive_connections=0))


@cache
def node_process() -> tuple[subprocess.Popen[bytes], int]:
    """Starts driver.js, which exits with this process, and returns it with its port."""
    process = subprocess.Popen(["node", "driver.js"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert process.stdout
    return process, int(process.stdout.readline())


@cache
def event_loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return loop


class Driver:
    def __init__(
        self, flavour: str, endpoints: list[str] = NODES, password: str = PASSWORD, timeout: float = TIME_LIMIT
    ) -> None:
        self.flavour = flavour
        self._connection = [uuid.uuid4().hex, [endpoints, password, timeout]]
        if flavour != "typescript":
            client = kvstore.Client if flavour == "blocking" else kvstore.aio.Client
            # On a slow machine, abandoning an attempt to take a job would delay that job for its whole TTL.
            self._commands = Commands(
                client(endpoints, credentials=("app", password), tls=TLS, timeout=timeout, attempt_timeout=timeout)
            )

    def __getattr__(self, command: str) -> Callable[..., Any]:
        return partial(self._run_in_node if self.flavour == "typescript" else self._run_in_python, command)

    def _run_in_python(self, command: str, *args: object) -> Any:
        coroutine = getattr(self._commands, command)(*args)
        if self.flavour == "blocking":
            return run_blocking(coroutine)
        return asyncio.run_coroutine_threadsafe(coroutine, event_loop()).result(TIME_LIMIT)

    def _run_in_node(self, command: str, *args: object) -> Any:
        reply = http.post(f"http://127.0.0.1:{node_process()[1]}", json=[*self._connection, command, args]).json()
        if "problem" in reply:
            raise kvstore.KvError.from_problem(reply["problem"])
        if "error" in reply:
            raise (ValueError if reply["isBadValue"] else AssertionError)(reply["error"])
        return reply["result"]
