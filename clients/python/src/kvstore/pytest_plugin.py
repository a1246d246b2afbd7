"""The pytest fixtures, which are available once the package is installed."""

from collections.abc import Iterator

import pytest

from ._blocking import Client
from ._settings import VARIABLE
from .testing import TemporaryNode


@pytest.fixture(scope="session")
def kvstore_node() -> Iterator[TemporaryNode]:
    """A node that all tests share. Define a fixture of this name to change its settings."""
    with TemporaryNode() as node:
        yield node


@pytest.fixture
def kvstore_connection_string(kvstore_node: TemporaryNode, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The connection string of an empty keyspace. A client that the test creates without endpoints uses it too."""
    connection_string = kvstore_node.create_keyspace()
    monkeypatch.setenv(VARIABLE, connection_string)
    yield connection_string
    with Client(connection_string) as client:
        client.drop_keyspace(client._inner._transport.settings.keyspace)


@pytest.fixture
def kvstore_client(kvstore_connection_string: str) -> Iterator[Client]:
    """A blocking client of the test's keyspace."""
    with Client(kvstore_connection_string) as client:
        yield client
