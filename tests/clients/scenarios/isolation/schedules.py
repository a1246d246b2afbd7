"""One schedule for each anomaly that Hermitage lists. A schedule gives the anomaly its chance, and expects no result.

The table starts with the rows x and y, and p and q are missing. A layout can separate x and p from y and q, so every
schedule reads or writes rows of both pairs.
"""

from dataclasses import dataclass

Rows = dict[str, int]

ROW_NAMES = "pqxy"
INITIAL_ROWS: Rows = {"x": 1, "y": 2}
LARGE = "large"
"""The predicate that selects the rows with a value of at least 100."""


def tags_of(row: str, value: int) -> list[str]:
    """Returns the tags by which a read can select the row."""
    return [row, LARGE] if value >= 100 else [row]


def select(rows: Rows, tag: str) -> Rows:
    return {row: value for row, value in rows.items() if tag in tags_of(row, value)}


@dataclass(frozen=True)
class Read:
    transaction: int
    tag: str
    """The name of a row, or a predicate."""


@dataclass(frozen=True)
class Write:
    transaction: int
    row: str
    value: int


@dataclass(frozen=True)
class Commit:
    transaction: int


@dataclass(frozen=True)
class Abort:
    transaction: int


@dataclass(frozen=True)
class Race:
    """Commits the transactions at the same time."""

    transactions: tuple[int, ...]


Step = Read | Write | Commit | Abort | Race

ANOMALIES: dict[str, list[Step]] = {
    "G0, write cycle": [
        Write(1, "x", 10), Write(2, "x", 20), Write(2, "y", 21), Write(1, "y", 11), Commit(1), Commit(2),
    ],
    "G1a, aborted read": [
        Write(1, "x", 10), Write(1, "y", 11), Read(2, "x"), Abort(1), Read(2, "y"), Commit(2),
    ],
    "G1b, intermediate read": [
        Write(1, "x", 10), Write(1, "y", 11), Read(2, "x"), Write(1, "x", 12), Write(1, "y", 13), Commit(1),
        Read(2, "y"), Commit(2),
    ],
    "G1c, circular information flow": [
        Write(1, "x", 10), Write(2, "y", 20), Read(1, "y"), Read(2, "x"), Commit(1), Commit(2),
    ],
    "OTV, observed transaction vanishes": [
        Write(1, "x", 10), Write(1, "y", 11), Write(2, "x", 20), Commit(1), Read(3, "x"), Write(2, "y", 21), Commit(2),
        Read(3, "y"), Commit(3),
    ],
    "PMP, predicate-many-preceders": [
        Read(1, LARGE), Write(2, "p", 200), Commit(2), Read(1, LARGE), Commit(1),
    ],
    "P4, lost update": [
        Read(1, "x"), Read(1, "y"), Read(2, "y"), Write(1, "y", 10), Write(2, "y", 20), Write(2, "p", 21),
        Commit(1), Commit(2),
    ],
    "G-single, read skew": [
        Read(1, "x"), Write(2, "x", 20), Write(2, "y", 21), Commit(2), Read(1, "y"), Commit(1),
    ],
    "G2-item, write skew": [
        Read(1, "y"), Read(2, "x"), Write(1, "x", 10), Write(2, "y", 20), Commit(1), Commit(2),
    ],
    "G2, write skew on a predicate": [
        Read(1, LARGE), Read(2, LARGE), Write(1, "q", 100), Write(2, "p", 200), Commit(1), Commit(2),
    ],
}  # fmt: skip


def racing_schedules() -> dict[str, list[Step]]:
    """Returns the schedules that end with two commits, changed so that these commits race."""
    schedules: dict[str, list[Step]] = {}
    for name, steps in ANOMALIES.items():
        match steps[-2:]:
            case [Commit(first), Commit(second)]:
                schedules[f"{name}, with racing commits"] = [*steps[:-2], Race((first, second))]

    return schedules
