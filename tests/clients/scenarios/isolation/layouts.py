"""Places the rows of the schedules in one Raft group or in two."""

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache

from harness.cluster import PLAIN
from harness.waiting import wait_until

KEYSPACE = "isolation"
SPLIT_KEY = "split/2/"
"""The start of the keyspace's second range, which is in another group than the first."""

_in_use = threading.Lock()


@dataclass(frozen=True)
class Layout:
    name: str
    table: str
    """The prefix of the rows, which has an index of the same name on their tags."""
    groups: int
    """The number of groups that the rows, the index and the extra keys use together."""
    extra_prefix: str | None = None
    """The prefix of one more key that each transaction writes."""

    @property
    def prefix(self) -> str:
        return f"{self.table}/"

    def folder_of(self, row: str) -> str:
        return f"{self.prefix}{1 if row in 'xp' else 2}/"


ACROSS_GROUPS = Layout("rows in two groups", "split", groups=2)
WITHIN_GROUP = Layout("rows in one group", "joint", groups=1)
WITH_EXTRA_KEY = Layout("rows in one group, and an extra key in another", "joint", groups=2, extra_prefix="tickets/")
LAYOUTS = [ACROSS_GROUPS, WITHIN_GROUP, WITH_EXTRA_KEY]


@contextmanager
def exclusive_keyspace() -> Iterator[None]:
    """Gives the keyspace to one scenario at a time, because a scan across the split would see the rows of others."""
    with _in_use:
        _create_keyspace_once()
        yield


@cache
def _create_keyspace_once() -> None:
    """The layouts last, because balancing undoes a split only after ten minutes of writes across it."""
    PLAIN.send("POST", "keyspaces", {"name": KEYSPACE, "ifNotExists": True})
    PLAIN.split(KEYSPACE, SPLIT_KEY)

    for table in sorted({layout.table for layout in LAYOUTS}):
        _build_index(table)

    _verify_groups()


def _build_index(table: str) -> None:
    path = f"keyspaces/{KEYSPACE}/indexes/{table}?prefix={table}/"
    definition = {"fields": [{"pointer": "/tags", "each": True}]}

    wait_until(lambda: PLAIN.send("PUT", path, definition)["state"] == "ready")


def _verify_groups() -> None:
    ranges = json.loads(PLAIN.kvctl("range", "list", "-o", "json"))
    group_by_start = {each["start"]: each["group"] for each in ranges if each["keyspace"] == KEYSPACE}
    assert sorted(group_by_start) == ["", SPLIT_KEY]

    def group_of(key: str) -> int:
        return int(group_by_start[SPLIT_KEY if key >= SPLIT_KEY else ""])

    for layout in LAYOUTS:
        index_groups = {each["group"] for each in ranges if each["keyspace"].startswith(f"{KEYSPACE}:{layout.table}:")}
        prefixes = [layout.folder_of("x"), layout.folder_of("y"), layout.extra_prefix]

        assert index_groups == {group_of(layout.folder_of("x"))}, layout.name
        assert len({group_of(prefix) for prefix in prefixes if prefix}) == layout.groups, layout.name
