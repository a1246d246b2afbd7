"""The reads that the client and transactions share."""

from collections.abc import AsyncGenerator

import httpx

from ._errors import KvError
from ._transport import Call, Transport
from ._types import Bytes, Entry
from ._wire import Json, key_query, to_bytes, url_key


def key_path(transport: Transport, key: Bytes) -> str:
    if not to_bytes(key):
        raise ValueError("A key must not be empty.")
    return f"{transport.keyspace}/keys/{url_key(key)}"


def revision_of(response: httpx.Response) -> int:
    return int(response.headers["ETag"].strip('W/"'))


async def get_entry(transport: Transport, key: Bytes, query: Json) -> Entry | None:
    try:
        response = await transport.send(Call("GET", key_path(transport, key), query=key_query() | query))
    except KvError as error:
        if error.reason == "KEY_NOT_FOUND":
            return None
        raise
    headers = response.headers
    return Entry(
        to_bytes(key),
        response.content,
        revision_of(response),
        int(headers["KvStore-Create-Revision"]),
        int(headers["KvStore-Version"]),
        headers.get("KvStore-Lease"),
        int(headers["KvStore-Ttl-Ms"]) / 1000 if "KvStore-Ttl-Ms" in headers else None,
    )


async def read_pages(
    transport: Transport, query: Json, limit: int | None = None, page_size: int = 1000
) -> AsyncGenerator[Json, None]:
    cursor = None
    while limit is None or limit > 0:
        paging = {"cursor": cursor, "limit": min(limit or page_size, page_size)}
        page = await transport.json(Call("GET", f"{transport.keyspace}/keys", query=query | paging))
        yield page
        if (cursor := page.get("cursor")) is None:
            return
        if limit is not None:
            limit -= len(page["items"])
