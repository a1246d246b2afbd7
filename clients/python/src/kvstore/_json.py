"""Reads and writes JSON without changing a number or a string that another SDK has stored."""

import base64
import dataclasses
import json
import marshal
from collections.abc import Mapping
from datetime import date, time
from decimal import Decimal
from enum import Enum
from typing import Any, Self
from uuid import UUID


class ExactFloat(float):
    """A JSON number that keeps its digits."""

    text: str

    def __new__(cls, text: str) -> Self:
        number = super().__new__(cls, text)
        number.text = str(text)
        return number

    def __repr__(self) -> str:
        return self.text


def loads(data: bytes) -> Any:
    return json.loads(data, parse_float=_read_float)


def dumps(value: object) -> bytes:
    # An unpaired surrogate has no UTF-8 form, and its backslash escape is valid JSON.
    return (_encode(value) if _has_only_builtin_types(value) else _write(value)).encode(errors="backslashreplace")


def _read_float(text: str) -> float:
    number = float(text)
    shortest = repr(number)
    return number if shortest == text or Decimal(shortest) == Decimal(text) else ExactFloat(text)


def _has_only_builtin_types(value: Any) -> bool:
    """Whether the fast encoder can be used, which would round an `ExactFloat`. `marshal` refuses all subclasses."""
    try:
        marshal.dumps(value)
    except ValueError:
        return False
    return True


def _write(value: object) -> str:
    match value:
        case ExactFloat():
            return value.text
        case Decimal():
            return str(value) if value.is_finite() else _encode(float("nan"))
        case None | str() | int() | float():
            return _encode(value)
        case Mapping():
            return "{" + ",".join(f"{_write_name(name)}:{_write(member)}" for name, member in value.items()) + "}"
        case list() | tuple():
            return "[" + ",".join(map(_write, value)) + "]"
    return _write(_simplify(value))


def _write_name(name: object) -> str:
    text = _write(name)
    if text[0] in "[{":
        raise TypeError(f"A value of type {type(name).__name__} cannot be the name of a JSON member.")
    return text if text[0] == '"' else f'"{text}"'


def _simplify(value: Any) -> object:
    """Returns the JSON form of another type. Bytes become base64, as they do in .NET's serializer."""
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, UUID):
        return str(value)
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, set | frozenset):
        return list(value)
    if serializer := getattr(type(value), "__pydantic_serializer__", None):
        return serializer.to_python(value, mode="json", by_alias=True, round_trip=True)
    if dataclasses.is_dataclass(type(value)):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    raise TypeError(f"A value of type {type(value).__name__} has no JSON form. Convert it, or give the client a codec.")


_encode = json.JSONEncoder(separators=(",", ":"), allow_nan=False, ensure_ascii=False, default=_simplify).encode
