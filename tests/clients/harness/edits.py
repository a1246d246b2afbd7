"""Generates edits of nested arrays. It edits the complete record, so it knows the owner of every undeclared field."""

import copy
import itertools
import json
import random
from enum import Enum, auto
from typing import Any

Part = dict[str, Any]
UNDECLARED = "price"


class Kind(Enum):
    DECLARED = auto()
    """Any edit of a record without undeclared fields."""
    IDS = auto()
    """Any change or move of elements with unique ids. The record either gains or loses elements."""
    VALUES = auto()
    """Moves of unchanged elements without ids. The record either gains or loses elements."""
    ANY = auto()
    """Duplicates, renames and elements without a name. Only these edits may be refused."""


def without(value: Any, undeclared: str = "") -> Any:
    """Removes a field and all nulls."""
    if isinstance(value, dict):
        return {
            name: without(member, undeclared)
            for name, member in value.items()
            if name != undeclared and member is not None
        }
    return [without(item, undeclared) for item in value] if isinstance(value, list) else value


class Edit:
    """A record and the result of an edit. No element takes over the identity of another, which no SDK could detect."""

    def __init__(self, seed: int) -> None:
        self.kind = list(Kind)[seed % len(Kind)]
        self._random = random.Random(seed)
        self._fresh = itertools.count(10)
        self._is_free = self.kind in (Kind.DECLARED, Kind.ANY)
        self._may_delete = self._is_free or self._chance(0.5)
        self._may_insert = self._is_free or not self._may_delete
        self.stored = {"parts": self._stored_parts(depth=2)}
        self.result = {"parts": self._edit(self.stored["parts"])}

    def _chance(self, probability: float) -> bool:
        return self._random.random() < probability

    def _count(self) -> int:
        # Where an element has an identity, its count may coincide with that of another.
        return next(self._fresh) if self._is_free else self._random.randint(1, 3)

    def _new_part(self, others: list[Part]) -> Part:
        part: Part = {"item": f"item {next(self._fresh)}", "count": self._count()}
        if self._is_free and self._chance(0.15):
            return {"count": part["count"]}
        names = [other["item"] for other in others if "item" in other and "id" not in other]
        if self._is_free and names and self._chance(0.15):
            return part | {"item": self._random.choice(names)}
        has_id = self.kind is Kind.IDS or (self._is_free and self._chance(0.2))
        return part | {"id": next(self._fresh)} if has_id else part

    def _stored_parts(self, depth: int) -> list[Part]:
        parts: list[Part] = []
        for _ in range(self._random.randint(0, 2 * depth + 1)):
            if self._is_free and parts and self._chance(0.15):
                part = copy.deepcopy(self._random.choice(parts))
            else:
                part = self._new_part(parts)
                if depth > 0 and self._chance(0.3):
                    part["parts"] = self._stored_parts(depth - 1)
            if self.kind is not Kind.DECLARED and self._chance(0.7):
                part[UNDECLARED] = next(self._fresh)
            parts.append(part)
        return parts

    def _change(self, part: Part) -> Part:
        changed = part | {"count": self._count()}
        if self._chance(0.3):
            # Without an id, an element in which every field has changed would be a new one.
            changed = (changed if "id" in part else part) | {"item": f"item {next(self._fresh)}"}
        return changed | {"parts": self._edit(part["parts"])} if "parts" in part else changed

    def _edit(self, parts: list[Part]) -> list[Part]:
        deletes = self._may_delete and self._chance(0.5)
        inserts = self._may_insert and self._chance(0.5)
        changes = self.kind is not Kind.VALUES
        remaining = [part for part in parts if not (deletes and self._chance(0.3))]
        edited = [self._change(part) if changes and self._chance(0.35) else part for part in remaining]
        if self._chance(0.4):
            edited = self._shuffle(edited)

        insertions = self._random.randint(1, 2) if inserts else 0
        # In an array of unchanged length, a new element could be taken for a change of a deleted one.
        if insertions and insertions == len(parts) - len(edited):
            insertions += 1
        for _ in range(insertions):
            added, first = self._new_part(edited), 0
            if self._is_free and edited and self._chance(0.2):
                twin = without(self._random.choice(edited), UNDECLARED)
                # A copy must not take the place of a deleted element.
                if without(edited, UNDECLARED).count(twin) >= without(parts, UNDECLARED).count(twin):
                    # Of several equal elements, the last one is the new one.
                    added, first = twin, len(edited) - without(edited, UNDECLARED)[::-1].index(twin)
            edited.insert(self._random.randint(first, len(edited)), added)
        return edited

    def _shuffle(self, parts: list[Part]) -> list[Part]:
        """Keeps the order of elements that are equal for the program, because their exchange would be no edit."""
        texts = [json.dumps(without(part, UNDECLARED)) for part in parts]
        twins = {text: [part for part, other in zip(parts, texts, strict=True) if other == text] for text in texts}
        self._random.shuffle(texts)
        return [twins[text].pop(0) for text in texts]
