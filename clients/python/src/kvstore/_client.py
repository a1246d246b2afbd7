import math
import ssl
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterable, Sequence
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Literal, Self, TypeVar

from . import op, update, when
from ._asyncio_runtime import AsyncioRuntime
from ._call import Call
from ._codec import DEFAULT_CODEC, Codec
from ._index import Index, read_status
from ._index_types import IndexStatus
from ._lease import Lease, hold_lease
from ._lock import Election, Lock, hold_lock
from ._lock_names import LockNames
from ._queue import Queue
from ._reads import JsonReader, get_entry, key_path, read_entry, read_page, read_pages, read_result, revision_of
from ._runtime import Runtime
from ._scheduler import Scheduler
from ._settings import Credentials, LockScope, Settings, TokenProvider
from ._snapshot_read import read_snapshot, to_key_list
from ._stepped_deletion import delete_in_steps
from ._transaction import Transaction, increment_clearing_ttl, note_write, run_transaction
from ._transport import Transport
from ._types import Bytes, CommitResult, Consistency, Entry, Fence, JobPolicy, Page, Permits, Range
from ._watch import Watch
from ._wire import (
    KEY_ENCODING,
    Json,
    fence_member,
    key_query,
    milliseconds,
    read_bytes,
    segment,
    to_bytes,
    to_deletable_range,
)
from .update import Update

if TYPE_CHECKING:
    from opentelemetry.trace import Tracer

T = TypeVar("T")


class Client(JsonReader):
    """A client of one keyspace, which event loops and forked processes can share. Failed requests raise a `KvError`.

    Args:
        endpoints: A connection string or the URLs of the nodes. The default is the environment variable
            `ConnectionStrings__KvStore`. The other arguments override the connection string.
        keyspace: The default is "default".
        credentials: A user name, and a password or a function that returns it. The client signs in when necessary.
        token_provider: A function that returns a token of an identity provider, instead of `credentials`. It is called
            again after half of the token's lifetime, and when a node refuses the token.
        tls: The trusted certificate authorities, and the client certificate if there is one.
        timeout: The time limit of a request with all its retries. The default is 30.
        attempt_timeout: The time after which a request moves to the next node. It starts at 5 and then doubles.
        lock_scope: With "keyspace", locks, elections and jobs are separate from those of other keyspaces. They
            always are in a keyspace that has its own locks, as new keyspaces do.
        spread: Whether each process discovers the cluster's other nodes and uses a random one. By default it does so
            for a connection string, and uses a list of URLs only in its order.
        batching: Whether concurrent calls on keys, and commits, share requests. They do by default, unless the
            environment variable `KVSTORE_BATCHING` is `off`.
        codec: Replaces JSON as the format of typed values.
        tracer: An OpenTelemetry tracer, which receives one span per request.
    """

    _runtime_type: type[Runtime] = AsyncioRuntime

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        keyspace: str | None = None,
        credentials: Credentials | None = None,
        token_provider: TokenProvider | None = None,
        tls: ssl.SSLContext | None = None,
        timeout: float | None = None,
        attempt_timeout: float | None = None,
        lock_scope: LockScope | None = None,
        spread: bool | None = None,
        batching: bool | None = None,
        codec: Codec | None = None,
        tracer: "Tracer | None" = None,
    ) -> None:
        settings = Settings(
            endpoints,
            keyspace,
            credentials,
            tls,
            timeout,
            attempt_timeout,
            lock_scope,
            spread,
            token_provider,
            batching,
        )
        self._transport = Transport(self._runtime_type, settings, codec or DEFAULT_CODEC, tracer)
        self._keyspace, self._prefix = self._transport.keyspace, self._transport.prefix
        self._locks = LockNames(self._transport)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the connections. Calls in progress and watches raise CLOSED, and leases are no longer renewed."""
        await self._transport.close()

    async def get(
        self, key: Bytes, *, consistency: Consistency | None = None, max_staleness: float | None = None
    ) -> Entry | None:
        """Returns the key's entry, or None if it is missing. Reads are linearizable by default."""
        return await get_entry(self._transport, key, _read_query(consistency, max_staleness))

    async def get_many(self, keys: Iterable[Bytes]) -> list[Entry | None]:
        """Returns the entries of several keys from one snapshot, with None for each missing key.

        The values may have any total size. The keys may have 3 MiB together, counting 100 additional bytes per key.
        """
        return await read_snapshot(self._transport, to_key_list(keys))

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
        missing key. A put clears the key's TTL unless `ttl` or `keep_ttl` is set.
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
        keep_ttl: bool = False,
        lease: str | None = None,
        if_revision: int | None = None,
        fence: Fence | None = None,
    ) -> int:
        """Stores a value as JSON, like `put`. The value can be or contain dataclasses and pydantic models."""
        data = self._transport.codec.encode(value)
        return await self.put(key, data, ttl=ttl, keep_ttl=keep_ttl, lease=lease, if_revision=if_revision, fence=fence)

    async def edit_json(
        self, key: Bytes, edit: Callable[[T], T | None], *, model: type[T], fence: Fence | None = None
    ) -> T | None:
        """Runs `Transaction.edit_json` in a transaction of its own, so the function can run several times."""
        return await self.transaction(lambda tx: tx.edit_json(key, edit, model=model), fence=fence)

    async def set_ttl(self, key: Bytes, ttl: float | None, *, fence: Fence | None = None) -> bool:
        """Changes only the key's TTL, and returns whether the key exists. None clears the TTL."""
        note_write(self._transport, key)
        call = self._commit_call([when.exists(key)], [op.set_ttl(key, ttl)], (), fence)
        call.ordered_as = key_path(self._transport, key)
        return bool((await self._transport.json(call))["succeeded"])

    async def delete(self, key: Bytes, *, if_revision: int | None = None, fence: Fence | None = None) -> bool:
        """Deletes a key and returns whether it existed. For a prefix, use `delete_in_steps` or `commit`."""
        return bool((await self._transport.json(self._write("DELETE", key, None, {}, if_revision, fence)))["deleted"])

    async def delete_in_steps(self, keys: Bytes | Range, *, fence: Fence | None = None) -> int:
        """Deletes a prefix or a range of any size with many short transactions, and returns the number of keys.

        The deletion is not atomic, and keys that are written meanwhile may remain. After a failure, call it again to
        delete the rest. An empty prefix is refused, so pass `Range.all()` to delete all keys.
        """

        async def delete_step(step: Range) -> int:
            return (await self.commit(then=[op.delete(step)], fence=fence)).results[0].count

        return await delete_in_steps(self._transport, to_deletable_range(keys), delete_step)

    async def increment(self, key: Bytes, delta: int = 1, *, keep_ttl: bool = True, fence: Fence | None = None) -> int:
        """Adds to a counter and returns the sum. A missing key counts as 0.

        With `keep_ttl=False`, it clears the key's TTL and lease. It then runs as a transaction, which can conflict.
        """
        if keep_ttl:
            return int((await self.update(key, update.increment(delta), fence=fence)).value)
        return await self.transaction(lambda tx: increment_clearing_ttl(tx, key, delta), fence=fence)

    async def update(
        self,
        key: Bytes,
        change: Update,
        *,
        ttl: float | None = None,
        lease: str | None = None,
        if_revision: int | None = None,
        fence: Fence | None = None,
        return_document: bool = True,
    ) -> Entry:
        """Applies an atomic update and returns the new value, or for `numbered_put` the new key and the counter.

        Without `return_document`, the result of a patch has an empty value, which saves its transfer.
        """
        query = {"ttlMs": milliseconds(ttl), "lease": lease}
        call = self._write("PATCH", key, self._prefix.add_to(change.json), query, if_revision, fence)
        if not return_document:
            call.headers["Prefer"] = "return=minimal"
        # A numbered put also writes other keys.
        if "numberedPut" in change.json:
            call.ordered_as = None
        return read_entry(self._transport, await self._transport.json(call))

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
        snapshot: bool = True,
    ) -> AsyncGenerator[Entry, None]:
        """Yields the entries of a prefix or a range from one snapshot.

        It raises COMPACTED if the loop outlasts the history. With `snapshot=False`, each page reads the current state
        of its ranges, one after another. A bounded or stale scan of several ranges does so too.
        """
        query = self._prefix.range_query(keys) | _read_query(consistency, max_staleness) | _snapshot_query(snapshot)
        query |= {"reverse": reverse, "keysOnly": keys_only}
        async for page in read_pages(self._transport, query, limit, page_size, snapshot=snapshot):
            for item in page["items"]:
                yield read_entry(self._transport, item)

    async def page(
        self,
        keys: Bytes | Range = b"",
        *,
        limit: int = 100,
        cursor: str | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        consistency: Consistency | None = None,
        max_staleness: float | None = None,
        snapshot: bool = True,
    ) -> Page:
        """Returns one page from a new snapshot. It ends after `limit` entries (at most 10,000) or about 1 MiB."""
        query = self._prefix.range_query(keys) | _read_query(consistency, max_staleness) | _snapshot_query(snapshot)
        query |= {"reverse": reverse, "keysOnly": keys_only}
        page = await read_page(self._transport, query, limit, cursor or None)
        return Page([read_entry(self._transport, item) for item in page["items"]], page.get("cursor"))

    async def prefixes(
        self, prefix: Bytes, delimiter: Bytes = "/", *, snapshot: bool = True
    ) -> AsyncGenerator[bytes, None]:
        """Yields the distinct prefixes that end at the first delimiter after `prefix`, like subdirectories."""
        query = self._prefix.range_query(prefix) | key_query(delimiter=delimiter) | {"keysOnly": True}
        async for page in read_pages(self._transport, query | _snapshot_query(snapshot), snapshot=snapshot):
            for item in page.get("prefixes", ()):
                yield self._prefix.remove(read_bytes(item, "prefix"))

    async def count(
        self,
        keys: Bytes | Range = b"",
        *,
        consistency: Consistency | None = None,
        max_staleness: float | None = None,
        snapshot: bool = True,
    ) -> int:
        """Counts the keys of a prefix or a range in one snapshot, like `scan`."""
        query = self._prefix.range_query(keys) | _read_query(consistency, max_staleness) | _snapshot_query(snapshot)
        return int((await self._transport.json(Call("count", "GET", f"{self._keyspace}/count", query=query)))["count"])

    def index(self, prefix: Bytes, name: str, *, consistency: Consistency | None = None) -> Index:
        """Returns an index of the JSON values under the prefix, without contacting the cluster.

        A standby serves its queries only with the consistency "stale". A primary serves every level linearizably.
        """
        return Index(self._transport, prefix, name, consistency)

    async def indexes(self, prefix: Bytes = b"") -> list[IndexStatus]:
        """Lists the indexes whose prefix starts with this one, and whose records the caller may read."""
        query = key_query(prefix=self._prefix.add_to_prefix(prefix))
        listing = await self._transport.json(Call("index.list", "GET", f"{self._keyspace}/indexes", query=query))
        return [read_status(self._transport, item) for item in listing["items"]]

    async def commit(
        self,
        conditions: Iterable[when.Condition] = (),
        *,
        then: Iterable[op.Operation] = (),
        otherwise: Iterable[op.Operation] = (),
        fence: Fence | None = None,
    ) -> CommitResult:
        """Runs `then` if all conditions hold, and otherwise `otherwise`, atomically over any keys."""
        result = await self._transport.json(self._commit_call(conditions, then, otherwise, fence))
        results = [read_result(self._transport, each) for each in result["results"]]
        return CommitResult(result["succeeded"], results, result.get("warning"))

    async def transaction(self, body: Callable[[Transaction], Awaitable[T]], *, fence: Fence | None = None) -> T:
        """Runs a function as a strictly serializable transaction and returns its result.

        After a conflict, the function runs again, so it must have no other effects. An attempt that is going to
        conflict can read inconsistent values.
        """
        return await run_transaction(self._transport, f"{self._keyspace}/transactions", fence_member(fence), body)

    @asynccontextmanager
    async def watch(
        self, keys: Bytes | Range, *, after: str | None = None, previous: bool = False, initial: bool = False
    ) -> AsyncIterator[Watch]:
        """Watches a prefix or a range. The watch misses no change that is made after the block has been entered.

        Args:
            after: Continues after the `resume_token` of an earlier watch of the same keys.
            previous: Includes the entry that each change replaced.
            initial: Reads the current entries into `Watch.initial`. The changes continue from them without a gap.
        """
        if initial and after:
            raise ValueError("A watch either reads the initial entries or continues after a token, but not both.")
        watch = Watch(self._transport, self._prefix.range_query(keys) | {"previous": previous}, after)
        try:
            await watch._receive(math.inf)
            if initial:
                watch._start_from([entry async for entry in self.scan(keys)])
            yield watch
        finally:
            watch._close()

    @asynccontextmanager
    async def lease(self, *, ttl: float = 10, near_key: Bytes | None = None) -> AsyncIterator[Lease]:
        """Grants a lease and keeps renewing it. Leaving the block deletes its keys.

        With `near_key`, the Raft group of that key owns the lease, which makes the first put there faster.
        """
        async with hold_lease(self._transport, ttl, near_key=near_key) as lease:
            yield lease

    @asynccontextmanager
    async def lock(self, name: str, *, ttl: float = 10, wait: float | None = None) -> AsyncIterator[Lock]:
        """Waits for a lock in the order of arrival, or raises LOCK_TIMEOUT after `wait`.

        Leaving the block raises LEASE_LOST if the lock was lost, unless another exception is leaving it.
        """
        async with hold_lock(self._transport, self._locks, name, ttl, wait) as (lease, fence):
            yield Lock(lease, fence)

    def election(self, name: str) -> Election:
        """Returns an election without contacting the cluster."""
        return Election(self._transport, self._locks, name)

    def queue(self, name: str, policy: JobPolicy | None = None) -> Queue:
        """Returns a work queue without contacting the cluster. The policy applies to the jobs that it takes."""
        return Queue(self._transport, self._locks, name, policy or JobPolicy())

    def scheduler(self, name: str, *, ttl: float = 10) -> Scheduler:
        """Returns a scheduler without contacting the cluster. The job of a crashed worker stays locked for `ttl`."""
        return Scheduler(self._transport, self._locks, name, ttl)

    async def acquire_permits(self, name: str, *, limit: int, window: float, permits: int = 1) -> Permits:
        """Takes permits from a rate limiter. All its callers must use the same limit and window."""
        self._prefix.refuse("Rate limiters")
        body = {"limit": limit, "windowMs": milliseconds(window), "permits": permits}
        path = f"{self._keyspace}/rate-limiters/{segment(name)}/acquire"
        result = await self._transport.json(Call("rate_limiter.acquire", "POST", path, body, is_write=True))
        return Permits(result["granted"], result["remaining"], result.get("retryAfterMs", 0) / 1000)

    async def create_keyspace(
        self,
        name: str,
        *,
        if_not_exists: bool = False,
        sharding: Literal["anywhere", "prefix", "never"] | None = None,
        quota_bytes: int | None = None,
        own_locks: bool | None = None,
    ) -> None:
        """Creates a keyspace, which needs an administrator's permission. Create another client to use it.

        Its locks, elections and jobs are separate from those of other keyspaces, unless `own_locks` is False.
        """
        body = {"name": name, "ifNotExists": if_not_exists, "sharding": sharding, "quotaBytes": quota_bytes}
        body["ownLocks"] = own_locks
        await self._transport.send(Call("keyspace.create", "POST", "keyspaces", body, is_write=True))

    async def drop_keyspace(self, name: str, *, keep_grants: bool = False) -> None:
        """Deletes a keyspace with all its keys and, without `keep_grants`, the permissions that name it."""
        path, body = f"keyspaces/{segment(name)}/drop", {"keepGrants": True} if keep_grants else None
        await self._transport.send(Call("keyspace.drop", "POST", path, body, is_write=True))

    def _commit_call(
        self,
        conditions: Iterable[when.Condition],
        then: Iterable[op.Operation],
        otherwise: Iterable[op.Operation],
        fence: Fence | None,
    ) -> Call:
        stored = self._prefix.add_to
        success, failure = [stored(each.json) for each in then], [stored(each.json) for each in otherwise]
        checks = [stored(each.json) for each in conditions]
        body = fence_member(fence) | {"if": checks, "then": success, "else": failure}
        is_write = any("get" not in each for each in success + failure)
        return Call("transaction", "POST", f"{self._keyspace}/transactions", body, is_write=is_write)

    def _write(
        self, method: str, key: Bytes, body: bytes | Json | None, query: Json, revision: int | None, fence: Fence | None
    ) -> Call:
        query = query | KEY_ENCODING | ({"fenceLock": fence.lock, "fenceToken": fence.token} if fence else {})
        headers = {} if revision is None else {"If-Match": f'"{revision}"'}
        note_write(self._transport, key)
        operation = "update" if method == "PATCH" else method.lower()
        path = key_path(self._transport, key)
        return Call(operation, method, path, body, query, headers, is_write=True, ordered_as=path)


def _snapshot_query(snapshot: bool) -> Json:
    return {} if snapshot else {"snapshot": "range"}


def _read_query(consistency: Consistency | None, max_staleness: float | None) -> Json:
    if consistency is None and max_staleness is None:
        return {}
    return {"consistency": consistency, "maxStalenessMs": milliseconds(max_staleness)}
