"""Tests of the faults that only Python can have. tests/clients has the scenarios that all SDKs share."""

import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import kvstore
from kvstore.testing import TemporaryNode
from patience import long_timeouts


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "long: runs only in the long form of tests/scripts/clients.sh")


@pytest.fixture
def url(kvstore_node: TemporaryNode) -> Iterator[str]:
    with long_timeouts:
        yield kvstore_node.endpoint


@pytest.fixture
def kv(url: str) -> Iterator[kvstore.Client]:
    with kvstore.Client(url, timeout=120) as client:
        yield client


@pytest.fixture
def only_own_requests(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keeps a new client from asking for its cluster, which would use up the responses of a scripted server."""
    monkeypatch.setattr("kvstore._discovery.Discovery.must_choose", lambda *_: False)


@pytest.fixture
def name() -> str:
    return uuid.uuid4().hex


@pytest.fixture
def run_alone(url: str, name: str) -> Callable[[Callable[[str, str], object]], list[str]]:
    """Calls a function with the URL and the name in a new process, and returns the lines that it prints."""

    def run(function: Callable[[str, str], object]) -> list[str]:
        module = function.__module__
        code = f"import sys; sys.path.append({str(Path(__file__).parent)!r}); import patience, {module}; "
        code += f"patience.long_timeouts.start(); {module}.{function.__name__}({url!r}, {name!r})"
        command = [sys.executable, "-u", "-c", code]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=300).stdout.splitlines()

    return run
