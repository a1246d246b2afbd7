"""The responses of proxies and of nodes that fail, which a local server imitates."""

import asyncio
import socket
import ssl
import subprocess
from collections.abc import Awaitable, Callable, Iterable
from itertools import repeat
from pathlib import Path
from typing import Any

import pytest

from kvstore import KvError, aio

COUNT = b'HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n{"count":7}'


def count(
    responses: Iterable[bytes],
    url: str = "http://127.0.0.1",
    server_tls: ssl.SSLContext | None = None,
    call: Callable[[aio.Client], Awaitable[int]] = aio.Client.count,
    **options: Any,
) -> list[bytes]:
    """Counts keys through a server that sends one response per connection, and returns the requests."""
    requests, remaining = list[bytes](), iter(responses)

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        requests.append(await reader.readuntil(b"\r\n\r\n"))
        writer.write(next(remaining))
        writer.transport.abort()

    async def main() -> None:
        async with (
            await asyncio.start_server(answer, "127.0.0.1", 0, ssl=server_tls) as server,
            aio.Client(f"{url}:{server.sockets[0].getsockname()[1]}", attempt_timeout=30, **options) as kv,
        ):
            assert await call(kv) == 7

    asyncio.run(main())
    return requests


@pytest.mark.parametrize(
    "response",
    [
        COUNT + b"HTTP/1.1 408 Request Timeout\r\nContent-Length: 4\r\n\r\nidle",
        b'HTTP/1.1 103 Early Hints\r\nContent-Length: 0\r\n\r\nHTTP/1.1 200 OK\r\n\r\n{"count":7}',
    ],
    ids=["followed by 408", "after 103"],
)
def test_a_response_is_kept_apart_from_its_neighbours(response: bytes) -> None:
    assert len(count(repeat(response), timeout=20)) == 1


def test_the_problem_document_of_a_proxy_is_retried() -> None:
    problem = b'HTTP/1.1 503 Down\r\nContent-Type: application/problem+json\r\nConnection: close\r\n\r\n{"status":503}'
    assert len(count([problem, COUNT])) == 2


def test_the_refusal_of_a_standby_leaves_the_outcome_of_an_earlier_attempt_unknown() -> None:
    problem = b'{"status":409,"code":"FAILED_PRECONDITION","reason":"STANDBY","detail":"","outcomeUnknown":false}'
    head = b"HTTP/1.1 409 -\r\nContent-Type: application/problem+json\r\nContent-Length: %d\r\n\r\n" % len(problem)
    with pytest.raises(KvError) as raised:
        count([b"", head + problem], call=lambda kv: kv.delete("key"))
    assert (raised.value.reason, raised.value.outcome_unknown) == ("STANDBY", True)


def test_the_user_in_a_url_is_sent_to_the_proxy() -> None:
    [request] = count([COUNT], "http://ann:a%40b@127.0.0.1")
    assert b"\r\nAuthorization: Basic YW5uOmFAYg==\r\n" in request


def test_a_refused_client_certificate_is_a_permanent_error(tmp_path: Path) -> None:
    certificate, key = tmp_path / "node.crt", tmp_path / "node.key"
    command = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=node -addext subjectAltName=IP:127.0.0.1"
    subprocess.run([*command.split(), "-out", certificate, "-keyout", key], check=True, capture_output=True)
    server_tls, tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.create_default_context(cafile=certificate)
    server_tls.load_cert_chain(certificate, key)
    assert len(count([b"", COUNT], "https://127.0.0.1", server_tls, tls=tls)) == 2
    with pytest.raises(KvError, match=r"UNTRUSTED_CERTIFICATE.*client certificate"):
        count([b"", b"", b"", COUNT], "https://127.0.0.1", server_tls, tls=tls)


def test_a_take_leaves_a_node_that_is_frozen_while_it_connects(url: str, name: str) -> None:
    async def main(frozen: str) -> None:
        # The handshake itself would fail only after 60 s, which is beyond the call's timeout.
        async with aio.Client([frozen, url], attempt_timeout=0.2) as kv, kv.queue(name).take(wait=0) as job:
            assert job is None

    with socket.create_server(("127.0.0.1", 0)) as listener:
        asyncio.run(main(f"https://127.0.0.1:{listener.getsockname()[1]}"))
