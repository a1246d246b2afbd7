"""Converts parsed JSON to a model. Dataclasses of the usual standard types need no library."""

import base64
import dataclasses
import functools
from collections.abc import Callable
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import EnumType
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints
from uuid import UUID

from ._durations import TIME_SPAN, format_duration, parse_duration
from ._json import ExactFloat, Naming

_NUMBERS = (int, ExactFloat)
# For each model, the JSON types that can represent it, and their conversion.
_SCALARS: dict[object, tuple[tuple[type, ...], Callable[[Any], object]]] = {
    float: (_NUMBERS, float),
    Decimal: ((*_NUMBERS, str), lambda value: Decimal(str(value))),
    bytes: ((str,), lambda text: base64.b64decode(text, "-_", validate=True)),
    UUID: ((str,), UUID),
    **{model: ((str,), model.fromisoformat) for model in (datetime, date, time)},
    **{model: ((model,), model) for model in (str, int, bool, list, dict)},
}


def convert(value: Any, model: Any, naming: Naming, path: str = "$") -> Any:
    """Raises `ValueError` if the value does not fit. The message has the path, but not the value."""
    origin, arguments = get_origin(model), get_args(model)
    if model is Any or (origin is Literal and value in arguments):
        return value
    if origin in (Union, UnionType):
        if type(value) in arguments:
            return value
        if len(others := set(arguments) - {NoneType}) == 1:
            return convert(value, others.pop(), naming, path)
    elif (origin in (list, set, frozenset) and arguments) or (origin is tuple and arguments[1:] == (...,)):
        return origin(convert(item, arguments[0], naming, f"{path}[]") for item in convert(value, list, naming, path))
    elif origin is dict and arguments[:1] == (str,):
        members = convert(value, dict, naming, path)
        return {name: convert(item, arguments[1], naming, f"{path}.*") for name, item in members.items()}
    elif _is_plain_dataclass(model):
        return _convert_dataclass(convert(value, dict, naming, path), model, naming, path)
    elif model is timedelta and isinstance(value, str):
        # Only pydantic reads the further forms, such as weeks.
        with suppress(ValueError, OverflowError):
            return parse_duration(value)
    elif origin is None and (model in _SCALARS or isinstance(model, EnumType)):
        types, parse = _SCALARS.get(model) or ((*_NUMBERS, str, bool), model)
        try:
            if type(value) not in types:
                raise ValueError
            return parse(value)
        except (ValueError, ArithmeticError):
            raise ValueError(f"{path} is not a valid {model.__name__}.") from None
    elif origin is Literal and all(type(each) in (str, int) for each in arguments):
        raise ValueError(f"{path} is not one of {arguments}.")
    return _validate([value], _validator(model, naming))[0]


def _validate(document: list[Any], validator: Any) -> Any:
    """pydantic cannot read the days of a .NET duration, so the durations that it refuses are converted for it."""
    try:
        return validator.validate_python(document, strict=False)
    except ValueError as error:
        refused = [each for each in getattr(error, "errors", list)() if each["type"] == "time_delta_parsing"]
        if not sum(_convert_time_span(document, each["loc"]) for each in refused):
            raise
    return validator.validate_python(document, strict=False)


def _convert_time_span(container: Any, location: tuple[str | int, ...]) -> bool:
    """The location also names the members of unions, which are no part of the document."""
    for step in location:
        if step not in (container if isinstance(container, dict) else range(len(container))):
            continue
        item = container[step]
        if isinstance(item, dict | list):
            container = item
        elif isinstance(item, str) and TIME_SPAN.fullmatch(item):
            container[step] = format_duration(parse_duration(item))
            return True
    return False


def _is_plain_dataclass(model: Any) -> bool:
    """False if pydantic has made the class or one of its fields."""
    if not (isinstance(model, type) and dataclasses.is_dataclass(model)) or hasattr(model, "__pydantic_validator__"):
        return False
    return not any(type(field.default).__module__ == "pydantic.fields" for field in dataclasses.fields(model))


def _convert_dataclass(members: dict[str, Any], model: Any, naming: Naming, path: str) -> Any:
    fields, hints, values = dataclasses.fields(model), type_hints(model), {}
    for field in fields:
        if (member := naming(field.name)) in members:
            values[field.name] = convert(members[member], hints[field.name], naming, f"{path}.{member}")
        elif field.init and field.default is field.default_factory is dataclasses.MISSING:
            raise ValueError(f"{path}.{member} is missing.")
    instance = model(**{field.name: values.pop(field.name) for field in fields if field.init and field.name in values})
    for name, value in values.items():
        object.__setattr__(instance, name, value)
    return instance


@functools.cache
def type_hints(model: Any) -> dict[str, Any]:
    return get_type_hints(model, localns={model.__name__: model}, include_extras=True)


@functools.cache
def _validator(model: Any, naming: Naming) -> Any:
    try:
        from pydantic import TypeAdapter
    except ImportError as cause:
        raise ImportError(f"Reading the type {model} needs pydantic 2. Install kvstore-client[models].") from cause
    # Only an enclosing type can pass settings to a dataclass.
    aliases = None if naming is str else naming
    return TypeAdapter(
        tuple[model], config={"val_json_bytes": "base64", "hide_input_in_errors": True, "alias_generator": aliases}
    )
