"""A local server whose responses a test writes by hand, or takes from a real node as a buffering proxy would."""

import asyncio
import http.client
import json
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import dataclass, field

BATCH_TYPE = "application/vnd.kvstore.batch"
PROBLEM_TYPE = "application/problem+json"


def frame(index: int, content: bytes = b'{"deleted":1}', status: int = 200, head: str = "") -> bytes:
    return struct.pack(">IIII", index, status, len(head), len(content)) + head.encode() + content


def problem(status: int, code: str, detail: str = "") -> bytes:
    return json.dumps({"status": status, "code": code, "detail": detail, "outcomeUnknown": False}).encode()


@dataclass
class Message:
    """A request, or an item of a batch."""

    method: str
    target: str
    headers: dict[str, str]
    body: bytes

    @staticmethod
    def parse(head: bytes, body: bytes) -> "Message":
        first, *lines = head.decode().strip().splitlines()
        method, target, *_ = first.split(" ")
        return Message(method, target, {name.lower(): value for name, value in (x.split(": ", 1) for x in lines)}, body)

    @property
    def fingerprint(self) -> tuple[object, ...]:
        """The parts by which a node recognizes a repeated write."""
        names = ("idempotency-key", "idempotency-sequence", "if-match", "content-type")
        return self.method, self.target, self.body, *map(self.headers.get, names)

    @property
    def items(self) -> list["Message"]:
        """The items of a batch, or none for another request."""
        found, rest = list[Message](), self.body if self.target.endswith("/batch") else b""
        while rest:
            head_length, body_length = struct.unpack_from(">II", rest)
            end = 8 + head_length + body_length
            found.append(Message.parse(rest[8 : 8 + head_length], rest[8 + head_length : end]))
            rest = rest[end:]
        return found


@dataclass
class Exchange:
    request: Message
    writer: asyncio.StreamWriter
    has_ended: asyncio.Event
    """Set when the connection has been closed."""
    is_streaming: bool = False

    def respond(self, content: bytes = b'{"deleted":1}', status: int = 200, kind: str = "application/json") -> None:
        self.respond_with(status, [("Content-Type", kind)], content)

    def respond_with(self, status: int, headers: list[tuple[str, str]], content: bytes) -> None:
        lines = [f"{name}: {value}" for name, value in [*headers, ("Content-Length", len(content))]]
        self.writer.write("\r\n".join([f"HTTP/1.1 {status} -", *lines, "", ""]).encode() + content)

    def stream(self, chunk: bytes) -> None:
        """Sends a part of the response to a batch. An empty part ends the response."""
        if not self.is_streaming:
            self.is_streaming = True
            self.writer.write(f"HTTP/1.1 200 -\r\nContent-Type: {BATCH_TYPE}\r\n".encode())
            self.writer.write(b"Transfer-Encoding: chunked\r\n\r\n")
        self.writer.write(b"%x\r\n%b\r\n" % (len(chunk), chunk))

    def forward(self, url: str, base_path: str = "") -> tuple[int, list[tuple[str, str]], bytes]:
        """Returns the whole response of a real node. It blocks."""
        request = self.request
        with closing(http.client.HTTPConnection(url.removeprefix("http://"), timeout=120)) as connection:
            connection.request(request.method, request.target.removeprefix(base_path), request.body, request.headers)
            response = connection.getresponse()
            framing = ("content-length", "transfer-encoding")
            headers = [(name, value) for name, value in response.getheaders() if name.lower() not in framing]
            return response.status, headers, response.read()


@dataclass
class ScriptedNode:
    url: str = ""
    arrivals: asyncio.Queue[Exchange] = field(default_factory=asyncio.Queue)
    connections: dict[asyncio.StreamWriter, asyncio.Event] = field(default_factory=dict)

    async def next(self) -> Exchange:
        """Returns the next request. Its time limit only stops a hang."""
        arrival = asyncio.ensure_future(self.arrivals.get())
        await asyncio.wait([arrival], timeout=120)
        return arrival.result()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        has_ended = self.connections[writer] = asyncio.Event()
        with closing(writer), suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                request = Message.parse(await reader.readuntil(b"\r\n\r\n"), b"")
                request.body = await reader.readexactly(int(request.headers.get("content-length", 0)))
                exchange = Exchange(request, writer, has_ended)
                # A client asks for the cluster's id before its first write, which the scripts need not expect.
                if request.target.endswith("/v1/nodes"):
                    exchange.respond(b"{}")
                else:
                    self.arrivals.put_nowait(exchange)
        has_ended.set()


@asynccontextmanager
async def scripted_node() -> AsyncIterator[ScriptedNode]:
    node = ScriptedNode()
    async with await asyncio.start_server(node.serve, "127.0.0.1", 0) as server:
        node.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        try:
            yield node
        finally:
            for writer, has_ended in list(node.connections.items()):
                writer.transport.abort()
                await has_ended.wait()
