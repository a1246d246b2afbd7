"""Runs the steps of a schedule in transactions that stay open, and records what each of them did."""

from harness.drivers import Call, Client, error_of

from .history import Observation, Outcome, Transaction
from .schedules import Abort, Commit, Race, Read, Step, Write
from .table import Reader, Table, record_of


class Interleaving:
    def __init__(self, clients: dict[int, Client], table: Table, read: Reader) -> None:
        """Each transaction uses the client with its number."""
        self._clients = clients
        self._table = table
        self._read = read
        self._position = 0
        self._calls: dict[int, Call] = {}
        self._history: dict[int, Transaction] = {}

    def run(self, steps: list[Step]) -> list[Transaction]:
        for step in steps:
            self._position += 1
            self._run_step(step)

        return list(self._history.values())

    def _run_step(self, step: Step) -> None:
        match step:
            case Read(number, tag):
                transaction = self._open_once(number)
                rows = self._read(self._clients[number], self._name_of(number), self._table, tag)
                transaction.operations.append(Observation(step, rows, self._position))
            case Write(number, row, value):
                self._open_once(number).operations.append(step)
                self._put(number, self._table.key_of(row), record_of(row, value))
            case Commit(number):
                self._commit(number)
            case Race(numbers):
                self._commit(*numbers)
            case Abort(number):
                self._abort(number)

    def _open_once(self, number: int) -> Transaction:
        if number not in self._history:
            self._calls[number] = self._clients[number].start("open_transaction", self._name_of(number))
            self._history[number] = Transaction(began=self._position)

            if self._table.layout.extra_prefix:
                self._put(number, self._table.layout.extra_prefix + self._name_of(number), "")

        return self._history[number]

    def _put(self, number: int, key: str, value: str) -> None:
        self._clients[number].put_in(self._name_of(number), key, value)

    def _commit(self, *numbers: int) -> None:
        endings = [self._clients[number].start("end_transaction", self._name_of(number), True) for number in numbers]

        for number, ending in zip(numbers, endings, strict=True):
            ending.result()
            self._record_end(number, Outcome.COMMITTED if self._calls[number].result() else Outcome.CONFLICTED)

    def _abort(self, number: int) -> None:
        self._clients[number].end_transaction(self._name_of(number), False)

        assert "abandoned" in error_of(self._calls[number].result).message
        self._record_end(number, Outcome.ABORTED)

    def _record_end(self, number: int, outcome: Outcome) -> None:
        self._history[number].outcome = outcome
        self._history[number].ended = self._position

    def _name_of(self, number: int) -> str:
        return f"{self._table.id}/{number}"
