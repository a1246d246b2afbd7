"""Describes an array element by the values that a copy of it would keep."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from ._nodes import Node
from ._undeclared import group_members

NUMBER = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?")
_REFERENCE = re.compile(r"(^id|Id|[a-z]ID|_id)$")
# A program leaves these values in a member that it has not set, so they identify nothing.
_BLANKS = {b"null", b"0", b'""', b'"00000000-0000-0000-0000-000000000000"'}


@dataclass
class Profile:
    """Each value is a scalar with its path. The element's own id is not among them."""

    node: Node
    id: bytes = b""
    values: set[bytes] = field(default_factory=set)
    significant: set[bytes] = field(default_factory=set)
    """The values that are neither blank nor Boolean."""
    labels: list[bytes] = field(default_factory=list)
    """The texts and references outside nested arrays, in the order of the members."""
    key: bytes = b""
    """The id, or else all labels. It is empty if the element has neither."""
    names: list[bytes] = field(default_factory=list)
    """The labels, or else all values as one."""

    @property
    def name(self) -> bytes:
        """The first text usually says what an element is, and the later ones describe its state."""
        return self.names[0]

    @property
    def is_anonymous(self) -> bool:
        """Whether an ordinary change can leave nothing by which to recognize the element."""
        return not self.labels or len(self.values) == 1

    def has_other_id(self, other: "Profile") -> bool:
        return bool(self.id and other.id) and self.id != other.id

    def resemblance(self, other: "Profile") -> tuple[int, int]:
        """Counts the shared labels, which weigh more, and all shared values."""
        return len(other.values.intersection(self.labels)), len(self.values & other.values)


class Profiler:
    """Creates the profiles of one record."""

    def __init__(self, stored: Any) -> None:
        self._numbers = set(_names_of_numbers([stored]))
        self._paths: dict[tuple[int, str], int] = {}

    def profile(self, node: Node) -> Profile:
        profile = Profile(node)
        id_node = next((member for name, member in node.members.items() if name.lower() == "id"), None)
        if id_node and id_node.text not in _BLANKS:
            profile.id = id_node.text

        for child in node.children or [node]:
            if child is not id_node:
                self._collect(child, -1, profile, may_label=bool(node.members))

        profile.key = b"id:" + profile.id if profile.id else b",".join(sorted(profile.labels))
        profile.names = profile.labels or [b",".join(sorted(profile.values))]
        return profile

    def _collect(self, node: Node, path: int, profile: Profile, *, may_label: bool) -> None:
        name = node.step if isinstance(node.step, str) else ""
        path = self._paths.setdefault((path, name), len(self._paths))
        is_reference = may_label and bool(_REFERENCE.search(name))

        if isinstance(node.json, dict | list) and not is_reference:
            for child in node.children:
                self._collect(child, path, profile, may_label=may_label and not node.items)
        elif node.json is not None:
            value = b"%d:%s" % (path, node.text)
            profile.values.add(value)
            if node.text not in _BLANKS and not isinstance(node.json, bool):
                profile.significant.add(value)
                if is_reference or (may_label and self._is_text(name, node.json)):
                    profile.labels.append(value)

    def _is_text(self, name: str, value: Any) -> bool:
        """pydantic writes a decimal as text by default, although it may be stored as a number."""
        return isinstance(value, str) and not (NUMBER.fullmatch(value) and name in self._numbers)


def _names_of_numbers(stored: list[Any]) -> Iterator[str]:
    for name, members in group_members(stored).items():
        if all(isinstance(member, int | float) for member in members):
            yield name
        yield from _names_of_numbers(members)
