"""The conditions of `Client.commit`. `keys` is one key or a `Range`. The numbers of a missing key are 0."""

from dataclasses import dataclass
from typing import Literal

from ._types import Bytes, Range
from ._wire import Json, bytes_members, keys_members

Relation = Literal["==", "!=", "<", "<=", ">", ">="]

_RELATIONS = {"==": "eq", "!=": "ne", "<": "lt", "<=": "le", ">": "gt", ">=": "ge"}


@dataclass(frozen=True)
class Condition:
    json: Json


def exists(keys: Bytes | Range) -> Condition:
    return _compare(keys, "==", {"exists": True})


def missing(keys: Bytes | Range) -> Condition:
    return _compare(keys, "==", {"exists": False})


def value(keys: Bytes | Range, relation: Relation, operand: Bytes) -> Condition:
    return _compare(keys, relation, bytes_members(value=operand))


def integer(keys: Bytes | Range, relation: Relation, operand: int) -> Condition:
    return _compare(keys, relation, {"integer": operand})


def mod_revision(keys: Bytes | Range, relation: Relation, operand: int) -> Condition:
    return _compare(keys, relation, {"modRevision": operand})


def create_revision(keys: Bytes | Range, relation: Relation, operand: int) -> Condition:
    return _compare(keys, relation, {"createRevision": operand})


def version(keys: Bytes | Range, relation: Relation, operand: int) -> Condition:
    return _compare(keys, relation, {"version": operand})


def lease(keys: Bytes | Range, lease_id: str) -> Condition:
    return _compare(keys, "==", {"lease": lease_id})


def _compare(keys: Bytes | Range, relation: Relation, operand: Json) -> Condition:
    if relation not in _RELATIONS:
        raise ValueError(f"'{relation}' is not a relation. Expected one of {', '.join(_RELATIONS)}.")
    return Condition(keys_members(keys) | {"op": _RELATIONS[relation]} | operand)
