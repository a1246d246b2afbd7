from typing import Any

import kvstore

from .calling import collect, done, first
from .data import DataCommands


def arguments_of(where: dict[str, Any]) -> dict[str, Any]:
    return {name.replace("startsWith", "starts_with"): bound for name, bound in where.items() if name != "eq"}


def keys_of(entries: list[kvstore.Entry]) -> list[str]:
    return [entry.key.decode() for entry in entries]


class IndexCommands(DataCommands):
    """Adds the commands for indexes. A filter argument has the same fields as an index query in the HTTP API."""

    async def create_index(self, prefix: str, name: str, fields: list[Any], unique: bool) -> Any:
        definition = [kvstore.IndexField(**field) for field in fields]
        return (await done(self.kv.index(prefix, name).create(*definition, unique=unique))).state

    async def create_tenant_index(self, prefix: str, name: str, segments: int, subprefix: str) -> Any:
        tenant = kvstore.IndexField.tenant(segments, subprefix=subprefix)
        stored = (await done(self.kv.index(prefix, name).create(tenant, "/login", unique=True))).fields[0]
        return [stored.type, stored.segments, stored.subprefix]

    async def list_indexes(self, prefix: str) -> Any:
        def failed_keys(failure: Any) -> list[str] | None:
            return sorted([failure.key.decode(), failure.other_key.decode()]) if failure else None

        indexes = await done(self.kv.indexes(prefix))
        return [[each.prefix.decode(), each.name, each.state, failed_keys(each.failure)] for each in indexes]

    async def verify_index(self, prefix: str, name: str) -> Any:
        result = await done(self.kv.index(prefix, name).verify())
        return [result.records_checked, result.entries_checked, result.problem_count]

    async def drop_index(self, prefix: str, name: str) -> Any:
        return await done(self.kv.index(prefix, name).drop())

    async def find(self, prefix: str, name: str, value: str) -> Any:
        entry = await done(self.kv.index(prefix, name).find(value))
        return entry and entry.key.decode()

    async def query_index(self, prefix: str, name: str, where: Any, limit: int, reverse: bool) -> Any:
        query = self.kv.index(prefix, name).query
        return keys_of(await collect(query(*where.get("eq", ()), limit=limit, reverse=reverse, **arguments_of(where))))

    async def page_index(self, prefix: str, name: str, where: Any, limit: int, cursor: str | None) -> Any:
        index = self.kv.index(prefix, name)
        page = await done(index.page(*where.get("eq", ()), limit=limit, cursor=cursor, **arguments_of(where)))
        return [keys_of(page.entries), page.cursor]

    async def open_scan(self, prefix: str, **options: Any) -> Any:
        return await self._open_iterator(self.kv.scan(prefix, **options))

    async def open_query(self, prefix: str, name: str) -> Any:
        return await self._open_iterator(self.kv.index(prefix, name).query())

    async def finish_iterator(self) -> Any:
        return keys_of(await collect(self.held.pop("iterator")))

    async def _open_iterator(self, entries: Any) -> Any:
        self.held["iterator"] = entries
        return (await first(entries)).key.decode()

    async def count_index(self, prefix: str, name: str, where: Any) -> Any:
        return await done(self.kv.index(prefix, name).count(*where.get("eq", ()), **arguments_of(where)))

    async def violation_of(self, key: str, value: str) -> Any:
        try:
            await self.put(key, value)
        except kvstore.KvError as error:
            if error.reason != "UNIQUE_VIOLATION":
                raise
            return [error.index, error.index_values]
        return None

    async def replace_team_member(self, prefix: str) -> Any:
        async def body(tx: Any) -> Any:
            tx.delete(f"{prefix}old")
            tx.put_json(f"{prefix}new", {"team": "red"})
            team = tx.index(prefix, "team")
            entries, count = await collect(team.query("red")), await done(team.count("red"))
            if count == 2:
                await self.put(f"{prefix}phantom", '{"team": "red"}')
            return [keys_of([entry for entry in entries if entry.json() == {"team": "red"}]), count]

        return await self.transact(body)
