"""The JSON of a model as a tree, which links each value to its stored form and to the program's object."""

import functools
from collections.abc import Iterator
from typing import Any

from ._alignment import align
from ._json import dumps
from ._undeclared import UnclearElementError, require_declared

# A program leaves these values in a member that it has not set, so they identify nothing.
_BLANKS = {b"null", b"0", b'""', b'"00000000-0000-0000-0000-000000000000"'}


class Node:
    """A value in the JSON of a model, before or after an edit."""

    def __init__(self, json: Any, parent: "Node | None" = None, step: str | int = 0) -> None:
        self.json = json
        self.parent = parent
        self.step = step
        """The name or the position of the value in its parent."""
        self.instance: object = None
        """The program's object for the value, if it is known."""
        self.origin: Node | None = None
        """After the edit: the node that had the same object before."""
        self.is_reused = False
        """Before the edit: whether the object is still in the record afterwards."""
        self.is_continued = False
        """Before the edit: whether the result has a value that was written from the stored form."""
        self.record: Any = None
        """In the root before the edit: the stored record."""
        self._text = b""
        self._stored_items: list[Any] | None = None

        members = json.items() if isinstance(json, dict) else ()
        items = json if isinstance(json, list) else ()
        self.members = {name: Node(member, self, name) for name, member in members}
        self.items = [Node(item, self, at) for at, item in enumerate(items)]

    @property
    def is_element(self) -> bool:
        return self.parent is not None and isinstance(self.step, int)

    @property
    def children(self) -> list["Node"]:
        return self.items or list(self.members.values())

    @property
    def text(self) -> bytes:
        if not self._text:
            # The encoder is slow to start for a single number.
            self._text = b"%d" % self.json if type(self.json) is int else dumps(self.json)
        return self._text

    @property
    def id(self) -> bytes:
        """The JSON of the member `id`, or empty if it is missing or blank."""
        text = next((member.text for name, member in self.members.items() if name.lower() == "id"), b"")
        return b"" if text in _BLANKS else text

    @functools.cached_property
    def content(self) -> frozenset[tuple[str, bytes]]:
        """The names and the JSON of the members other than `id`."""
        return frozenset((name, member.text) for name, member in self.members.items() if name.lower() != "id")

    @property
    def stored(self) -> Any:
        """Before the edit: the value as it is stored, or None if it has no stored form."""
        if self.parent is None:
            return self.record
        if isinstance(self.step, int):
            return self.parent.stored_items[self.step] if self.parent.stored_items else None

        members = self.parent.stored
        return members.get(self.step) if isinstance(members, dict) else None

    @property
    def stored_items(self) -> list[Any]:
        """The stored elements in the model's order, or none if the model's elements cannot be traced to them."""
        if self._stored_items is None:
            self._stored_items = self._align(self.stored) if isinstance(self.stored, list) else []
        return self._stored_items

    @property
    def is_fully_declared(self) -> bool:
        return not any(node._own_undeclared() for node in self.walk())

    def require_declared(self) -> None:
        """Raises `UnclearElementError` if a part that is not continued has a stored member that the model lacks."""
        for node in self.walk():
            if not node.is_continued and (names := node._own_undeclared()):
                raise UnclearElementError(names[0])

    def walk(self) -> Iterator["Node"]:
        pending = [self]
        while pending:
            node = pending.pop()
            pending += node.children
            yield node

    def _own_undeclared(self) -> list[str]:
        """A null counts as absent."""
        stored = self.stored
        members = stored.items() if isinstance(stored, dict) else ()
        return [name for name, member in members if member is not None and name not in self.members]

    def _align(self, stored: list[Any]) -> list[Any]:
        aligned = align(stored, self.json, len({item.text for item in self.items}))
        if not aligned:
            distinct = {dumps(item): item for item in stored}
            require_declared(list(distinct.values()), self.json)
        return aligned
