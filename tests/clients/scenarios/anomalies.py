"""Runs the schedule of every classic anomaly with every kind of read, within one Raft group and across two."""

from itertools import product

from harness.scenario import Lane, scenario
from harness.stage import Stage

from .isolation.history import find_violation
from .isolation.interleaving import Interleaving
from .isolation.layouts import ACROSS_GROUPS, KEYSPACE, WITH_EXTRA_KEY, WITHIN_GROUP, Layout, exclusive_keyspace
from .isolation.schedules import ANOMALIES, Step, racing_schedules
from .isolation.table import Reader, Table, read_by_index, read_by_keys, read_by_scan

Case = tuple[Layout, tuple[str, list[Step]]]

CASES: list[Case] = [
    *product([ACROSS_GROUPS, WITHIN_GROUP], ANOMALIES.items()),
    # The rivals lock different keys in the other group, so only the last step of their commits can find the conflict.
    *product([WITH_EXTRA_KEY], racing_schedules().items()),
]


def assert_no_anomaly(stage: Stage, read: Reader, cases: list[Case] = CASES) -> None:
    with exclusive_keyspace():
        clients = {number: stage.connect(keyspace=KEYSPACE) for number in (1, 2, 3)}

        for layout, (anomaly, steps) in cases:
            table = Table(layout)
            table.replace_previous_table()

            history = Interleaving(clients, table, read).run(steps)

            violation = find_violation(history, table.stored_rows())
            assert not violation, f"{anomaly}; {layout.name}: {violation} {history}"


@scenario(Lane.WAITING)
def transactions_across_groups_show_no_anomaly(stage: Stage) -> None:
    assert_no_anomaly(stage, read_by_keys, list(product([ACROSS_GROUPS], ANOMALIES.items())))


@scenario(Lane.WAITING, is_long=True)
def transactions_that_get_keys_show_no_anomaly(stage: Stage) -> None:
    assert_no_anomaly(stage, read_by_keys)


@scenario(Lane.WAITING, is_long=True)
def transactions_that_scan_show_no_anomaly(stage: Stage) -> None:
    assert_no_anomaly(stage, read_by_scan)


@scenario(Lane.WAITING, is_long=True)
def transactions_that_query_an_index_show_no_anomaly(stage: Stage) -> None:
    assert_no_anomaly(stage, read_by_index)
