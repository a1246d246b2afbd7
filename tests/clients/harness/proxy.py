import re
import socket
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field

from .framing import HTTP2_PREFACE, Piece, http1_pieces, http2_pieces
from .waiting import TIME_LIMIT

_TRANSIENT_REFUSAL = r"^HTTP/1.1 (429|503|504) "


class Interception:
    """Holds back one response after the node has handled the request, until the scenario delivers or loses it."""

    def __init__(self, pattern: str) -> None:
        self.pattern = pattern
        self.answered = Future[None]()
        self.is_delivered = Future[bool]()

    def wait(self) -> None:
        self.answered.result(TIME_LIMIT)

    def deliver(self) -> None:
        self.is_delivered.set_result(True)

    def lose(self) -> None:
        """Cuts the connection instead of delivering the response."""
        self.is_delivered.set_result(False)


@dataclass(eq=False)
class _Connection:
    node: int
    client: socket.socket
    server: socket.socket
    interceptions: dict[int, Interception] = field(default_factory=dict)
    """The interceptions that wait for a response on this connection, keyed by HTTP/2 stream id."""
    is_forgotten: bool = False

    def cut(self) -> None:
        for end in (self.client, self.server):
            with suppress(OSError):  # The peer may have closed it already.
                end.shutdown(socket.SHUT_RDWR)


class Proxy:
    """A TCP proxy without TLS that listens on one port per node, and can delay or drop data and cut connections.

    It replaces the nodes' addresses in responses with its own, so a client that discovers nodes cannot bypass it.
    """

    def __init__(self, ports: list[int]) -> None:
        self._ports = ports
        # These sockets reserve the proxy's ports, so that no other process takes them while a node is taken down.
        self._reservations = [socket.socket() for _ in ports]
        for reservation in self._reservations:
            reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            reservation.bind(("127.0.0.1", 0))
        self.addresses = [f"127.0.0.1:{each.getsockname()[1]}" for each in self._reservations]
        self.endpoints = [f"http://{address}" for address in self.addresses]
        self.accepted = 0
        self.connections: set[_Connection] = set()
        self._mutex = threading.Lock()
        self._requests: list[tuple[int, bytes]] = []
        self._responses: list[tuple[int, bytes]] = []
        self._freezing_pattern: str | None = None
        self._rewrite: tuple[bytes, bytes] | None = None
        self._armed: list[Interception] = []
        self._frozen: set[int] = set()
        self._listeners: dict[int, socket.socket] = {}
        self.restore()

    def nodes_of(self, pattern: str) -> list[int]:
        """Returns the node of each matching request so far, including the requests that were dropped."""
        return [node for node, request in list(self._requests) if _matches(pattern, request)]

    def senders_of(self, pattern: str) -> list[int]:
        """Returns the node of each matching response so far."""
        return [node for node, response in list(self._responses) if _matches(pattern, response)]

    def intercept(self, pattern: str) -> Interception:
        """Holds the response to the next matching request."""
        interception = Interception(pattern)
        with self._mutex:
            self._armed.append(interception)
        return interception

    def rewrite(self, pattern: str, replacement: str) -> None:
        """Replaces the pattern in all further requests. In gRPC, the replacement must have the same length."""
        self._rewrite = (pattern.encode(), replacement.encode())

    def freeze(self, *nodes: int) -> None:
        """Drops all data of these nodes, or of all nodes, but keeps their connections open."""
        self._frozen |= set(nodes or range(len(self._ports)))

    def forget(self) -> None:
        """Drops all data of the existing connections without closing them, but serves new ones."""
        with self._mutex:
            for connection in self.connections:
                connection.is_forgotten = True

    def freeze_receiver_of(self, pattern: str) -> None:
        """Freezes the node to which the next matching request is sent, before that request arrives."""
        self._freezing_pattern = pattern

    @property
    def has_frozen_node(self) -> bool:
        return bool(self._frozen)

    def take_down(self, *nodes: int) -> None:
        """Cuts the connections to these nodes, or to all nodes, and refuses new ones."""
        with self._mutex:
            for node in nodes or list(self._listeners):
                self._listeners.pop(node).shutdown(socket.SHUT_RDWR)
            for connection in self.connections:
                if connection.node not in self._listeners:
                    connection.cut()

    def restore(self) -> None:
        """Cuts all connections, and lets new ones pass."""
        self.take_down()
        self._frozen = set()
        for node, reservation in enumerate(self._reservations):
            self._listeners[node] = socket.create_server(reservation.getsockname(), reuse_port=True)
            _spawn(self._accept, node, self._listeners[node])

    def lead_to(self, ports: list[int]) -> None:
        """Cuts all connections, and forwards new ones to the nodes of another cluster."""
        self.take_down()
        self._ports = ports
        self.restore()

    def close(self) -> None:
        self.take_down()
        for reservation in self._reservations:
            reservation.close()

    def _accept(self, node: int, listener: socket.socket) -> None:
        with suppress(OSError), listener:  # Shutting the listener down ends the loop.
            while True:
                _spawn(self._serve, node, listener.accept()[0])

    def _serve(self, node: int, client: socket.socket) -> None:
        with client, socket.create_connection(("127.0.0.1", self._ports[node])) as server:
            connection = _Connection(node, client, server)
            with self._mutex:
                if node not in self._listeners:
                    return
                self.accepted += 1
                self.connections.add(connection)
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with suppress(OSError), client.makefile("rb") as source:  # Either peer may reset its connection.
                is_http2 = source.peek().startswith(HTTP2_PREFACE[:3])
                if is_http2:
                    server.sendall(source.read(len(HTTP2_PREFACE)))
                _spawn(self._relay_responses, connection, is_http2)
                for piece in (http2_pieces if is_http2 else http1_pieces)(source):
                    self._record(connection, piece)
                    if self._relays(connection):
                        server.sendall(re.sub(*self._rewrite, piece.data) if self._rewrite else piece.data)
            with self._mutex:
                connection.cut()
                self.connections.remove(connection)

    def _record(self, connection: _Connection, piece: Piece) -> None:
        if piece.message is None:
            return
        with self._mutex:
            self._requests.append((connection.node, piece.message))
            if self._freezing_pattern and _matches(self._freezing_pattern, piece.message):
                self._freezing_pattern = None
                self.freeze(connection.node)
            if interception := next((each for each in self._armed if _matches(each.pattern, piece.message)), None):
                connection.interceptions[piece.stream] = interception

    def _take_interception(self, connection: _Connection, stream: int, response: bytes) -> Interception | None:
        """Disarms and returns the interception that waits for this stream's response, if there is one.

        If a busy node refuses the request, the interception stays armed for the retry. A failed gRPC call has no
        response.
        """
        with self._mutex:
            interception = connection.interceptions.pop(stream, None)
            if interception and interception in self._armed and not _matches(_TRANSIENT_REFUSAL, response):
                self._armed.remove(interception)
                return interception
        return None

    def _relay_responses(self, connection: _Connection, is_http2: bool) -> None:
        with suppress(OSError), connection.server.makefile("rb") as source:  # Either peer may reset its connection.
            for piece in (http2_pieces if is_http2 else http1_pieces)(source):
                if piece.message and (interception := self._take_interception(connection, piece.stream, piece.message)):
                    interception.answered.set_result(None)
                    if not interception.is_delivered.result(TIME_LIMIT):
                        break
                if self._relays(connection):
                    self._responses.append((connection.node, piece.data))
                    connection.client.sendall(self._with_own_addresses(piece.data))
        if not connection.is_forgotten:
            connection.cut()

    def _relays(self, connection: _Connection) -> bool:
        return connection.node not in self._frozen and not connection.is_forgotten

    def _with_own_addresses(self, data: bytes) -> bytes:
        # All these ports have five digits, so the lengths in the message stay correct.
        for port, address in zip(self._ports, self.addresses, strict=True):
            data = data.replace(f"127.0.0.1:{port}".encode(), address.encode())
        return data


def _matches(pattern: str, request: bytes) -> bool:
    return re.search(pattern.encode(), request, re.DOTALL) is not None


def _spawn(function: Callable[..., None], *args: object) -> None:
    threading.Thread(target=function, args=args, daemon=True).start()
