"""Reads and writes JSON without changing a number or a string that another SDK has stored."""

import base64
import dataclasses
import json
import marshal
import re
from collections.abc import Callable, Mapping
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from typing import Any, Self
from uuid import UUID

from ._durations import format_duration

Naming = Callable[[str], str]
"""Returns the JSON name of a dataclass's field."""


@dataclasses.dataclass(frozen=True)
class Style:
    """The options of `JsonCodec`."""

    naming: Naming = str
    decimal_numbers: bool = False


DEFAULT_STYLE = Style()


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


def loads_exactly(data: bytes) -> Any:
    """Also keeps the trailing zeros of numbers."""
    return json.loads(data, parse_float=ExactFloat)


def dumps(value: object, style: Style = DEFAULT_STYLE) -> bytes:
    text = _encode(value) if has_only_builtin_types(value) else _write(value, style)
    # An unpaired surrogate has no UTF-8 form, and its backslash escape is valid JSON.
    return text.encode(errors="backslashreplace")


def to_camel_case(name: str) -> str:
    return re.sub(r"(?<=[^_])_([^_])", lambda start: start[1].upper(), name)


def _read_float(text: str) -> float:
    number = float(text)
    shortest = repr(number)
    return number if shortest == text or Decimal(shortest) == Decimal(text) else ExactFloat(text)


def has_only_builtin_types(value: Any) -> bool:
    """Whether the fast encoder can be used, which would round an `ExactFloat`. `marshal` refuses all subclasses."""
    try:
        marshal.dumps(value)
    except ValueError:
        return False
    return True


def _write(value: object, style: Style = DEFAULT_STYLE) -> str:
    match value:
        case ExactFloat():
            return value.text
        case Decimal():
            return str(value) if value.is_finite() else _encode(float("nan"))
        case None | str() | int() | float():
            return _encode(value)
        case Mapping():
            members = (f"{_write_name(name)}:{_write(member, style)}" for name, member in value.items())
            return "{" + ",".join(members) + "}"
        case list() | tuple():
            return "[" + ",".join(_write(item, style) for item in value) + "]"
    return _write(_simplify(value, style), style)


def _write_name(name: object) -> str:
    text = _write(name)
    if text[0] in "[{":
        raise TypeError(f"A value of type {type(name).__name__} cannot be the name of a JSON member.")
    return text if text[0] == '"' else f'"{text}"'


def _simplify(value: Any, style: Style = DEFAULT_STYLE) -> object:
    """Returns the JSON form of another type. Bytes become base64, as they do in .NET's serializer."""
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, timedelta):
        return format_duration(value)
    if isinstance(value, UUID):
        return str(value)
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, set | frozenset):
        return list(value)
    if serializer := getattr(type(value), "__pydantic_serializer__", None):
        return _simplify_model(value, serializer, style)
    if dataclasses.is_dataclass(type(value)):
        return {style.naming(field.name): getattr(value, field.name) for field in dataclasses.fields(value)}
    raise TypeError(f"A value of type {type(value).__name__} has no JSON form. Convert it, or give the client a codec.")


def _simplify_model(model: object, serializer: Any, style: Style) -> object:
    plain = serializer.to_python(model, mode="json", by_alias=True, round_trip=True)
    if not style.decimal_numbers:
        return plain
    try:
        typed = serializer.to_python(model, by_alias=True, round_trip=True, warnings=False)
    except TypeError:
        # pydantic cannot convert a set of models, because their dictionaries are not hashable.
        return plain
    return _restore_numbers(plain, typed)


def _restore_numbers(plain: Any, typed: Any) -> Any:
    """pydantic's JSON form has decimals as text, and only its Python form shows which texts those are."""
    match plain, typed:
        case (str(), Decimal()) if plain == str(typed) and typed.is_finite():
            return typed
        case (float(), ExactFloat()) if plain == typed:
            return typed
        case (dict(), dict()) if len(plain) == len(typed):
            return dict(zip(plain, map(_restore_numbers, plain.values(), typed.values()), strict=True))
        case (list(), set() | frozenset()):
            numbers = {str(item): item for item in typed if isinstance(item, Decimal) and item.is_finite()}
            return [numbers.get(item, item) if isinstance(item, str) else item for item in plain]
        case (list(), [*items]) if len(plain) == len(items):
            return list(map(_restore_numbers, plain, items))
    return plain


_encode = json.JSONEncoder(separators=(",", ":"), allow_nan=False, ensure_ascii=False, default=_simplify).encode
