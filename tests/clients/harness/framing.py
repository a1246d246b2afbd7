"""Divides the bytes of an HTTP/1.1 or gRPC connection into the pieces that the proxy forwards, delays or drops."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from io import BufferedReader

HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_DATA, _HEADERS = 0, 1


@dataclass(frozen=True)
class Piece:
    data: bytes
    message: bytes | None = None
    """The content that patterns match: the data for HTTP/1.1, or the method and payload for gRPC.

    It is None for HTTP/2 frames that carry no data.
    """
    stream: int = 0


def http1_pieces(source: BufferedReader) -> Iterator[Piece]:
    while data := source.read1():
        yield Piece(data, data)


def http2_pieces(source: BufferedReader) -> Iterator[Piece]:
    methods: dict[int, bytes] = {}
    while len(header := source.read(9)) == 9:
        payload, kind, stream = source.read(int.from_bytes(header[:3])), header[3], int.from_bytes(header[5:])
        # The method name can be found as plain text, because .NET does not compress the headers of a request.
        if kind == _HEADERS and (method := re.search(rb"/kvstore\.[\w.]+/[A-Za-z]+", payload)):
            methods[stream] = method[0]
        yield Piece(header + payload, methods.get(stream, b"") + b" " + payload if kind == _DATA else None, stream)
