"""Decides whether the results of a schedule are strictly serializable."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import combinations, permutations

from .schedules import INITIAL_ROWS, Read, Rows, Write, select


class Outcome(Enum):
    COMMITTED = auto()
    CONFLICTED = auto()
    ABORTED = auto()


@dataclass(frozen=True)
class Observation:
    read: Read
    rows: Rows
    position: int


@dataclass
class Transaction:
    """What one transaction did. Times are positions in the schedule."""

    began: int
    ended: int = 0
    outcome: Outcome | None = None
    operations: list[Observation | Write] = field(default_factory=list)

    @property
    def committed_writes(self) -> Rows:
        writes = {each.row: each.value for each in self.operations if isinstance(each, Write)}
        return writes if self.outcome is Outcome.COMMITTED else {}

    @property
    def observations(self) -> list[Observation]:
        return [each for each in self.operations if isinstance(each, Observation)]


def find_violation(history: list[Transaction], final_rows: Rows) -> str | None:
    if any(_has_dirty_read(transaction, history) for transaction in history):
        return "A transaction has read a value that was not committed."

    # Without this rule, a store that refuses every commit would pass.
    if any(_has_needless_conflict(transaction, history) for transaction in history):
        return "A transaction has conflicted, although no write was committed while it was open."

    committed = [transaction for transaction in history if transaction.outcome is Outcome.COMMITTED]
    if not any(_respects_real_time(order) and _explains(order, final_rows) for order in permutations(committed)):
        return f"No serial order explains the reads of the committed transactions and the final rows {final_rows}."

    return None


def _has_dirty_read(transaction: Transaction, history: list[Transaction]) -> bool:
    """Also covers the transactions that did not commit. No schedule reads a row after writing it."""
    for observation in transaction.observations:
        commits = [other.committed_writes for other in history if other.ended < observation.position]
        visible = {item for rows in [INITIAL_ROWS, *commits] for item in rows.items()}
        if not visible.issuperset(observation.rows.items()):
            return True

    return False


def _has_needless_conflict(transaction: Transaction, history: list[Transaction]) -> bool:
    has_rival = any(
        other.committed_writes and transaction.began <= other.ended <= transaction.ended for other in history
    )
    return transaction.outcome is Outcome.CONFLICTED and not has_rival


def _respects_real_time(order: Sequence[Transaction]) -> bool:
    return all(earlier.began <= later.ended for earlier, later in combinations(order, 2))


def _explains(order: Sequence[Transaction], final_rows: Rows) -> bool:
    rows = dict(INITIAL_ROWS)
    for operation in (operation for transaction in order for operation in transaction.operations):
        if isinstance(operation, Write):
            rows[operation.row] = operation.value
        elif operation.rows != select(rows, operation.read.tag):
            return False

    return rows == final_rows
