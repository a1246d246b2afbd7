"""Generates edits of nested arrays. It edits the complete record, so it knows the owner of every undeclared field."""

import itertools
import random
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from enum import Enum, Flag, auto
from typing import Any

Json = dict[str, Any]
UNDECLARED = "price"


class Style(Enum):
    """How the program produces the edited elements."""

    MUTATING = auto()
    """It changes mutable objects, which all keep their identity."""
    IMMUTABLE = auto()
    """It replaces the changed objects and their parents by copies."""
    CLONING = auto()
    """It returns copies of all objects."""


class Step(Flag):
    CHANGE = auto()
    CHANGE_ID = auto()
    RENUMBER = auto()
    INSERT = auto()
    REMOVE = auto()
    REORDER = auto()
    MOVE = auto()
    """An element moves to another array."""


CHANGES = Step.CHANGE | Step.CHANGE_ID | Step.RENUMBER
REARRANGEMENTS = Step.INSERT | Step.REMOVE | Step.REORDER | Step.MOVE


def _can_inherit_number(steps: Step) -> bool:
    """A new element with the number and the position of a removed one looks like a changed copy of it."""
    return (Step.INSERT | Step.RENUMBER) in steps and bool(steps & (Step.REMOVE | Step.MOVE))


@dataclass
class Part:
    fields: Json
    price: int | None = None
    parts: list["Part"] = field(default_factory=list)
    origin: int | None = None
    """The position in a depth-first walk of the stored record, or None if the edit has added the part."""

    def walk(self) -> Iterator["Part"]:
        yield self
        for part in self.parts:
            yield from part.walk()

    def copy(self) -> "Part":
        return replace(self, fields=dict(self.fields), parts=[part.copy() for part in self.parts])

    def to_json(self) -> Json:
        undeclared = {} if self.price is None else {UNDECLARED: self.price}
        return self.fields | undeclared | {"parts": [part.to_json() for part in self.parts]}


class Edit:
    """A stored record, the result of an edit, and the plan with which a driver makes that edit.

    A copy has only its values to show its origin. Unless an element keeps its object, it therefore has an item and a
    count that no other has, and a change keeps one of them. A change of the id keeps the item.
    """

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.style = list(Style)[seed % len(Style)]
        self.steps = Step(0)
        self._random = random.Random(seed)
        self._fresh = itertools.count(10)
        self._has_ids = self._chance(0.5)
        self._moved: list[Part] = []

        self.stored = Part({}, parts=self._stored_parts(depth=2))
        self._originals = list(self.stored.walk())
        for position, part in enumerate(self._originals):
            part.origin = position

        self.result = self.stored.copy()
        for _ in range(self._random.randint(1, 3)):
            step = self._random.choice(list(Step))
            if not _can_inherit_number(self.steps | step):
                self._apply(step)

    @property
    def may_be_refused(self) -> bool:
        changes_copies = self.style is not Style.MUTATING and bool(self.steps & CHANGES)
        moves_copies = not all(map(self._keeps_object, self._moved))
        # A new object in the place of a removed one could also be a copy in which every field has changed.
        may_replace = (Step.INSERT | Step.REMOVE) in self.steps
        return (changes_copies and bool(self.steps & REARRANGEMENTS)) or moves_copies or may_replace

    @property
    def may_be_misread(self) -> bool:
        """Whether the copies may have the JSON of another edit, such as a replacement or a change in place."""
        shifts_ids = bool(self.steps & (Step.CHANGE_ID | Step.RENUMBER)) and bool(self.steps & REARRANGEMENTS)
        changes_moved = Step.MOVE in self.steps and Step.CHANGE in self.steps
        return self.style is not Style.MUTATING and (shifts_ids or changes_moved)

    def to_json(self) -> Json:
        is_mutable = self.style is Style.MUTATING
        return {"stored": self.stored.to_json(), "isMutable": is_mutable, "plan": self._plan(self.result)}

    def _plan(self, part: Part) -> Json:
        """`reuse` is the position of the object to return. Without it, the driver creates an object."""
        is_unchanged = part.origin is not None and part == self._originals[part.origin]
        keeps_object = self.style is Style.MUTATING or (self.style is Style.IMMUTABLE and is_unchanged)
        parts = [self._plan(child) for child in part.parts]
        return {"reuse": part.origin if keeps_object else None, "fields": part.fields, "parts": parts}

    def _chance(self, probability: float) -> bool:
        return self._random.random() < probability

    def _value(self) -> int:
        return self._random.randint(1, 2) if self.style is Style.MUTATING else next(self._fresh)

    def _new_part(self) -> Part:
        identity = {"id": f"draft-{next(self._fresh)}"} if self._has_ids else {}
        return Part(identity | {"item": f"item {next(self._fresh)}", "status": "new", "count": next(self._fresh)})

    def _stored_parts(self, depth: int) -> list[Part]:
        parts = [self._new_part() for _ in range(self._random.randint(1, depth + 2))]
        for part in parts:
            part.price = next(self._fresh)
            part.parts = self._stored_parts(depth - 1) if depth > 0 and self._chance(0.2) else []
            status = self._random.choice(["open", "packed"])
            part.fields |= {"item": f"item {self._value()}", "status": status, "count": self._value()}

        if self._chance(0.5):
            self._number(parts, f"L{next(self._fresh)}", first=1)
        return parts

    def _number(self, parts: list[Part], prefix: str, first: int) -> None:
        for number, part in enumerate(parts, first):
            part.fields |= {"id": f"{prefix}-{number}"} if self._has_ids else {"line": number}

    def _apply(self, step: Step) -> None:
        owners = [part for part in self.result.walk() if part.parts]
        if not owners:
            return
        parts = self._random.choice(owners).parts
        at = self._random.randrange(len(parts))

        match step:
            case Step.CHANGE:
                for part in self._random.sample(parts, at + 1):
                    self._change(part)
            case Step.CHANGE_ID if self._has_ids and self._keeps(parts[at], "item"):
                parts[at].fields["id"] = f"final-{next(self._fresh)}"
            case Step.RENUMBER if all(self._keeps(part, "item") for part in parts):
                prefix = parts[0].fields.get("id", "").partition("-")[0]
                prefix = prefix if prefix.startswith("L") else f"L{next(self._fresh)}"
                self._number(parts, prefix, first=self._random.randint(1, 2))
            case Step.INSERT:
                parts.insert(self._random.randint(0, len(parts)), self._new_part())
            case Step.REMOVE:
                del parts[at]
            case Step.REORDER:
                self._random.shuffle(parts)
            case Step.MOVE if self._keeps_object(parts[at]):
                self._moved.append(parts.pop(at))
                self._random.choice(list(self.result.walk())).parts.append(self._moved[-1])
            case _:
                return
        self.steps |= step

    def _change(self, part: Part) -> None:
        name = self._random.choice(["status", "count", "item"])
        # In another array, a renamed copy looks like a new element.
        is_moved_copy = self.style is not Style.MUTATING and any(part is moved for moved in self._moved)

        if name == "status":
            part.fields["status"] = self._random.choice(["packed", "shipped"])
        elif name == "count" and self._keeps(part, "item"):
            part.fields["count"] = self._value()
        elif name == "item" and self._keeps(part, "count") and self._keeps(part, "id") and not is_moved_copy:
            part.fields["item"] = f"item {self._value()}"

    def _keeps(self, part: Part, name: str) -> bool:
        """Whether a field still shows the part's origin, or the part needs no such field."""
        if self.style is Style.MUTATING or part.origin is None:
            return True
        return part.fields.get(name) == self._originals[part.origin].fields.get(name)

    def _keeps_object(self, part: Part) -> bool:
        return self._plan(part)["reuse"] is not None
