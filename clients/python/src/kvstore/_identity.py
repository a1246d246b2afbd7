"""Follows the objects of a model through an edit."""

import dataclasses
import functools
from collections import deque
from collections.abc import Mapping
from decimal import Decimal
from typing import Any

from ._json import loads_exactly
from ._nodes import Node


def trace(value: object, encoded: bytes) -> Node:
    """Returns the tree of a model's JSON, in which each node has the object that it was written from."""
    root = Node(loads_exactly(encoded))
    _attach(root, value)
    return root


def link_origins(before: Node, after: Node) -> None:
    """Gives each part that is still the same object its origin. An object that had two places has none."""
    places: dict[int, Node | None] = {}
    for node in before.walk():
        if node.instance is not None:
            places[id(node.instance)] = None if id(node.instance) in places else node

    for node in after.walk():
        origin = places.get(id(node.instance))
        if origin and node is not after:
            node.origin = origin
            origin.is_reused = True


def _attach(node: Node, value: Any) -> None:
    if not isinstance(node.json, (dict, list)):
        return
    node.instance = value

    if getattr(type(value), "__pydantic_root_model__", False):
        _attach(node, value.root)
    elif node.members:
        for member, content in _members_with_contents(node, value):
            _attach(member, content)
    elif isinstance(value, list | tuple | set | frozenset | deque) and len(value) == len(node.items):
        pairs = list(zip(node.items, value, strict=True))
        # A codec may write the elements in another order.
        if all(_agrees(item, content) for item, content in pairs):
            for item, content in pairs:
                _attach(item, content)


def _agrees(node: Node, value: Any) -> bool:
    """False if a scalar of the object differs from the JSON."""
    if type(value) in (str, int, bool) and type(value) is type(node.json):
        return bool(value == node.json)
    if isinstance(value, (float, Decimal)) and isinstance(node.json, (int, float, str)):
        return node.json in (value, float(value), str(value))
    return all(_agrees(member, content) for member, content in _members_with_contents(node, value))


def _members_with_contents(node: Node, value: Any) -> list[tuple[Node, Any]]:
    if not node.members:
        return []
    if isinstance(value, Mapping):
        contents = {str(name): content for name, content in value.items()}
        return [(member, contents[name]) for name, member in node.members.items() if name in contents]

    attributes = _attributes_of(value.__class__, tuple(getattr(value, "__dict__", ())))
    named = ((member, attributes.get(name) or attributes.get(_fold(name))) for name, member in node.members.items())
    return [(member, getattr(value, attribute, None)) for member, attribute in named if attribute]


@functools.lru_cache(maxsize=256)
def _attributes_of(model: type, variables: tuple[str, ...]) -> dict[str, str]:
    """Returns the attributes by the names that a codec may give them."""
    if dataclasses.is_dataclass(model):
        names = [field.name for field in dataclasses.fields(model)]
    else:
        names = list(variables or getattr(model, "__slots__", ()))

    return {_fold(name): name for name in names} | {name: name for name in names} | _aliases_of(model)


def _aliases_of(model: Any) -> dict[str, str]:
    if not hasattr(model, "__pydantic_serializer__"):
        return {}

    fields = getattr(model, "__pydantic_fields__", None) or getattr(model, "model_fields", {})
    return {field.serialization_alias: name for name, field in fields.items() if field.serialization_alias}


def _fold(name: str) -> str:
    return name.replace("_", "").lower()
