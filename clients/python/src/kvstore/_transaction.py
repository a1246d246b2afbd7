import inspect
import re
from collections.abc import Awaitable, Callable, Iterable
from contextvars import ContextVar
from datetime import datetime
from numbers import Number
from types import NoneType
from typing import TypeVar

from . import _clock, op, when
from ._call import Call
from ._codec import with_codec
from ._combining import combine
from ._edits import apply_edit
from ._errors import KvError
from ._identity import trace
from ._index_reader import IndexReader
from ._reads import JsonReader, get_entry, read_entry, read_pages
from ._snapshot_read import read_snapshot, to_key_list
from ._transport import Transport, backoff
from ._types import Bytes, Entry, Range
from ._wire import Json, segment, to_bytes, to_range
from .update import Update, increment

T = TypeVar("T")

_SELF_CONFLICTS_MAX = 4
_INTEGER = re.compile(rb"-?[0-9]{1,100}")
_running: ContextVar["Transaction | None"] = ContextVar("kvstore_transaction", default=None)


class Transaction(JsonReader):
    """One attempt of a transaction function. Its writes are buffered until the commit, and its reads see them."""

    def __init__(self, transport: Transport, completed: tuple[str, str] | None = None) -> None:
        self._transport = transport
        self._completed = completed
        """The path of the queue and the id of the job that the commit completes."""
        self._conditions: list[Json] = []
        """One condition for each read. All of them hold if nothing that was read has changed."""
        self._reads: dict[bytes, Entry | None] = {}
        self._writes: dict[bytes, Json] = {}
        self._jobs: list[Json] = []
        self._self_conflict: bytes | None = None
        """A key that the function has read through this attempt, and then written through the client."""
        self._is_finished = False

    async def get(self, key: Bytes) -> Entry | None:
        """Returns the key's entry, or None if it is missing. The revisions of an uncommitted entry are 0."""
        key = to_bytes(key)
        if key in self._writes:
            return self._entry_after_write(key)
        if key not in self._reads:
            self._record_read(key, await get_entry(self._transport, key, {}))
        return self._reads[key]

    async def get_many(self, keys: Iterable[Bytes]) -> list[Entry | None]:
        """Returns the entries of several keys like `get`, but with few requests. Missing keys conflict too."""
        wanted = to_key_list(keys)
        unread = [key for key in dict.fromkeys(wanted) if key not in self._writes and key not in self._reads]

        for key, entry in zip(unread, await read_snapshot(self._transport, unread), strict=True):
            if key not in self._reads:
                self._record_read(key, entry)

        return [await self.get(key) for key in wanted]

    async def scan(self, keys: Bytes | Range, *, limit: int | None = None, reverse: bool = False) -> list[Entry]:
        """Returns the entries of a prefix or a range. The transaction also conflicts with keys that others add."""
        bounds = to_range(keys)
        prefix, start, end = to_bytes(bounds.prefix), to_bytes(bounds.start or b""), to_bytes(bounds.end or b"")
        written = {
            key: self._entry_after_write(key)
            for key in self._writes
            if key.startswith(prefix) and key >= start and (not end or key < end)
        }
        stored: dict[bytes, Entry | None] = {}
        # Each buffered write can hide one stored entry.
        needed = None if limit is None else limit + len(written)
        # The commit validates each range, so the pages need no snapshot, which could lock the keys.
        query = self._transport.prefix.range_query(keys) | {"reverse": reverse, "snapshot": "range"}
        async for page in read_pages(self._transport, query, needed, snapshot=False):
            self._conditions.append({"unchanged": page["readToken"]})
            items = (read_entry(self._transport, item) for item in page["items"])
            stored |= {entry.key: entry for entry in items}
        entries = [entry for entry in (stored | written).values() if entry]
        return sorted(entries, key=lambda entry: entry.key, reverse=reverse)[:limit]

    def index(self, prefix: Bytes, name: str) -> IndexReader:
        """Returns an index whose queries see this attempt's writes. They also conflict with records that others add."""
        return _TransactionIndex(self, prefix, name)

    def put(
        self, key: Bytes, value: Bytes, *, ttl: float | None = None, keep_ttl: bool = False, lease: str | None = None
    ) -> None:
        """Stores a value. It clears the key's TTL unless `ttl` or `keep_ttl` is set."""
        write = op.put(key, value, ttl=ttl, keep_ttl=keep_ttl, lease=lease).json
        if keep_ttl and (earlier := self._writes.get(to_bytes(key))):
            # This write replaces the earlier one, so it takes over that one's effect on the TTL.
            put = earlier.get("put", {})
            write["put"] |= {"keepTtl": put.get("keepTtl"), "ttlMs": put.get("ttlMs") or write["put"]["ttlMs"]}
        self._write(key, write)

    def put_json(
        self, key: Bytes, value: object, *, ttl: float | None = None, keep_ttl: bool = False, lease: str | None = None
    ) -> None:
        """Stores a value as JSON, like `put`."""
        self.put(key, self._transport.codec.encode(value), ttl=ttl, keep_ttl=keep_ttl, lease=lease)

    async def edit_json(self, key: Bytes, edit: Callable[[T], T | None], *, model: type[T]) -> T | None:
        """Changes a JSON value, and keeps its TTL, its lease and the fields that the model does not declare.

        The function returns the new value, or changes its argument and returns None. The result is the new value, or
        None if the key is missing. Raises `ValueError` if it is unclear which element of a list keeps such a field.
        """
        if not (entry := await self.get(key)):
            return None
        encode, value = self._transport.codec.encode, entry.json(model)
        before = trace(value, encode(value))
        result = edit(value)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("The function of edit_json must not be async.")
        kind = type(value)
        if kind in (model, dict, list) and not isinstance(value, Number) and not isinstance(result, (kind, NoneType)):
            raise TypeError(f"The function of edit_json must return an instance of {kind.__name__}, or None.")
        value = value if result is None else result
        edited = apply_edit(entry.key, entry.value, before, trace(value, encode(value)))
        self.put(key, edited, keep_ttl=not entry.lease, lease=entry.lease)
        return value

    async def set_ttl(self, key: Bytes, ttl: float | None) -> bool:
        """Changes only the key's TTL, and returns whether the key exists. None clears the TTL."""
        if entry := await self.get(key):
            self.put(key, entry.value, ttl=ttl, lease=entry.lease if ttl is None else None)
        return entry is not None

    def enqueue(
        self, queue: str, payload: Bytes, *, not_before: datetime | None = None, job_id: str | None = None
    ) -> None:
        """Adds a job to a queue of this keyspace if the transaction commits.

        If `job_id` is in use, the transaction fails with the reason ALREADY_EXISTS. `try_enqueue` does not.
        """
        self._raise_if_finished()
        self._jobs.append(op.enqueue(queue, payload, not_before=not_before, job_id=job_id).json)

    def enqueue_json(
        self, queue: str, value: object, *, not_before: datetime | None = None, job_id: str | None = None
    ) -> None:
        """Adds a job whose payload is JSON, like `enqueue`."""
        self.enqueue(queue, self._transport.codec.encode(value), not_before=not_before, job_id=job_id)

    async def try_enqueue(self, queue: str, job_id: str, payload: Bytes, *, not_before: datetime | None = None) -> bool:
        """Adds a job with this id at the commit, or returns false if one is waiting, running or a dead letter.

        In the transaction that completes a job, the id of that job is already free.
        """
        self._transport.prefix.refuse("Queues")
        is_successor = self._completed == (f"{self._transport.keyspace}/queues/{segment(queue)}", job_id)
        for key in () if is_successor else (f"jobs.ids/{job_id}", f"jobs/{job_id}", f"jobs.failed/{job_id}/payload"):
            if await self.get(f"queue/{queue}/{key}"):
                return False
        if any((job["enqueue"]["queue"], job["enqueue"]["id"]) == (queue, job_id) for job in self._jobs):
            return False
        self.enqueue(queue, payload, not_before=not_before, job_id=job_id)
        return True

    async def try_enqueue_json(
        self, queue: str, job_id: str, value: object, *, not_before: datetime | None = None
    ) -> bool:
        """Adds a job whose payload is JSON, like `try_enqueue`."""
        return await self.try_enqueue(queue, job_id, self._transport.codec.encode(value), not_before=not_before)

    def delete(self, key: Bytes) -> None:
        """Deletes a key if it exists."""
        self._write(key, op.delete(key).json)

    def update(self, key: Bytes, change: Update, *, ttl: float | None = None, lease: str | None = None) -> None:
        """Applies an atomic update at the commit. Only further updates of the same kind may use its key."""
        self._write(key, op.update(key, change, ttl=ttl, lease=lease).json)

    def _record_read(self, key: bytes, entry: Entry | None) -> None:
        self._reads[key] = entry
        unchanged = when.mod_revision(key, "==", entry.mod_revision if entry else 0)
        self._conditions.append(self._transport.prefix.add_to(unchanged.json))

    def _raise_if_finished(self) -> None:
        if self._is_finished:
            raise RuntimeError("The transaction function has returned. Finish all its work inside it.")

    def _write(self, key: Bytes, write: Json) -> None:
        self._raise_if_finished()
        earlier = self._writes.get(to_bytes(key))
        if earlier and ("update" in earlier or "update" in write):
            if not (combined := combine(earlier.get("update", {}), write.get("update", {}))):
                raise ValueError(
                    "An atomic update can share its key only with updates of the same kind, options and prefix in a "
                    "transaction. Use get and put."
                )
            write = {"update": combined}
        self._writes[to_bytes(key)] = write

    def _entry_after_write(self, key: bytes) -> Entry | None:
        write = self._writes[key]
        if "update" in write:
            raise ValueError("A transaction cannot read a key after updating it. Use get and put.")
        put = write.get("put")
        return with_codec(Entry(key, put["valueBase64"], lease=put["lease"]), self._transport.codec) if put else None


class _TransactionIndex(IndexReader):
    # The commit validates each page.
    _keeps_snapshots = False

    def __init__(self, attempt: Transaction, prefix: Bytes, name: str) -> None:
        super().__init__(attempt._transport, prefix, name)
        self._attempt = attempt

    async def _read(self, action: str, body: Json) -> Json:
        buffered = [write for key, write in self._attempt._writes.items() if key.startswith(self._prefix)]
        if any("update" in write for write in buffered):
            raise ValueError("A transaction cannot query an index after updating one of its records. Use get and put.")
        writes = [self._transport.prefix.add_to(write) for write in buffered]
        result = await super()._read(action, body | {"transaction": {"writes": writes}})
        self._attempt._conditions.append({"unchanged": result["readToken"]})
        return result


async def increment_clearing_ttl(attempt: Transaction, key: Bytes, delta: int) -> int:
    stored = entry.value if (entry := await attempt.get(key)) else b"0"
    total = int(stored) + delta if _INTEGER.fullmatch(stored) else None
    if isinstance(total, int) and -(2**63) <= total < 2**63:
        attempt.put(key, str(total))
    else:
        # The server refuses this update, with the same error as for any other increment.
        attempt.update(key, increment(delta))
    return total or 0


def note_write(transport: Transport, key: Bytes) -> None:
    """Records a write through the client, in case a transaction function is making it."""
    attempt = _running.get()
    if attempt and attempt._transport is transport and to_bytes(key) in attempt._reads:
        attempt._self_conflict = to_bytes(key)


async def run_transaction(
    transport: Transport,
    path: str,
    members: Json,
    body: Callable[[Transaction], Awaitable[T]],
    completed: tuple[str, str] | None = None,
) -> T:
    """Runs the function until its reads are still valid at the commit, which is posted to the path with the members."""
    deadline = _clock.after(transport.settings.timeout)
    conflicts = self_conflicts = 0
    while True:
        attempt = Transaction(transport, completed)
        check = Call("transaction", "POST", f"{transport.keyspace}/transactions", {"if": attempt._conditions})
        check.takeovers = transport.takeovers
        try:
            result = await _run_attempt(attempt, body)
        except Exception:
            # The reads are no snapshot, so the error counts only if the function has seen a consistent state.
            if not attempt._conditions or await _send(transport, check):
                raise
        else:
            writes = [transport.prefix.add_to(write) for write in [*attempt._writes.values(), *attempt._jobs]]
            # The server refuses an empty transaction, but completing a job needs no other writes.
            if path == check.path and not attempt._conditions and not writes:
                return result
            commit = members | {"if": attempt._conditions, "then": writes}
            call = Call("transaction", "POST", path, commit, headers={"Prefer": "return=minimal"}, is_write=True)
            call.takeovers = check.takeovers
            if await _commit(transport, call, check if attempt._conditions else None):
                return result
        conflicts += 1
        self_conflicts = self_conflicts + 1 if attempt._self_conflict else 0
        if self_conflicts == _SELF_CONFLICTS_MAX:
            raise KvError(
                "CONFLICT",
                f"The transaction function reads {attempt._self_conflict!r} and writes it through the client, so it "
                "conflicts with itself. Write it through the transaction.",
            )
        if _clock.now() >= deadline:
            detail = f"The transaction conflicted {conflicts} times. Read fewer keys, or use atomic updates."
            raise KvError("CONFLICT", detail)
        await transport.runtime.sleep(backoff(conflicts))


async def _commit(transport: Transport, call: Call, check: Call | None) -> Json | None:
    """Returns None after a conflict. An index's refusal is one too if the reads that led to the write are stale."""
    try:
        return await _send(transport, call)
    except KvError as error:
        is_refused = error.reason in ("UNIQUE_VIOLATION", "NOT_INDEXABLE")
        if check and is_refused and not await _send(transport, check):
            return None
        raise


async def _send(transport: Transport, call: Call) -> Json | None:
    """Returns the response if the conditions hold. They do not after a takeover, which changes the revisions."""
    try:
        response = await transport.json(call)
        return response if response["succeeded"] else None
    except KvError as error:
        if call.takeovers == transport.takeovers or (call.is_write and error.outcome_unknown):
            raise
        return None


async def _run_attempt(attempt: Transaction, body: Callable[[Transaction], Awaitable[T]]) -> T:
    outer = _running.get()
    _running.set(attempt)
    try:
        return await body(attempt)
    finally:
        attempt._is_finished = True
        _running.set(outer)
