"""Keys that sort by their values. The encoding is that of .NET's `KvKey`."""

import math
import re
import struct
from datetime import UTC, date, datetime
from decimal import Context, Decimal, Inexact
from typing import Any, SupportsIndex
from urllib.parse import unquote
from uuid import UUID

from ._types import Bytes
from ._wire import to_bytes

TupleElement = bool | int | float | Decimal | str | bytes | UUID | date | datetime

_SIGN_BIT = 1 << 63
_ALL_BITS = (1 << 64) - 1
_COMPLEMENT = str.maketrans("0123456789", "9876543210")
# The default context would round the 29 digits of a large decimal.
_EXACT = Context(prec=60, traps=[Inexact])


class _PreciseTime(datetime):
    """A decoded time. It keeps the seventh decimal place, so that it encodes to the same key again."""

    last_digit = "0"

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        """Keeps the digit in copies and pickles."""
        return *super().__reduce_ex__(protocol)[:2], self.__dict__


def tuple_key(name: str, *elements: TupleElement) -> str:
    """Returns a key that sorts by its values, and is a prefix of the keys that extend it.

    Different types do not sort among each other. A `datetime` must have a time zone.
    """
    if not name or "/" in name:
        raise ValueError("The name of a tuple key must not be empty or contain '/'.")
    return to_bytes(f"{name}/" + "".join(f"{_encode(element)}#" for element in elements)).decode()


def parse_tuple_key(key: Bytes) -> tuple[TupleElement, ...]:
    """Returns the name and the values of a tuple key."""
    try:
        text = to_bytes(key).decode()
        name, _, rest = text.partition("/")
        elements = [_decode(element[:1], element[2:]) for element in rest.split("#")[:-1]]
        if tuple_key(name, *elements) != text:
            raise ValueError("The values have a different encoding.")
    except (ValueError, ArithmeticError) as cause:
        raise ValueError(f"{key!r} is not a tuple key.") from cause
    return (name, *elements)


def _encode(value: TupleElement) -> str:
    match value:
        case bool():
            return "b:true" if value else "b:false"
        case int() if -_SIGN_BIT <= value <= _ALL_BITS:
            return f"i:{_encode_integer(value)}"
        case float() if not math.isnan(value):
            bits = int.from_bytes(struct.pack(">d", value + 0.0))
            return f"f:{bits ^ (_ALL_BITS if bits >= _SIGN_BIT else _SIGN_BIT):016x}"
        case Decimal() if _fits_dotnet_decimal(value):
            floor = math.floor(value)
            excess = _EXACT.subtract(value, floor).normalize(_EXACT)
            return f"n:{_encode_integer(floor)}{f'{excess:f}'[1:] if excess else ''}"
        case str():
            return "s:" + re.sub("[\0-%]", lambda match: f"%{ord(match[0]):02X}", value)
        case bytes():
            return f"x:{value.hex().upper()}"
        case UUID():
            return f"g:{value}"
        case datetime() if value.utcoffset() is not None:
            text = value.astimezone(UTC).replace(tzinfo=None).isoformat(timespec="microseconds")
            return f"t:{text}{value.last_digit if isinstance(value, _PreciseTime) else 0}Z"
        case date() if not isinstance(value, datetime):
            return f"d:{value.isoformat()}"
    raise ValueError(
        f"{value!r} cannot be part of a tuple key. Expected a bool, str, bytes, UUID, date, datetime with a time zone, "
        "int of at most 64 bits, float other than NaN, or Decimal that fits .NET's decimal type."
    )


def _decode(letter: str, text: str) -> TupleElement:
    """Malformed text can decode to any value, because the caller encodes the value again and compares."""
    match letter:
        case "b":
            return text == "true"
        case "d":
            return date.fromisoformat(text)
        case "f":
            bits = int(text, 16)
            return float(struct.unpack(">d", (bits ^ (_SIGN_BIT if bits >= _SIGN_BIT else _ALL_BITS)).to_bytes(8))[0])
        case "g":
            return UUID(text)
        case "n":
            floor, _, places = text.partition(".")
            return _EXACT.add(_decode_integer(floor), Decimal(f"0.{places}"))
        case "s":
            return unquote(text)
        case "t":
            time = _PreciseTime.fromisoformat(f"{text[:26]}Z")
            time.last_digit = str(int(text[26:27]))
            return time
        case "x":
            return bytes.fromhex(text)
    return _decode_integer(text)


def _encode_integer(integer: int) -> str:
    digits = f"{abs(integer):d}"
    return chr(91 - len(digits)) + digits.translate(_COMPLEMENT) if integer < 0 else chr(96 + len(digits)) + digits


def _decode_integer(text: str) -> int:
    return -int(text[1:].translate(_COMPLEMENT)) if text < "a" else int(text[1:])


def _fits_dotnet_decimal(value: Decimal) -> bool:
    if not value.is_finite():
        return False
    numerator, denominator = value.as_integer_ratio()
    scale = next((10**places for places in range(29) if 10**places % denominator == 0), None)
    return scale is not None and abs(numerator) * scale // denominator < 1 << 96
