"""Finds the stored members that a model does not declare."""

from collections import defaultdict
from typing import Any


class UnclearElementError(Exception):
    """The argument is an undeclared member that the edit could lose, or give to the wrong element."""


def require_declared(stored: list[Any], before: list[Any]) -> None:
    declared = group_members(before)
    for name, members in group_members(stored).items():
        if len(members) > len(declared[name]):
            raise UnclearElementError(name)
        require_declared(members, declared[name])


def group_members(values: list[Any]) -> defaultdict[str, list[Any]]:
    """Groups the members of objects by name, also within arrays. A null counts as absent."""
    members, pending = defaultdict[str, list[Any]](list), list(values)
    for value in pending:
        if isinstance(value, list):
            pending.extend(value)
        elif isinstance(value, dict):
            for name, member in value.items():
                if member is not None:
                    members[name].append(member)
    return members
