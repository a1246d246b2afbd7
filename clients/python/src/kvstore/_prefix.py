from ._types import Bytes, Range
from ._wire import Json, key_query, to_bytes, to_range

_BYTES_MAX = 512
_KEYS = ("keyBase64", "prefixBase64", "startBase64", "endBase64")
_OPERATIONS = ("get", "put", "setTtl", "delete", "update", "numberedPut")


class KeyPrefix:
    """The connection string's Prefix, which turns the caller's keys into stored keys as the .NET SDK does.

    The stored key that equals the prefix is in no range, because the caller would see it as an empty key.
    """

    def __init__(self, text: str) -> None:
        self.text = text
        self._bytes = text.encode()
        self._first = self.add(b"\0") if text else b""
        if len(self._bytes) > _BYTES_MAX:
            raise ValueError(f"The Prefix has {len(self._bytes)} bytes, but the limit is {_BYTES_MAX}.")

    def add(self, key: Bytes) -> bytes:
        """An empty key stays empty, so that it is refused as it is without a prefix."""
        data = to_bytes(key)
        return data and self._bytes + data

    def add_to_prefix(self, prefix: Bytes) -> bytes:
        return self._bytes + to_bytes(prefix)

    def remove(self, stored: bytes) -> bytes:
        return stored.removeprefix(self._bytes)

    def range_query(self, keys: Bytes | Range) -> Json:
        """Returns the query parameters of a range or a prefix."""
        bounds = to_range(keys)
        start, end = self.add(bounds.start or b"") or self._first, self.add(bounds.end or b"")
        return key_query(prefix=self.add_to_prefix(bounds.prefix), start=start, end=end)

    def add_to(self, members: Json) -> Json:
        """Returns a condition, an operation or an update with stored keys."""
        if not self.text:
            return members
        if "enqueue" in members:
            self.refuse("Queues")
        stored = members | {name: self.add(members[name]) for name in _KEYS if name in members}
        stored |= {name: self.add_to(members[name]) for name in _OPERATIONS if name in members}
        if "startBase64" in stored:
            stored["startBase64"] = stored["startBase64"] or self._first
            # UTF-8 has no byte 255, so the last byte has a successor.
            stored["endBase64"] = stored["endBase64"] or self._bytes[:-1] + bytes([self._bytes[-1] + 1])
        return stored

    def refuse(self, features: str) -> None:
        """Refuses a feature whose keys the node chooses, because they would be stored outside the prefix."""
        if self.text:
            raise ValueError(f"{features} do not support a Prefix in the Python SDK. Use DefaultKeyspace instead.")
