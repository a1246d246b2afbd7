import time
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

from . import op, when
from ._errors import KvError
from ._reads import get_entry, read_pages
from ._transport import Call, Transport, backoff
from ._types import Bytes, Entry, Range
from ._wire import Json, range_query, read_entry, to_bytes, to_json
from .update import Update

T = TypeVar("T")


class Transaction:
    """One attempt of a transaction function. Its writes are buffered until the commit, and its reads see them."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._conditions: list[Json] = []
        """One condition for each read. All of them hold if nothing that was read has changed."""
        self._reads: dict[bytes, Entry | None] = {}
        self._writes: dict[bytes, Json] = {}
        self._is_finished = False

    async def get(self, key: Bytes) -> Entry | None:
        """Returns the key's entry, or None if it is missing. The revisions of an uncommitted entry are 0."""
        key = to_bytes(key)
        if key in self._writes:
            return self._entry_after_write(key)
        if key not in self._reads:
            entry = self._reads[key] = await get_entry(self._transport, key, {})
            self._conditions.append(when.mod_revision(key, "==", entry.mod_revision if entry else 0).json)
        return self._reads[key]

    async def get_json(self, key: Bytes, default: Any = None) -> Any:
        """Returns the key's value parsed as JSON, or the default if it is missing."""
        entry = await self.get(key)
        return entry.json() if entry else default

    async def scan(self, keys: Bytes | Range, *, limit: int | None = None, reverse: bool = False) -> list[Entry]:
        """Returns the entries of a prefix or a range. The transaction also conflicts with keys that others add."""
        bounds = keys if isinstance(keys, Range) else Range(prefix=keys)
        prefix, start, end = to_bytes(bounds.prefix), to_bytes(bounds.start), to_bytes(bounds.end)
        written = {
            key: self._entry_after_write(key)
            for key in self._writes
            if key.startswith(prefix) and key >= start and (not end or key < end)
        }
        stored: dict[bytes, Entry | None] = {}
        # Each buffered write can hide one stored entry.
        needed = None if limit is None else limit + len(written)
        async for page in read_pages(self._transport, range_query(keys) | {"reverse": reverse}, needed):
            self._conditions.append({"unchanged": page["readToken"]})
            stored |= {entry.key: entry for entry in map(read_entry, page["items"])}
        entries = [entry for entry in (stored | written).values() if entry]
        return sorted(entries, key=lambda entry: entry.key, reverse=reverse)[:limit]

    def put(self, key: Bytes, value: Bytes, *, ttl: float | None = None, lease: str | None = None) -> None:
        self._write(key, op.put(key, value, ttl=ttl, lease=lease).json)

    def put_json(self, key: Bytes, value: object, *, ttl: float | None = None, lease: str | None = None) -> None:
        self.put(key, to_json(value), ttl=ttl, lease=lease)

    def delete(self, key: Bytes) -> None:
        self._write(key, op.delete(key).json)

    def update(self, key: Bytes, change: Update, *, ttl: float | None = None, lease: str | None = None) -> None:
        """Applies an atomic update at the commit. It must be the key's only write, and no read may follow it."""
        self._write(key, op.update(key, change, ttl=ttl, lease=lease).json)

    def _write(self, key: Bytes, write: Json) -> None:
        if self._is_finished:
            raise RuntimeError("The transaction function has returned. Finish all its work inside it.")
        earlier = self._writes.get(to_bytes(key))
        if earlier and ("update" in earlier or "update" in write):
            raise ValueError("An atomic update must be the only write of its key in a transaction. Use get and put.")
        self._writes[to_bytes(key)] = write

    def _entry_after_write(self, key: bytes) -> Entry | None:
        write = self._writes[key]
        if "update" in write:
            raise ValueError("A transaction cannot read a key after updating it. Use get and put.")
        return Entry(key, write["put"]["valueBase64"]) if "put" in write else None


async def run_transaction(
    transport: Transport, path: str, members: Json, body: Callable[[Transaction], Awaitable[T]]
) -> T:
    """Runs the function until its reads are still valid at the commit, which is posted to the path with the members."""
    deadline = time.monotonic() + transport.timeout
    conflicts = 0
    while True:
        attempt = Transaction(transport)
        check = Call("POST", f"{transport.keyspace}/transactions", {"if": attempt._conditions})
        try:
            result = await body(attempt)
        except Exception:
            # The reads are no snapshot, so the error counts only if the function has seen a consistent state.
            if not attempt._conditions or (await transport.json(check))["succeeded"]:
                raise
        else:
            attempt._is_finished = True
            # The server refuses an empty transaction, but completing a job needs no other writes.
            if path == check.path and not attempt._conditions and not attempt._writes:
                return result
            commit = members | {"if": attempt._conditions, "then": list(attempt._writes.values())}
            if (await transport.json(Call("POST", path, commit, is_write=True)))["succeeded"]:
                return result
        conflicts += 1
        if time.monotonic() >= deadline:
            detail = f"The transaction conflicted {conflicts} times. Read fewer keys, or use atomic updates."
            raise KvError("CONFLICT", detail)
        await transport.runtime.sleep(backoff(conflicts))
