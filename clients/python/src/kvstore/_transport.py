import json
import math
import os
import random
import ssl
import time
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import httpx

from ._errors import KvError
from ._runtime import Runtime
from ._wire import Json, segment, to_json

# Nodes remember a result for five minutes. A later retry could apply the write again.
_WRITE_TIMEOUT_MAX = 240
_SEQUENCE_MAX = 1_000_000

POLL = 10
"""The longest wait of one request. A longer wait repeats the request, which detects a node that no longer answers."""


@dataclass(frozen=True)
class Call:
    method: str
    path: str
    """The path after /v1/."""
    body: bytes | Json | None = None
    query: Json = field(default_factory=dict)
    headers: dict[str, str] = field(default_factory=dict)
    is_write: bool = False
    """Whether the call needs an idempotency key to be safe to repeat."""
    is_stream: bool = False
    """Whether the caller reads and closes the response."""
    wait: float = 0
    """How long the server may stay silent on purpose, which extends the time limits."""
    attempt_timeout: float | None = None


def backoff(failures: int) -> float:
    """Returns a random delay whose upper bound doubles with each failure, up to one second."""
    return random.uniform(0, min(0.01 * 2 ** min(failures, 7), 1))


def poll_time(deadline: float) -> float:
    return min(max(deadline - time.monotonic(), 0), POLL)


def deadline_after(wait: float | None) -> float:
    return math.inf if wait is None else time.monotonic() + wait


class Transport:
    """Sends requests to the first node that works. It signs in, retries, and applies each write exactly once."""

    def __init__(
        self,
        new_runtime: Callable[[ssl.SSLContext | bool], Runtime],
        endpoints: str | Sequence[str],
        keyspace: str,
        credentials: tuple[str, str] | None,
        tls: ssl.SSLContext | None,
        timeout: float,
        attempt_timeout: float,
    ) -> None:
        listed = endpoints.split(",") if isinstance(endpoints, str) else endpoints
        self._endpoints = [endpoint.strip().rstrip("/") for endpoint in listed]
        for url in self._endpoints or [""]:
            if not url.startswith(("http://", "https://")):
                raise ValueError(f"'{url}' is not a valid endpoint. Expected http://HOST:PORT or https://HOST:PORT.")
            if (credentials or tls) and not url.startswith("https:"):
                raise ValueError(f"'{url}' does not use TLS, which credentials and tls require. Use https://.")
        self.keyspace = f"keyspaces/{segment(keyspace)}"
        """The path of the client's keyspace."""
        self.timeout = timeout
        self.runtime = new_runtime(tls or True)
        self._attempt_timeout = attempt_timeout
        self._credentials = credentials
        self._token: str | None = None
        self._is_closed = False
        self._node = 0
        """Counts the failovers. The current node is this number modulo the number of endpoints."""
        self._idle_keys: dict[int, list[tuple[str, int]]] = {}
        """For each process id, the idempotency keys that no request is using, with their last sequence numbers."""

    async def close(self) -> None:
        self._is_closed = True
        await self.runtime.close()

    async def json(self, call: Call) -> Any:
        """Returns the response's JSON, or None if it has no content."""
        response = await self.send(call)
        return response.json() if response.content else None

    async def send(self, call: Call) -> httpx.Response:
        if not call.is_write:
            return await self._retry(call, self.timeout)
        # A forked process inherits the keys, and must not get the results of another process's requests.
        idle_keys = self._idle_keys.setdefault(os.getpid(), [])
        try:
            key, sequence = idle_keys.pop()
        except IndexError:
            key, sequence = uuid.uuid4().hex, 0
        sequence += 1
        headers = {"Idempotency-Key": key, "Idempotency-Sequence": str(sequence)}
        try:
            numbered = replace(call, headers=call.headers | headers)
            return await self._retry(numbered, min(self.timeout, _WRITE_TIMEOUT_MAX))
        finally:
            if sequence < _SEQUENCE_MAX:
                idle_keys.append((key, sequence))

    async def _retry(self, call: Call, limit: float) -> httpx.Response:
        body = to_json(call.body) if isinstance(call.body, dict) else call.body
        deadline = time.monotonic() + call.wait + limit
        attempt_timeout = call.attempt_timeout or self._attempt_timeout
        may_have_applied = has_new_token = False
        failures = 0
        while True:
            node, token = self._node, None
            try:
                token = None if call.path == "tokens" else await self._sign_in(deadline)
                node = self._node
                # A pause or a slow sign-in can outlast the time for which the nodes remember an earlier attempt.
                if may_have_applied and time.monotonic() >= deadline:
                    raise KvError("DEADLINE_EXCEEDED", "The request's time limit passed before it could be retried.")
                left = max(deadline - time.monotonic(), 0.001)
                return await self._attempt(call, body, token, min(call.wait + attempt_timeout, left))
            except KvError as error:
                may_have_applied |= error.outcome_unknown
                # These statuses report the write's result, which is the same for all attempts.
                if error.status not in (404, 409, 412):
                    error.outcome_unknown = may_have_applied
                if error.status == 401 and token and not has_new_token:
                    if self._token == token:
                        self._token = None
                    has_new_token = True
                    continue
                if not error.is_transient:
                    raise
                # Concurrent requests that fail on one node cause a single failover.
                if self._node == node:
                    self._node = node + 1
                if error.code == "DEADLINE_EXCEEDED":
                    attempt_timeout *= 2
                delay = error.retry_after + backoff(failures)
                if time.monotonic() + delay >= deadline:
                    raise
            failures += 1
            await self.runtime.sleep(delay)

    async def _attempt(self, call: Call, body: bytes | None, token: str | None, limit: float) -> httpx.Response:
        if self._is_closed:
            raise KvError("CLOSED", "The client has been closed.")
        endpoint = self._endpoints[self._node % len(self._endpoints)]
        authorization = {"Authorization": f"Bearer {token}"} if token else {}
        request = httpx.Request(
            call.method,
            f"{endpoint}/v1/{call.path}",
            params={name: value for name, value in call.query.items() if value is not None},
            headers=call.headers | {"Sec-KvStore-Client": "1"} | authorization,
            content=body,
            extensions={"timeout": httpx.Timeout(limit, connect=max(limit - call.wait, min(limit, 1))).as_dict()},
        )
        may_write = call.method != "GET" and call.path != "tokens"
        try:
            response = await self.runtime.send(request)
            if call.is_stream and response.is_success:
                return response
            try:
                content = await self.runtime.read(response)
            finally:
                await self.runtime.discard(response)
        except (httpx.TransportError, ssl.SSLError) as cause:
            raise KvError(
                "DEADLINE_EXCEEDED" if isinstance(cause, httpx.TimeoutException) else "UNAVAILABLE",
                f"{endpoint} did not answer: {cause!r}",
                outcome_unknown=may_write and not isinstance(cause, httpx.ConnectError | httpx.ConnectTimeout),
            ) from cause
        if response.is_success:
            return response
        if response.headers.get("Content-Type") == "application/problem+json":
            raise KvError.from_problem(json.loads(content))
        status = response.status_code
        raise KvError(
            "UNAVAILABLE" if status >= 500 or status == 429 else "INTERNAL",
            f"{endpoint} returned the status {status} without an error of KvStore's HTTP API.",
            status=status,
            outcome_unknown=may_write,
        )

    async def _sign_in(self, deadline: float) -> str | None:
        """Returns the bearer token. Concurrent requests share one sign-in, and their wait counts toward `deadline`."""
        token = self._token
        if token is None and self._credentials:
            name, password = self._credentials
            async with self.runtime.exclusively():
                call = Call("POST", "tokens", {"name": name, "password": password})
                left = deadline - time.monotonic()
                token = self._token = self._token or (await self._retry(call, left)).json()["token"]
        return token
