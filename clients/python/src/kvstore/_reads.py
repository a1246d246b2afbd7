"""The reads that the client and transactions share."""

from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Any, TypeVar, overload

from ._call import Call
from ._codec import with_codec
from ._errors import KvError
from ._reply import Reply
from ._transport import Transport
from ._types import Bytes, Entry, OperationResult
from ._wire import KEY_ENCODING, Json, read_bytes, to_bytes, url_key

T = TypeVar("T")


class JsonReader:
    async def get(self, key: Bytes) -> Entry | None:
        raise NotImplementedError

    @overload
    async def get_json(self, key: Bytes, default: Any = None, *, model: None = None) -> Any: ...
    @overload
    async def get_json(self, key: Bytes, default: None = None, *, model: type[T]) -> T | None: ...
    @overload
    async def get_json(self, key: Bytes, default: T, *, model: type[T]) -> T: ...
    async def get_json(self, key: Bytes, default: Any = None, *, model: Any = None) -> Any:
        """Returns the key's value parsed as JSON, or the default if it is missing. `model` is the type to return."""
        entry = await self.get(key)
        return entry.json(model) if entry else default


def key_path(transport: Transport, key: Bytes) -> str:
    if not (stored := transport.prefix.add(key)):
        raise ValueError("A key must not be empty.")
    return f"{transport.keyspace}/keys/{url_key(stored)}"


def revision_of(response: Reply) -> int:
    """A proxy that compresses a response can mark its tag as weak, or add a suffix."""
    return int(response.headers[b"etag"].strip(b'W/"').partition(b"-")[0])


async def get_entry(transport: Transport, key: Bytes, query: Json) -> Entry | None:
    key = to_bytes(key)
    call = Call("get", "GET", key_path(transport, key), None, KEY_ENCODING | query)
    if not query or (query.get("consistency") in (None, "linearizable", "quorum") and not query.get("revision")):
        call.ordered_as = call.path
    try:
        response = await transport.send(call)
    except KvError as error:
        if error.reason == "KEY_NOT_FOUND":
            return None
        raise
    headers = response.headers
    entry = Entry(
        key,
        response.content,
        revision_of(response),
        int(headers[b"kvstore-create-revision"]),
        int(headers[b"kvstore-version"]),
        headers.get(b"kvstore-lease", b"").decode() or None,
        int(headers.get(b"kvstore-ttl-ms", 0)) / 1000 or None,
    )
    return with_codec(entry, transport.codec)


def read_entry(transport: Transport, members: Json) -> Entry:
    entry = Entry(
        transport.prefix.remove(read_bytes(members, "key")),
        read_bytes(members, "value"),
        int(members.get("modRevision", 0)),
        int(members.get("createRevision", 0)),
        int(members.get("version", 0)),
        members.get("lease"),
        members["ttlMs"] / 1000 if "ttlMs" in members else None,
    )
    return with_codec(entry, transport.codec)


def read_result(transport: Transport, members: Json) -> OperationResult:
    if "changed" in members:
        return OperationResult([read_entry(transport, members)], int(members["changed"]))
    entries = [read_entry(transport, item) for item in members.get("items", ())]
    return OperationResult(entries, members.get("count") or members.get("deleted", 0), members.get("id"))


async def read_page(transport: Transport, query: Json, limit: int, cursor: str | None) -> Json:
    call = Call("scan", "GET", f"{transport.keyspace}/keys", query=query | {"cursor": cursor, "limit": limit})
    return dict(await transport.json(call))


def read_pages(
    transport: Transport, query: Json, limit: int | None = None, page_size: int = 1000, *, snapshot: bool
) -> AsyncGenerator[Json, None]:
    async def read(size: int, cursor: str | None, extent: Json) -> Json:
        return await read_page(transport, query | extent, size, cursor)

    return paginate(read, limit, page_size, snapshot=snapshot)


async def paginate(
    read: Callable[[int, str | None, Json], Awaitable[Json]], limit: int | None, page_size: int, *, snapshot: bool
) -> AsyncGenerator[Json, None]:
    """Follows the cursors until the pages have `limit` items. With `snapshot`, the cursors hold one snapshot."""
    if snapshot and limit is not None and 0 < limit <= page_size:
        # A limit that one page satisfies needs no snapshot of the remaining keys.
        page = await read(limit, None, {})
        if len(page["items"]) == limit or "cursor" not in page:
            yield page
            return

    cursor, extent = None, {"snapshot": "all"} if snapshot else {}
    while limit is None or limit > 0:
        page = await read(min(limit or page_size, page_size), cursor, extent)
        yield page
        if (cursor := page.get("cursor")) is None:
            return
        if limit is not None:
            limit -= len(page["items"])
