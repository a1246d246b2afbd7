from collections.abc import AsyncGenerator, Mapping
from typing import Unpack

from ._call import Call
from ._index_types import IndexBounds, IndexValue
from ._reads import paginate, read_entry
from ._transport import Transport
from ._types import Bytes, Consistency, Entry, Page
from ._wire import Json, key_query, segment, to_bytes, url_key

_PAGE_SIZE = 1000


class IndexReader:
    """Queries an index. `values` are those of its leading fields, and `bounds` restrict the next field."""

    _keeps_snapshots = True

    def __init__(self, transport: Transport, prefix: Bytes, name: str, consistency: Consistency | None = None) -> None:
        self._transport = transport
        self._prefix = to_bytes(prefix)
        self._path = f"{transport.keyspace}/indexes/{segment(name)}"
        self._query = key_query() | {"prefix": url_key(transport.prefix.add_to_prefix(prefix))}
        self._read_query = self._query | {"consistency": consistency}

    async def find(self, *values: IndexValue) -> Entry | None:
        """Returns the first record with these values, which is the only one in a unique index."""
        if not values:
            raise TypeError("find needs the value of at least one field.")
        entries = [entry async for entry in self.query(*values, limit=1)]
        return entries[0] if entries else None

    async def query(
        self,
        *values: IndexValue,
        limit: int | None = None,
        reverse: bool = False,
        snapshot: bool = True,
        **bounds: Unpack[IndexBounds],
    ) -> AsyncGenerator[Entry, None]:
        """Yields the records from one snapshot, in the order of the index.

        It raises COMPACTED if the loop outlasts the history. With `snapshot=False`, each page reads the current state.
        """
        selection = _filter(values, bounds) | {"reverse": reverse}

        async def read(size: int, cursor: str | None, extent: Json) -> Json:
            return await self._read("query", selection | extent | {"limit": size, "cursor": cursor})

        async for page in paginate(read, limit, _PAGE_SIZE, snapshot=snapshot and self._keeps_snapshots):
            for item in page["items"]:
                yield read_entry(self._transport, item)

    async def page(
        self,
        *values: IndexValue,
        limit: int = 100,
        cursor: str | None = None,
        reverse: bool = False,
        **bounds: Unpack[IndexBounds],
    ) -> Page:
        """Returns up to `limit` records (at most 1,000) from one snapshot. A short page can still have a cursor."""
        position = {"limit": limit, "cursor": cursor or None, "reverse": reverse}
        page = await self._read("query", _filter(values, bounds) | position)
        return Page([read_entry(self._transport, item) for item in page["items"]], page.get("cursor"))

    async def count(self, *values: IndexValue, **bounds: Unpack[IndexBounds]) -> int:
        """Counts the records that `query` would yield, in one snapshot."""
        return int((await self._read("count", _filter(values, bounds)))["count"])

    async def _read(self, action: str, body: Json) -> Json:
        call = Call(f"index.{action}", "POST", f"{self._path}/{action}", body, self._read_query, is_read=True)
        return dict(await self._transport.json(call))


def _filter(values: tuple[IndexValue, ...], bounds: Mapping[str, object]) -> Json:
    if unknown := bounds.keys() - IndexBounds.__optional_keys__:
        raise TypeError(f"'{min(unknown)}' is not a bound of a query. Expected gt, ge, lt, le or starts_with.")
    return {"eq": values} | {name.replace("starts_with", "startsWith"): bound for name, bound in bounds.items()}
