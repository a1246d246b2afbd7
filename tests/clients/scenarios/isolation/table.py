"""Stores the rows of one schedule, and reads them through keys, scans or index queries."""

import json
import uuid
from collections.abc import Callable
from typing import Any

from harness.cluster import PLAIN
from harness.drivers import Client

from .layouts import KEYSPACE, Layout
from .schedules import INITIAL_ROWS, ROW_NAMES, Rows, select, tags_of


class Table:
    """Each table has keys of its own, so that the contention of an earlier schedule cannot affect it."""

    def __init__(self, layout: Layout) -> None:
        self.layout = layout
        self.id = uuid.uuid4().hex

    def key_of(self, row: str) -> str:
        return f"{self.layout.folder_of(row)}{self.id}/{row}"

    def replace_previous_table(self) -> None:
        """Deletes the rows under the layout's prefix, and writes the initial rows."""
        deletes = [{"delete": {"key": item["key"]}} for item in self._stored_items()]
        puts = [{"put": {"key": self.key_of(row), "value": record_of(row, n)}} for row, n in INITIAL_ROWS.items()]

        PLAIN.send("POST", f"keyspaces/{KEYSPACE}/transactions", {"then": deletes + puts})

    def stored_rows(self) -> Rows:
        """Reads the rows without an SDK."""
        return _parse([item["value"] for item in self._stored_items()])

    def _stored_items(self) -> Any:
        return PLAIN.send("GET", f"keyspaces/{KEYSPACE}/keys?prefix={self.layout.prefix}")["items"]


Reader = Callable[[Client, str, Table, str], Rows]
"""Returns the rows of a table that have a tag, as the open transaction of that name sees them."""


def record_of(row: str, value: int) -> str:
    return json.dumps({"row": row, "value": value, "tags": tags_of(row, value)})


def read_by_keys(kv: Client, transaction: str, table: Table, tag: str) -> Rows:
    """Evaluates a predicate by getting every possible row, including the missing ones."""
    candidates = [tag] if _is_row(tag) else list(ROW_NAMES)
    records = [kv.get_in(transaction, table.key_of(row)) for row in candidates]

    return select(_parse([record for record in records if record]), tag)


def read_by_scan(kv: Client, transaction: str, table: Table, tag: str) -> Rows:
    prefix = table.key_of(tag) if _is_row(tag) else table.layout.prefix

    return select(_parse(kv.scan_in(transaction, prefix)), tag)


def read_by_index(kv: Client, transaction: str, table: Table, tag: str) -> Rows:
    return _parse(kv.query_in(transaction, table.layout.prefix, table.layout.table, tag))


def _is_row(tag: str) -> bool:
    return tag in set(ROW_NAMES)


def _parse(records: list[str]) -> Rows:
    rows = {record["row"]: record["value"] for record in map(json.loads, records)}
    assert len(rows) == len(records), f"A row was returned twice: {records}"

    return rows
