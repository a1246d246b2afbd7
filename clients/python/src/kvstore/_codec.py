"""Converts typed values to and from the bytes that are stored."""

import functools
import json
from typing import Any, Protocol, TypeVar, overload

from ._json import ExactFloat, dumps, loads

T = TypeVar("T")


class Codec(Protocol):
    """The format of `put_json`, `get_json`, `enqueue_json` and the `json` methods."""

    def encode(self, value: Any) -> bytes: ...

    def decode(self, data: bytes, model: Any) -> Any:
        """Returns an instance of `model`, which is None if the caller named no type. Bad data raises `ValueError`."""


class JsonCodec:
    """The default codec. A model is any type that pydantic can validate, such as a dataclass or `list[Order]`."""

    def encode(self, value: Any) -> bytes:
        return dumps(value)

    def decode(self, data: bytes, model: Any) -> Any:
        if model is None:
            return loads(data)
        # The JSON parser of pydantic would round a decimal number.
        return _validator(model).validate_python([json.loads(data, parse_float=ExactFloat)], strict=False)[0]


DEFAULT_CODEC: Codec = JsonCodec()


class Decodable:
    """An object whose bytes the codec of its client can decode."""

    # This is no field, so it stays out of the comparisons and the `asdict` of a dataclass.
    _codec = DEFAULT_CODEC

    def _content(self) -> tuple[bytes, str]:
        """Returns the bytes, and their name for an error message."""
        raise NotImplementedError

    @property
    def text(self) -> str:
        """The value or the payload as UTF-8 text."""
        return self._content()[0].decode()

    @overload
    def json(self, model: None = None) -> Any: ...
    @overload
    def json(self, model: type[T]) -> T: ...
    def json(self, model: Any = None) -> Any:
        """Parses the value or the payload as JSON. `model` is the type to return, such as a dataclass."""
        data, name = self._content()
        try:
            return self._codec.decode(data, model)
        except ValueError as error:
            expected = "valid JSON" if model is None else f"a valid {getattr(model, '__name__', model)}"
            raise ValueError(f"The {name} is not {expected}. {error}") from error


D = TypeVar("D", bound=Decodable)


def with_codec(decodable: D, codec: Codec) -> D:
    if codec is not DEFAULT_CODEC:
        object.__setattr__(decodable, "_codec", codec)
    return decodable


@functools.cache
def _validator(model: Any) -> Any:
    try:
        from pydantic import TypeAdapter
    except ImportError as cause:
        raise ImportError("Reading a value as a model needs pydantic 2. Install kvstore-client[models].") from cause
    # Only an enclosing type can pass settings to a dataclass.
    return TypeAdapter(tuple[model], config={"val_json_bytes": "base64", "hide_input_in_errors": True})
