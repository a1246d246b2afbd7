"""The JSON of a model as a tree, which links each value to its stored form and to the program's object."""

from collections.abc import Iterator
from typing import Any

from ._alignment import align
from ._json import dumps
from ._undeclared import require_declared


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

    def require_declared(self) -> None:
        """Raises `UnclearElementError` if the stored form has a member that the model lacks."""
        require_declared([self.stored], [self.json])

    def walk(self) -> Iterator["Node"]:
        pending = [self]
        while pending:
            node = pending.pop()
            pending += node.children
            yield node

    def _align(self, stored: list[Any]) -> list[Any]:
        aligned = align(stored, self.json, len({item.text for item in self.items}))
        if not aligned:
            distinct = {dumps(item): item for item in stored}
            require_declared(list(distinct.values()), self.json)
        return aligned
