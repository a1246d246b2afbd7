"""The responses of proxies and of nodes that fail, which a local server imitates."""

import asyncio
import json
import socket
import ssl
import subprocess
from collections.abc import Awaitable, Callable, Iterable
from itertools import repeat
from pathlib import Path
from typing import Any

import pytest

from kvstore import KvError, aio

pytestmark = pytest.mark.usefixtures("only_own_requests")

COUNT = b'HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n{"count":7}'
EMPTY_ERROR = b"HTTP/1.1 500 -\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
REFUSALS = json.loads((Path(__file__).parents[3] / "tests/clients/refusals.json").read_bytes())["rows"]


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


def refusal(status: int, **members: object) -> bytes:
    problem = json.dumps({"status": status, "detail": "", "outcomeUnknown": False} | members).encode()
    head = b"HTTP/1.1 %d -\r\nContent-Type: application/problem+json\r\nContent-Length: %d\r\n\r\n"
    return head % (status, len(problem)) + problem


def error_of_write(*responses: bytes) -> KvError:
    with pytest.raises(KvError) as raised:
        count(responses, call=lambda kv: kv.delete("key"))
    return raised.value


@pytest.mark.parametrize("row", REFUSALS, ids=lambda row: f"{row['code']}-{row.get('reason')}")
def test_the_outcome_of_a_lost_write_stays_unknown_unless_a_refusal_proves_it(row: dict[str, Any]) -> None:
    # The delay exceeds the timeout, so a transient error ends the call too.
    error = error_of_write(b"", refusal(409, code=row["code"], reason=row.get("reason"), retryAfterMs=10**9))
    assert (error.code, error.outcome_unknown) == (row["code"], not row["provesNotApplied"])


@pytest.mark.parametrize("is_unknown", [False, True])
def test_an_internal_error_is_final_and_keeps_its_outcome(is_unknown: bool) -> None:
    error = error_of_write(refusal(500, code="INTERNAL", reason="INTERNAL_ERROR", outcomeUnknown=is_unknown))
    assert (error.reason, error.outcome_unknown) == ("INTERNAL_ERROR", is_unknown)


def test_a_refusal_for_memory_is_retried_only_if_it_has_a_delay() -> None:
    later = refusal(503, code="RESOURCE_EXHAUSTED", reason="MEMORY_FULL", retryAfterMs=1)
    too_large = refusal(503, code="RESOURCE_EXHAUSTED", reason="MEMORY_FULL", detail="too large")
    error = error_of_write(later, too_large, refusal(400, code="INVALID_ARGUMENT"))
    assert (error.detail, error.is_transient) == ("too large", False)


def test_a_call_outlasts_the_errors_of_a_proxy() -> None:
    page = b"HTTP/1.1 500 -\r\nContent-Length: 4\r\nConnection: close\r\n\r\ndown"
    assert len(count([*[EMPTY_ERROR] * 5, page, COUNT])) == 7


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
        client = aio.Client([frozen, url], timeout=55, attempt_timeout=0.2)
        async with client as kv, kv.queue(name).take(wait=0) as job:
            assert job is None

    with socket.create_server(("127.0.0.1", 0)) as listener:
        asyncio.run(main(f"https://127.0.0.1:{listener.getsockname()[1]}"))


def test_creating_an_index_logs_the_warning_and_an_unknown_state_asks_for_an_upgrade(
    caplog: pytest.LogCaptureFixture,
) -> None:
    index = {"prefix": "users/", "name": "email", "fields": [], "unique": False, "recordsIndexed": 0}
    body = json.dumps(index | {"state": "later", "warning": "a backup is old"}).encode()
    response = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body)

    async def create(kv: aio.Client) -> int:
        return (await kv.index("users/", "email").create("/email")).records_indexed

    with pytest.raises(KvError, match=r"the state 'later'.*Upgrade"):
        count(repeat(response), call=create)
    assert "a backup is old" in caplog.text
