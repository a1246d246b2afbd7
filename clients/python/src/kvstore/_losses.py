"""Refuses the typed values that would not come back from their JSON."""

import dataclasses
import functools
import math
from collections import deque
from collections.abc import Iterator, Mapping
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from typing import Any, get_args, get_origin
from uuid import UUID

from ._json import ExactFloat, Style, dumps, loads_exactly
from ._models import convert, type_hints

_UPGRADE_HINT = "See the upgrade steps of 0.10.0."
_SCALARS = (str, int, bytes, Decimal, date, time, timedelta, UUID, Enum, ExactFloat, type(None))
_COLLECTIONS = (list, tuple, set, frozenset, deque)
_DATA = (*_SCALARS, *_COLLECTIONS, float, dict)
# With these annotations of pydantic, the application has chosen the stored form.
_OWN_FORMS = {"PlainSerializer", "WrapSerializer", "SerializeAsAny"}


def require_lossless(value: Any, style: Style, path: str = "$", declared: tuple[type, ...] = ()) -> None:
    """Raises `ValueError` with the path of the member. `declared` has the models that the member's type names."""
    if isinstance(value, _SCALARS):
        return

    if isinstance(value, float):
        if not math.isfinite(value):
            raise ValueError(f"{path} is {value}, which JSON cannot represent. Use None or a string.")
    elif isinstance(value, Mapping):
        for name, member in value.items():
            require_lossless(member, style, f"{path}.{name}", declared)
    elif isinstance(value, _COLLECTIONS):
        for item in value:
            require_lossless(item, style, f"{path}[]", declared)
    elif hasattr(value, "get_secret_value"):
        raise ValueError(f"{path} would be stored as asterisks. Add a field_serializer, or exclude it. {_UPGRADE_HINT}")
    elif _is_model(value.__class__):
        _require_declared_class(value.__class__, declared, path)
        _require_no_other_attributes(value, style, path)
        for name, models in _models_by_field(value.__class__).items():
            require_lossless(getattr(value, name, None), style, f"{path}.{name}", models)


def _require_declared_class(actual: type, declared: tuple[type, ...], path: str) -> None:
    generic = getattr(actual, "__pydantic_generic_metadata__", {}).get("origin")
    base = next((model for model in declared if issubclass(actual, model)), None)
    if base is None or actual in declared or generic in declared:
        return

    lost = [name for name in _field_names(actual) if name not in _field_names(base)]
    raise ValueError(
        f"{path} has the class {actual.__name__}, but would be read as {base.__name__}"
        + (f", without '{', '.join(lost)}'" if lost else "")
        + f". Name the class in the type of the field, for example in a union. {_UPGRADE_HINT}"
    )


def _require_no_other_attributes(value: Any, style: Style, path: str) -> None:
    """A dataclass stores only its fields, so a read must compute its other public data again."""
    model = value.__class__
    names = getattr(value, "__dict__", {}).keys() - _field_names(model)
    others = [name for name in sorted(names) if name[0] != "_" and isinstance(getattr(value, name), _DATA)]
    if not others or not dataclasses.is_dataclass(model):
        return

    try:
        copy = convert(loads_exactly(dumps(value, style)), model, style.naming)
    except (ValueError, TypeError, NameError, ImportError):
        # Nothing is lost silently, because a read with this model fails too.
        return

    for name in others:
        if getattr(copy, name, dataclasses.MISSING) != getattr(value, name):
            raise ValueError(
                f"{path}.{name} would be lost, because it is not a field of {type(value).__name__}. Annotate it with "
                f"a type, or start its name with an underscore. {_UPGRADE_HINT}"
            )


def _is_model(model: Any) -> bool:
    return isinstance(model, type) and (dataclasses.is_dataclass(model) or hasattr(model, "__pydantic_serializer__"))


def _pydantic_fields(model: type) -> dict[str, Any]:
    return getattr(model, "__pydantic_fields__", None) or getattr(model, "model_fields", {})


@functools.lru_cache(maxsize=1024)
def _field_names(model: type) -> list[str]:
    if dataclasses.is_dataclass(model):
        return [field.name for field in dataclasses.fields(model)]
    return list(_pydantic_fields(model))


@functools.lru_cache(maxsize=1024)
def _models_by_field(model: type) -> dict[str, tuple[type, ...]]:
    """Returns the fields that are stored in their default form, each with the models that its type names."""
    parts = {name: list(_parts_of(hints)) for name, hints in _hints_by_field(model).items()}
    return {
        name: tuple(filter(_is_model, found))
        for name, found in parts.items()
        if _OWN_FORMS.isdisjoint(type(part).__name__ for part in found)
    }


def _hints_by_field(model: type) -> dict[str, list[Any]]:
    if decorators := getattr(model, "__pydantic_decorators__", None):
        converted = {name for each in decorators.field_serializers.values() for name in each.info.fields}
        if decorators.model_serializers or "*" in converted:
            return {}
        stored = {name: field for name, field in _pydantic_fields(model).items() if not field.exclude}
        return {name: [field.annotation, *field.metadata] for name, field in stored.items() if name not in converted}

    try:
        hints = type_hints(model)
    except NameError:
        # A model whose types cannot be resolved cannot be read either, but other models may read its values.
        hints = {}
    return {name: [hints.get(name)] for name in _field_names(model)}


def _parts_of(hints: Any) -> Iterator[Any]:
    for hint in hints:
        yield get_origin(hint) or hint
        yield from _parts_of(get_args(hint))
