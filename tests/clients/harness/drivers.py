"""Gives the four clients one interface: `kv.put("key", "value")` runs the command `put` in a driver process.

A driver reads one JSON line per command, `{id, client, command, args, options}`, and runs the commands concurrently.
It answers with `{id, result}` or `{id, error}`, and exits when its input is closed. Except for .NET, a line may also
hold a list of commands, which then start in the same turn of the event loop.
"""

import itertools
import json
import os
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import Future, wait
from dataclasses import dataclass
from typing import Any

from .waiting import TIME_LIMIT

_COMMANDS = {
    "dotnet": ["dotnet", os.environ["DOTNET_DRIVER"]],
    "blocking": [sys.executable, "-m", "python_driver", "blocking"],
    "typescript": ["node", "driver.js"],
    "asyncio": [sys.executable, "-m", "python_driver", "asyncio"],
}
FLAVOURS = list(_COMMANDS)
# Drivers start on other threads, where a copy can fail because pytest removes a variable after each test.
_ENVIRONMENT = dict(os.environ)
# Only the scenarios decide which certificate authority a client trusts.
_ENVIRONMENT.pop("NODE_EXTRA_CA_CERTS", None)


@dataclass
class ClientError(Exception):
    """An error of any SDK. An argument that the SDK itself refuses has the code INVALID_ARGUMENT."""

    code: str
    message: str
    reason: str | None = None
    is_transient: bool = False
    outcome_unknown: bool = False
    current_value: int | None = None

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"


class Driver:
    """A process that runs clients of one flavour: dotnet, typescript, blocking (Python) or asyncio (Python)."""

    def __init__(self, flavour: str) -> None:
        self.flavour = flavour
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(_COMMANDS[flavour], stdin=pipe, stdout=pipe, env=_ENVIRONMENT)
        self._ids = itertools.count()
        self._mutex = threading.Lock()
        self._pending: dict[int, Future[Any]] = {}
        threading.Thread(target=self._read, daemon=True).start()

    def start(self, *requests: dict[str, object]) -> list[Future[Any]]:
        assert self.process.stdin
        with self._mutex:
            numbered = {next(self._ids): request for request in requests}
            futures = {number: Future[Any]() for number in numbered}
            self._pending.update(futures)

            messages = [{"id": number} | request for number, request in numbered.items()]
            self.process.stdin.write(json.dumps(messages if len(messages) > 1 else messages[0]).encode() + b"\n")
            self.process.stdin.flush()
        return list(futures.values())

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def _read(self) -> None:
        assert self.process.stdout
        for reply in map(json.loads, self.process.stdout):
            future = self._pending.pop(reply["id"])
            if "error" in reply:
                future.set_exception(ClientError(**reply["error"]))
            else:
                future.set_result(reply.get("result"))
        for future in list(self._pending.values()):
            future.set_exception(RuntimeError(f"The driver for {self.flavour} has exited."))


class Call:
    """A command that may still be running."""

    def __init__(self, future: Future[Any]) -> None:
        self._future = future
        self._started = time.monotonic()

    @property
    def is_done(self) -> bool:
        return self._future.done()

    def finishes_within(self, seconds: float) -> bool:
        """Returns whether the command finishes in time. Raises TimeoutError once it has run for TIME_LIMIT."""
        if time.monotonic() - self._started > TIME_LIMIT:
            raise TimeoutError("The command did not finish.")
        return bool(wait([self._future], seconds).done)

    def result(self) -> Any:
        return self._future.result(TIME_LIMIT)


class Client:
    """One client of an SDK. Calling an undefined method runs the driver command of that name and waits for it."""

    def __init__(self, driver: Driver) -> None:
        self.driver = driver
        self.id = uuid.uuid4().hex
        self.companions: list[Future[Any]] | None = None
        """If this is a list, each command starts between gets of a missing key, which the list collects."""

    def start(self, command: str, *args: object, **options: object) -> Call:
        request: dict[str, object] = {"client": self.id, "command": command, "args": args, "options": options}
        # The command trace_put replaces the client, and would record the spans of its companions.
        if self.companions is None or command == "trace_put":
            return Call(self.driver.start(request)[0])

        # An SDK may send the first of several calls alone, so the command comes second.
        get = request | {"command": "get", "args": [f"missing/{self.id}"], "options": {}}
        before, call, after = self.driver.start(get, request, get)
        self.companions += [before, after]
        return Call(call)

    def __getattr__(self, command: str) -> Callable[..., Any]:
        return lambda *args, **options: self.start(command, *args, **options).result()


def error_of(command: Callable[..., object], *args: object, **options: object) -> ClientError:
    try:
        result = command(*args, **options)
    except ClientError as error:
        return error
    raise AssertionError(f"The call did not fail, but returned {result!r}.")
