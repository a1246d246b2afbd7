"""Converts typed values to and from the bytes that are stored."""

import json
from typing import Any, Protocol, TypeVar, overload

from ._json import DEFAULT_STYLE, Style, dumps, has_only_builtin_types, loads, loads_exactly, to_camel_case
from ._losses import require_lossless
from ._models import convert

T = TypeVar("T")


class Codec(Protocol):
    """The format of `put_json`, `get_json`, `enqueue_json` and the `json` methods."""

    def encode(self, value: Any) -> bytes: ...

    def decode(self, data: bytes, model: Any) -> Any:
        """Returns an instance of `model`, which is None if the caller named no type. Bad data raises `ValueError`."""


class JsonCodec:
    """The default codec. A model is a dataclass, a type such as `list[Order]`, or any type of pydantic.

    Args:
        camel_case: Stores the field `due_date` of a dataclass as `dueDate`, as .NET does. A pydantic model needs
            `alias_generator=to_camel` instead.
        decimal_numbers: Stores the `Decimal` of a pydantic model as a JSON number, as .NET does, instead of as text.
            Any other `Decimal` is always a number.
    """

    _style = DEFAULT_STYLE

    def __init__(self, *, camel_case: bool = False, decimal_numbers: bool = False) -> None:
        self._style = Style(to_camel_case if camel_case else str, decimal_numbers)

    def encode(self, value: Any) -> bytes:
        """Raises `ValueError` if a member would not come back, such as NaN or an object of an undeclared subclass."""
        if not has_only_builtin_types(value):
            require_lossless(value, self._style)

        try:
            return dumps(value, self._style)
        except ValueError as error:
            # The fast encoder does not name the member that is NaN.
            if str(error).startswith("Out of range float"):
                require_lossless(value, self._style)
            raise

    def decode(self, data: bytes, model: Any) -> Any:
        return loads(data) if model is None else convert(loads_exactly(data), model, self._style.naming)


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
        except json.JSONDecodeError as error:
            raise json.JSONDecodeError(f"The {name} is not valid JSON. {error.msg}", error.doc, error.pos) from None
        except ValueError as error:
            expected = "valid JSON" if model is None else f"a valid {getattr(model, '__name__', model)}"
            raise ValueError(f"The {name} is not {expected}. {error}") from error


D = TypeVar("D", bound=Decodable)


def with_codec(decodable: D, codec: Codec) -> D:
    if codec is not DEFAULT_CODEC:
        object.__setattr__(decodable, "_codec", codec)
    return decodable
