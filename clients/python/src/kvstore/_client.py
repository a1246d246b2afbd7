import ssl
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterable, Sequence
from contextlib import aclosing, asynccontextmanager
from typing import Any, Self, TypeVar

from . import op, update, when
from ._events import follow
from ._lease import Lease, hold_lease
from ._lock import Election, Lock, claim
from ._queue import Queue
from ._reads import get_entry, key_path, read_pages, revision_of
from ._runtime import AsyncioRuntime, Runtime
from ._transaction import Transaction, run_transaction
from ._transport import Call, Transport
from ._types import Bytes, CommitResult, Consistency, Entry, Fence, JobPolicy, Permits, Range
from ._watch import Watch
from ._wire import (
    Json,
    fence_member,
    key_query,
    milliseconds,
    range_query,
    read_bytes,
    read_entry,
    read_result,
    segment,
    to_bytes,
    to_json,
)
from .update import Update

T = TypeVar("T")


class Client:
    """A client of one keyspace. Share one instance in an event loop. Failed requests raise a `KvError`.

    Args:
        endpoints: The URLs of the nodes in the order of preference, as a sequence or separated by commas.
        credentials: A user name and a password. The client signs in again when its token expires.
        tls: The trusted certificate authorities, and the client certificate if there is one.
        timeout: The time limit of a request with all its retries.
        attempt_timeout: The time after which a request moves to the next node. It doubles with each use.
    """

    _new_runtime: Callable[[ssl.SSLContext | bool], Runtime] = AsyncioRuntime

    def __init__(
        self,
        endpoints: str | Sequence[str],
        *,
        keyspace: str = "default",
        credentials: tuple[str, str] | None = None,
        tls: ssl.SSLContext | None = None,
        timeout: float = 30,
        attempt_timeout: float = 5,
    ) -> None:
        self._transport = Transport(self._new_runtime, endpoints, keyspace, credentials, tls, timeout, attempt_timeout)
        self._keyspace = self._transport.keyspace

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        await self._transport.close()

    async def get(
        self, key: Bytes, *, consistency: Consistency | None = None, max_staleness: float | None = None
    ) -> Entry | None:
        """Returns the key's entry, or None if it is missing. Reads are linearizable by default."""
        return await get_entry(self._transport, key, _read_query(consistency, max_staleness))

    async def get_json(self, key: Bytes, default: Any = None) -> Any:
        """Returns the key's value parsed as JSON, or the default if it is missing."""
        entry = await self.get(key)
        return entry.json() if entry else default

    async def get_many(self, keys: Iterable[Bytes]) -> list[Entry | None]:
        """Returns the entries of several keys from one snapshot, with None for each missing key."""
        gets = [op.get(key) for key in keys]
        results = (await self.commit(then=gets)).results if gets else []
        return [result.entries[0] if result.entries else None for result in results]

    async def put(
        self,
        key: Bytes,
        value: Bytes,
        *,
        ttl: float | None = None,
        keep_ttl: bool = False,
        lease: str | None = None,
        if_revision: int | None = None,
        fence: Fence | None = None,
    ) -> int:
        """Stores a value and returns the key's new `mod_revision`.

        With `if_revision`, a write fails with the status 412 unless the key has that `mod_revision`, which is 0 for a
        missing key.
        """
        query = {"ttlMs": milliseconds(ttl), "keepTtl": keep_ttl or None, "lease": lease}
        call = self._write("PUT", key, to_bytes(value), query, if_revision, fence)
        return revision_of(await self._transport.send(call))

    async def put_json(
        self,
        key: Bytes,
        value: object,
        *,
        ttl: float | None = None,
        lease: str | None = None,
        if_revision: int | None = None,
        fence: Fence | None = None,
    ) -> int:
        """Stores a value as JSON, like `put`."""
        return await self.put(key, to_json(value), ttl=ttl, lease=lease, if_revision=if_revision, fence=fence)

    async def delete(self, key: Bytes, *, if_revision: int | None = None, fence: Fence | None = None) -> bool:
        """Deletes a key and returns whether it existed. To delete a range, use `commit`."""
        return bool((await self._transport.json(self._write("DELETE", key, None, {}, if_revision, fence)))["deleted"])

    async def increment(self, key: Bytes, delta: int = 1, *, fence: Fence | None = None) -> int:
        """Adds to a counter and returns the sum. A missing key counts as 0."""
        return int((await self.update(key, update.increment(delta), fence=fence)).value)

    async def update(
        self,
        key: Bytes,
        change: Update,
        *,
        ttl: float | None = None,
        lease: str | None = None,
        if_revision: int | None = None,
        fence: Fence | None = None,
    ) -> Entry:
        """Applies an atomic update and returns the new value. For `append`, it returns the new key and the counter."""
        query = {"ttlMs": milliseconds(ttl), "lease": lease}
        return read_entry(await self._transport.json(self._write("PATCH", key, change.json, query, if_revision, fence)))

    async def scan(
        self,
        keys: Bytes | Range = b"",
        *,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        page_size: int = 1000,
        consistency: Consistency | None = None,
        max_staleness: float | None = None,
    ) -> AsyncGenerator[Entry, None]:
        """Yields the entries of a prefix or a range. The pages are not one snapshot; use a transaction for that."""
        query = range_query(keys) | _read_query(consistency, max_staleness)
        query |= {"reverse": reverse, "keysOnly": keys_only}
        async for page in read_pages(self._transport, query, limit, page_size):
            for item in page["items"]:
                yield read_entry(item)

    async def prefixes(self, prefix: Bytes, delimiter: Bytes = "/") -> AsyncGenerator[bytes, None]:
        """Yields the distinct prefixes that end at the first delimiter after `prefix`, like subdirectories."""
        query = key_query(prefix=prefix, delimiter=delimiter) | {"keysOnly": True}
        async for page in read_pages(self._transport, query):
            for item in page.get("prefixes", ()):
                yield read_bytes(item, "prefix")

    async def count(
        self, keys: Bytes | Range = b"", *, consistency: Consistency | None = None, max_staleness: float | None = None
    ) -> int:
        """Counts the keys of a prefix or a range."""
        query = range_query(keys) | _read_query(consistency, max_staleness)
        return int((await self._transport.json(Call("GET", f"{self._keyspace}/count", query=query)))["count"])

    async def commit(
        self,
        conditions: Iterable[when.Condition] = (),
        *,
        then: Iterable[op.Operation] = (),
        otherwise: Iterable[op.Operation] = (),
        fence: Fence | None = None,
    ) -> CommitResult:
        """Runs `then` if all conditions hold, and otherwise `otherwise`, atomically over any keys."""
        success, failure = [each.json for each in then], [each.json for each in otherwise]
        body = fence_member(fence) | {"if": [each.json for each in conditions], "then": success, "else": failure}
        is_write = any("get" not in each for each in success + failure)
        result = await self._transport.json(Call("POST", f"{self._keyspace}/transactions", body, is_write=is_write))
        return CommitResult(result["succeeded"], [read_result(each) for each in result["results"]])

    async def transaction(self, body: Callable[[Transaction], Awaitable[T]], *, fence: Fence | None = None) -> T:
        """Runs a function as a strictly serializable transaction and returns its result.

        After a conflict, the function runs again, so it must have no other effects. An attempt that is going to
        conflict can read inconsistent values.
        """
        return await run_transaction(self._transport, f"{self._keyspace}/transactions", fence_member(fence), body)

    @asynccontextmanager
    async def watch(
        self, keys: Bytes | Range, *, after: str | None = None, previous: bool = False
    ) -> AsyncIterator[Watch]:
        """Watches a prefix or a range. The watch misses no change that is made after the block has been entered.

        Args:
            after: Continues after the `resume_token` of an earlier watch of the same keys.
            previous: Includes the entry that each change replaced.
        """
        query = range_query(keys) | {"previous": previous}
        async with aclosing(follow(self._transport, f"{self._keyspace}/watch", query, after)) as events:
            yield Watch(await anext(events), events, after)

    @asynccontextmanager
    async def lease(self, *, ttl: float = 10) -> AsyncIterator[Lease]:
        """Grants a lease and keeps renewing it. Leaving the block deletes its keys."""
        async with hold_lease(self._transport, ttl) as lease:
            yield lease

    @asynccontextmanager
    async def lock(self, name: str, *, ttl: float = 10, wait: float | None = None) -> AsyncIterator[Lock]:
        """Waits for a lock in the order of arrival, or raises LOCK_TIMEOUT after `wait`."""
        path = f"locks/{segment(name)}/acquire"
        async with hold_lease(self._transport, ttl, name) as lease:
            yield Lock(lease, await claim(self._transport, path, name, lease, wait))

    def election(self, name: str) -> Election:
        return Election(self._transport, name)

    def queue(self, name: str, policy: JobPolicy | None = None) -> Queue:
        return Queue(self._transport, name, policy or JobPolicy())

    async def acquire_permits(self, name: str, *, limit: int, window: float, permits: int = 1) -> Permits:
        """Takes permits from a rate limiter. All its callers must use the same limit and window."""
        body = {"limit": limit, "windowMs": milliseconds(window), "permits": permits}
        path = f"{self._keyspace}/rate-limiters/{segment(name)}/acquire"
        result = await self._transport.json(Call("POST", path, body, is_write=True))
        return Permits(result["granted"], result["remaining"], result.get("retryAfterMs", 0) / 1000)

    def _write(
        self, method: str, key: Bytes, body: bytes | Json | None, query: Json, revision: int | None, fence: Fence | None
    ) -> Call:
        query = query | key_query() | ({"fenceLock": fence.lock, "fenceToken": fence.token} if fence else {})
        headers = {} if revision is None else {"If-Match": f'"{revision}"'}
        return Call(method, key_path(self._transport, key), body, query, headers, is_write=True)


def _read_query(consistency: Consistency | None, max_staleness: float | None) -> Json:
    return {"consistency": consistency, "maxStalenessMs": milliseconds(max_staleness)}
