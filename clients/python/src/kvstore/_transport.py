import json
import math
import os
import random
import uuid
from collections.abc import Awaitable
from functools import partial
from typing import TYPE_CHECKING, Any, cast

from . import _clock
from ._attempts import Attempts
from ._batch import Broken, Refused
from ._batch_route import BatchRoute
from ._call import Call
from ._codec import Codec
from ._discovery import Discovery
from ._errors import KvError
from ._failures import (
    CLOSED_AFTER_HANDSHAKE,
    backlog_error,
    foreign_response_error,
    is_throttling,
    network_error,
    response_error,
    successor_error,
)
from ._json import dumps
from ._leaders import is_verdict
from ._origin import is_event_stream, is_from_node
from ._pool import Connection
from ._prefix import KeyPrefix
from ._process import ProcessState
from ._reply import Reply
from ._response import Response
from ._runtime import Runtime
from ._settings import Endpoint, Settings
from ._tokens import TokenSource
from ._wire import segment

if TYPE_CHECKING:
    from opentelemetry.trace import Span, Tracer

# Nodes remember a result for five minutes. A later retry could apply the write again.
_WRITE_TIMEOUT_MAX = 240
# The part of its timeout for which a write waits for its turn. A later start would risk an unknown outcome.
_QUEUED_SHARE = 0.8
# The part of an attempt's time limit that a leader gets. By default, it is about as long as an election, for which a
# forwarded call would wait too.
_LEADER_SHARE = 0.2
_SEQUENCE = "Idempotency-Sequence"
_SEQUENCE_MAX = 1_000_000


def backoff(failures: int) -> float:
    """Returns a random delay whose upper bound doubles with each failure, up to one second."""
    return random.uniform(0, min(0.01 * 2 ** min(failures, 7), 1))


class Transport:
    """Sends requests to a node that works. It signs in, retries, and applies each write exactly once."""

    def __init__(self, runtime_type: type[Runtime], settings: Settings, codec: Codec, tracer: "Tracer | None") -> None:
        self.settings = settings
        self.codec = codec
        self.prefix = KeyPrefix(settings.prefix)
        self.keyspace = f"keyspaces/{segment(settings.keyspace)}"
        """The path of the client's keyspace."""
        self.is_closed = False
        self._has_connected = False
        """Whether any request has received a response, which shows that the client certificate is accepted."""
        self._discovery = Discovery(self._send_discovery, settings.spread)
        self._batches = BatchRoute(settings, self.keyspace, self._connect_batch) if settings.batching else None
        self._tracer = tracer
        self._token: str | None = None
        self._token_source = TokenSource(settings.token) if settings.token else None
        self._token_due_at = math.inf
        """When the token source is asked again, although no node has refused its token."""
        self._new_process = partial(ProcessState, settings.endpoints, settings.spread, runtime_type)
        self._processes: dict[int, ProcessState] = {}
        """A forked process keeps its parent's state, because finalizing it could disturb the parent's connections."""

    @property
    def process(self) -> ProcessState:
        pid = os.getpid()
        return self._processes.get(pid) or self._processes.setdefault(pid, self._new_process())

    @property
    def runtime(self) -> Runtime:
        return self.process.runtime

    @property
    def takeovers(self) -> int:
        """How often another cluster has replaced the client's cluster."""
        return self._discovery.takeovers

    @property
    def _current_token(self) -> str | None:
        return self._token if _clock.now() < self._token_due_at else None

    async def close(self) -> None:
        self.is_closed = True
        if runtimes := self.process.runtimes.copy():
            for runtime in runtimes.values():
                runtime.pool.close()
            for cancel in self.runtime.discoveries.copy().values():
                cancel()
            if batcher := self.runtime.batcher:
                await batcher.close()
            await self.runtime.wait_for_protected()

    def raise_if_closed(self) -> None:
        if self.is_closed:
            raise KvError("CLOSED", "The client has been closed.")

    async def json(self, call: Call) -> Any:
        """Returns the response's JSON, or None if it has no content."""
        response = await self.send(call)
        return json.loads(response.content) if response.content else None

    async def open_stream(self, call: Call) -> Response:
        """Returns a response whose body the caller must read and close."""
        return cast(Response, await self._admit(call, None))

    def send(self, call: Call) -> Awaitable[Reply]:
        return self._trace(self._tracer, call) if self._tracer else self._admit(call, None)

    async def _trace(self, tracer: "Tracer", call: Call) -> Reply:
        from ._tracing import trace

        with trace(tracer, call, self.settings.keyspace) as span:
            return await self._admit(call, span)

    def _admit(self, call: Call, span: "Span | None") -> Awaitable[Reply]:
        """Chooses the first step of a call. It is no coroutine, because each level of them slows down every call."""
        timeout = self.settings.timeout if call.timeout is None else min(call.timeout, self.settings.timeout)
        if call.is_write:
            timeout = min(timeout, _WRITE_TIMEOUT_MAX)
        start = self._queue if call.is_write else self._retry
        if call.ordered_as and (order := self.process.runtime.key_order):
            return order.run(call.ordered_as, call, timeout, partial(start, span=span) if span else start, self._queue)
        return start(call, timeout, span)

    async def _queue(self, call: Call, timeout: float, span: "Span | None" = None) -> Reply:
        """Sends a write as soon as few enough others are in flight."""
        runtime = self.runtime
        if call.is_cleanup or not (limiter := runtime.write_limiter):
            return await self._number(call, timeout, span)
        turn, deadline = runtime.signal(), _clock.after(timeout)
        try:
            has_turn = limiter.try_enter(turn) or await limiter.wait(turn, timeout * _QUEUED_SHARE)
            if not has_turn or not (remaining := _clock.until(deadline)):
                raise backlog_error()
            # A write that needs a retry may wait for an unavailable group, and must not hold up those to other groups.
            call.on_retry = partial(limiter.step_aside, turn)
            response = await self._number(call, remaining, span)
            limiter.note_success(_clock.now() - response.sent_at)
            return response
        finally:
            limiter.leave(turn)

    async def _number(self, call: Call, timeout: float, span: "Span | None") -> Reply:
        """Gives a write its idempotency key, and sends it."""
        idle_keys = self.process.idle_keys
        try:
            key, sequence = idle_keys.pop()
        except IndexError:
            key, sequence = uuid.uuid4().hex, 0
        sequence += 1
        call.headers |= {"Idempotency-Key": key, _SEQUENCE: str(sequence)}
        try:
            return await self._retry(call, timeout, span)
        finally:
            sequence = int(call.headers[_SEQUENCE])
            if sequence < _SEQUENCE_MAX:
                idle_keys.append((key, sequence))

    async def _retry(self, call: Call, timeout: float, span: "Span | None" = None) -> Reply:
        body = dumps(call.body) if isinstance(call.body, dict) else call.body or b""
        process, deadline = self.process, _clock.after(call.wait + timeout)
        runtime, discovery = process.runtime, self._discovery
        if discovery.must_choose(process, call):
            await discovery.choose_cluster(process, call, deadline - call.wait)
        attempts = Attempts()
        takeovers = discovery.takeovers if call.takeovers is None else call.takeovers
        was_sent = False
        budget = runtime.retry_budget if call.is_new_work(self.keyspace) else None
        throttled: KvError | None = None
        while True:
            # The budget does not delay a call that rides out a failover, or that must learn its outcome.
            if budget and was_sent and (not throttled or attempts.may_have_applied):
                budget = None
            if budget and not budget.try_enter():
                seconds = _clock.until(deadline - timeout * (1 - _QUEUED_SHARE))
                if not await budget.wait(runtime.signal(), seconds):
                    raise throttled or backlog_error()
            may_share = not was_sent or throttled is not None
            endpoint = leader = token = throttled = None
            try:
                if self.settings.signs_in and call.path != "tokens":
                    token = self._current_token or await self._sign_in(call, deadline)
                # A pause or a slow sign-in can outlast the time for which the nodes remember an earlier attempt.
                if attempts.may_have_applied and _clock.now() >= deadline:
                    raise KvError("DEADLINE_EXCEEDED", "The request's time limit passed before it could be retried.")
                discovery.mark(process, call)
                if takeovers != discovery.takeovers:
                    if call.takeovers is not None or (attempts.may_have_applied and call.is_write):
                        raise successor_error()
                    takeovers = discovery.takeovers
                endpoint, limit = call.endpoint or process.endpoint, deadline
                if not was_sent and (known := process.leaders.route(call, self.keyspace)) and known is not endpoint:
                    endpoint = leader = known
                    limit = _clock.after(min(self.settings.attempt_timeout, _clock.until(deadline)) * _LEADER_SHARE)
                # Unless it was throttled, a retry travels alone, because the batch may have caused the failure.
                batches, was_sent = self._batches if may_share else None, True
                if span:
                    address: dict[str, str | int] = {"server.address": endpoint.host, "server.port": endpoint.port}
                    span.set_attributes(address)
                    span.add_event("attempt", address | {"kvstore.attempt": attempts.failures + 1})
                outcome = await self._attempt(
                    process, runtime, call, body, token, endpoint, attempts.patience, limit, batches
                )
                if not isinstance(outcome, Refused):
                    return outcome
                attempts.may_have_applied |= outcome.may_have_run and call.may_write
                continue
            except KvError as error:
                throttled = error if is_throttling(error) else None
                if leader and not is_verdict(error):
                    process.avoid_leader(leader, error)
                    # Unless it is throttled, the call starts again at once, and a write keeps its slot.
                    if error.code != "RESOURCE_EXHAUSTED":
                        attempts.may_have_applied = error.outcome_unknown
                        continue
                attempts.record(call, error, token)
                self._prepare_retry(call, error, token, attempts)
                if attempts.is_first_refused_token(error, token):
                    continue
                # A sign-in with a password has already made its own retries.
                if not (endpoint or self._token_source) or call.endpoint:
                    raise
                if final := self._final_error(error, attempts):
                    raise final from final.__cause__
                if span:
                    failed: dict[str, str | int] = {"kvstore.attempt": attempts.failures + 1, "error.type": error.code}
                    span.add_event("attempt failed", failed)
                if endpoint and error.status != 401 and takeovers == self.takeovers:
                    process.fail_over(endpoint, error)
                required = attempts.required_delay(error, endpoint, len(process.endpoints), _clock.now())
                delay = min(required, call.delay_max) + backoff(attempts.failures)
                if _clock.after(delay) >= deadline or (call.is_wanted and not call.is_wanted()):
                    raise
            finally:
                if budget:
                    budget.leave(throttled.retry_after if throttled else 0)
            attempts.failures += 1
            # A throttled write keeps its turn, because another write would only add to the load.
            if call.on_retry and not throttled:
                call.on_retry()
            await runtime.sleep(delay)

    def _send_discovery(self, call: Call, timeout: float | None) -> Awaitable[Reply]:
        return self._retry(call, self.settings.attempt_timeout if timeout is None else timeout, None)

    def _prepare_retry(self, call: Call, error: KvError, token: str | None, attempts: Attempts) -> None:
        """Replaces what a failed attempt has shown to be useless: the token, the sequence number or the site."""
        if error.status == 401 and self._token == token:
            self._token = None
        # The cluster has stored the refusal, and would repeat it even after it has opened.
        if error.reason == "STANDBY" and call.is_write and not attempts.may_have_applied:
            call.headers[_SEQUENCE] = str(int(call.headers[_SEQUENCE]) + 1)
        if attempts.has_tried_all_in_vain(len(self.process.endpoints)):
            self._discovery.accept_standby(self.process)

    def _final_error(self, error: KvError, attempts: Attempts) -> KvError | None:
        has_open_site = self._discovery.may_find_open_site(self.process, attempts.closed_sites)
        return attempts.final_error(
            error, nodes=len(self.process.endpoints), has_connected=self._has_connected, has_open_site=has_open_site
        )

    async def _attempt(
        self,
        process: ProcessState,
        runtime: Runtime,
        call: Call,
        body: bytes,
        token: str | None,
        endpoint: Endpoint,
        patience: int,
        deadline: float,
        batches: BatchRoute | None,
    ) -> Reply | Refused:
        """Sends the request once, in a batch if other calls start at the same time."""
        if not (batches and (batcher := runtime.batcher) and batches.admits(call)):
            return await self._exchange(process, runtime, call, body, token, endpoint, patience, deadline)

        batcher.calls_in_flight += 1
        try:
            outcome = None
            if batcher.calls_in_flight > 1 and (item := batches.item_of(call, body, endpoint)):
                outcome = await batcher.send(batches, endpoint, token, item, deadline)
            if outcome is None:
                return await self._exchange(process, runtime, call, body, token, endpoint, patience, deadline)
        finally:
            batcher.calls_in_flight -= 1

        if isinstance(outcome, Broken):
            if outcome.was_sent:
                raise self._interruption(call, endpoint, outcome.cause, has_response=outcome.has_response)
            self.raise_if_closed()
            raise network_error(endpoint, outcome.cause)
        if isinstance(outcome, Reply):
            self._observe(process, call, outcome)
            self._raise_if_failed(call, outcome)
        return outcome

    async def _exchange(
        self,
        process: ProcessState,
        runtime: Runtime,
        call: Call,
        body: bytes,
        token: str | None,
        endpoint: Endpoint,
        patience: int,
        deadline: float,
    ) -> Response:
        """Sends the call in a request of its own. `patience` multiplies the time limits of the attempt."""
        timeout = call.attempt_timeout or self.settings.attempt_timeout
        request = call.head(endpoint, token, body) + body
        if not call.is_cleanup:
            self.raise_if_closed()
        if not (connection := runtime.pool.take(endpoint)):
            limit = _clock.after(min(timeout, self.settings.attempt_timeout) * patience)
            try:
                connection = await self._dial(endpoint, min(limit, deadline))
            except OSError as cause:
                raise network_error(endpoint, cause) from cause

        response = self._new_response(runtime, call, endpoint, connection)
        deadline = min(response.sent_at + call.wait + timeout * patience, deadline)
        is_streaming = False
        try:
            await connection.send(request, deadline)
            await response.read_head(deadline)
            self._observe(process, call, response)
            if is_streaming := call.is_stream and response.status < 300 and is_event_stream(response):
                return response
            await response.read_content(deadline)
        except OSError as cause:
            error = self._interruption(call, endpoint, cause, has_response=bool(response.status))
            raise error from error.__cause__
        finally:
            if not is_streaming:
                response.close()

        self._raise_if_failed(call, response)
        return response

    def _observe(self, process: ProcessState, call: Call, reply: Reply) -> None:
        """Learns about the cluster from the head of a reply."""
        self._has_connected = True
        self._discovery.observe(process, call, reply)
        if (hint := reply.headers.get(b"kvstore-leader")) and not self.is_closed:
            self._discovery.learn_leader(process, hint)
        # A missing key has the status 404.
        if (reply.status < 300 or reply.status == 404) and call.path not in ("tokens", "nodes") and not self.is_closed:
            self._discovery.refresh_if_due(process, reply.endpoint)

    def _interruption(self, call: Call, endpoint: Endpoint, cause: OSError, *, has_response: bool) -> KvError:
        """Returns the error of a call that was sent, and closes the idle connections that may share its fate."""
        if self.is_closed and not call.is_cleanup:
            return KvError("CLOSED", "The client was closed during the call.", outcome_unknown=call.may_write)
        self.runtime.pool.discard(endpoint)
        error = network_error(endpoint, cause, outcome_unknown=call.may_write)
        if self.settings.has_tls_settings and not has_response and error.code == "UNAVAILABLE":
            error.reason = CLOSED_AFTER_HANDSHAKE
            error.detail += ". A node closes the connection if the client certificate is missing or not trusted."
        return error

    def _raise_if_failed(self, call: Call, response: Reply) -> None:
        if response.status >= 300:
            error = response_error(response, may_write=call.may_write)
            if error.reason in ("STANDBY", "OTHER_CLUSTER"):
                # A new connection to the same address can reach the cluster that takes writes now.
                self.runtime.pool.discard(response.endpoint)
            if error.reason == "STANDBY":
                self.process.learn([])
                self.process.fail_over(response.endpoint, error)
            raise error
        if not is_from_node(call, response):
            raise foreign_response_error(response, may_write=call.may_write)

    async def _connect_batch(self, call: Call, endpoint: Endpoint, deadline: float) -> Response:
        if self.is_closed:
            raise ConnectionAbortedError("the client has been closed")
        runtime = self.runtime
        connection = runtime.pool.take(endpoint) or await self._dial(endpoint, deadline)
        return self._new_response(runtime, call, endpoint, connection)

    def _new_response(self, runtime: Runtime, call: Call, endpoint: Endpoint, connection: Connection) -> Response:
        """Returns an empty response that owns the connection."""
        if not call.is_cleanup:
            runtime.pool.interruptible.add(connection)
        # The client can have been closed since the caller's check.
        if self.is_closed:
            runtime.pool.close()
        return Response(endpoint, connection, runtime.pool, is_stream=call.is_stream)

    async def _dial(self, endpoint: Endpoint, deadline: float) -> Connection:
        process, tls = self.process, self.settings.tls() if endpoint.has_tls else None
        process.resolver.prefetch(other for other in process.endpoints if other is not endpoint)
        addresses = await process.resolver.resolve(process.runtime, endpoint, deadline)
        return await process.runtime.connect(endpoint.host, addresses, tls, deadline)

    async def _sign_in(self, call: Call, deadline: float) -> str | None:
        """Returns the bearer token. Concurrent requests share one sign-in, and their wait counts toward `deadline`."""
        async with self.runtime.mutex:
            token = self._current_token
            if token is None and self._token_source:
                token, self._token_due_at = await self._token_source.fetch(self._token)
                self._token = token
            elif token is None and self.settings.credentials:
                name, password = self.settings.credentials
                body = {"name": name, "password": password() if callable(password) else password}
                sign_in = Call("sign_in", "POST", "tokens", body, is_cleanup=call.is_cleanup, is_wanted=call.is_wanted)
                # A busy node hashes passwords slowly.
                sign_in.attempt_timeout = max(self.settings.attempt_timeout, self.settings.timeout / 2)
                response = await self._retry(sign_in, deadline - _clock.now(), None)
                token = self._token = json.loads(response.content)["token"]
        return token
