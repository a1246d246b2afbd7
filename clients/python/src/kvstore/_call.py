import math
from collections.abc import Callable
from dataclasses import dataclass, field
from urllib.parse import quote, urlencode

from ._settings import Endpoint
from ._wire import KEY_ENCODING, Json

RELEASE = "0.10.0"
USER_AGENT = f"kvstore-python/{RELEASE}"
_PLAIN_KEY_QUERY = f"?{urlencode(KEY_ENCODING)}"


@dataclass(slots=True)
class Call:
    """A request, with the rules for its retries."""

    operation: str
    """The name of the call's span."""
    method: str
    path: str
    """The path after /v1/."""
    body: bytes | Json | None = None
    query: Json = field(default_factory=dict)
    headers: dict[str, str] = field(default_factory=dict)
    is_write: bool = False
    """Whether the call needs an idempotency key to be safe to repeat."""
    ordered_as: str | None = None
    """The path of the key among whose calls this one keeps its order."""
    is_read: bool = False
    """Whether the call changes nothing, although its method is not GET."""
    is_stream: bool = False
    """Whether the caller reads and closes the response."""
    is_cleanup: bool = False
    """Whether the call also runs when the client has been closed, because it frees something for other clients."""
    wait: float = 0
    """How long the server may stay silent on purpose, which extends the time limits."""
    timeout: float | None = None
    attempt_timeout: float | None = None
    delay_max: float = math.inf
    """The longest delay before a retry that a node or a proxy can demand."""
    on_retry: Callable[[], None] | None = None
    is_wanted: Callable[[], bool] | None = None
    """The call is not retried once this returns false."""
    endpoint: Endpoint | None = None
    """The node that receives the call's only attempt, instead of the current one."""
    takeovers: int | None = None
    """For a call that is valid in only one cluster, the value of `Transport.takeovers` in that cluster."""

    @property
    def may_write(self) -> bool:
        """Whether an attempt without a response can have changed something."""
        return self.method != "GET" and self.path != "tokens" and not self.is_read

    def is_new_work(self, keyspace: str) -> bool:
        """Whether the retry budget applies. It never delays a call that keeps or frees something, or that waits."""
        is_on_data = (self.is_write or self.is_read or self.method == "GET") and self.path.startswith(keyspace)
        completes_job = self.method == "POST" and self.path.endswith("/complete")
        resolves_lock = self.operation == "keyspace.describe"
        return is_on_data and not (self.is_cleanup or self.is_stream or self.wait or completes_job or resolves_lock)

    def head(self, endpoint: Endpoint, token: str | None, body: bytes) -> bytes:
        """Returns the request line and the headers."""
        authorization = f"Bearer {token}" if token else endpoint.authorization
        if not authorization.isprintable():
            raise ValueError("The token contains a control character.")
        credentials = authorization and f"Authorization: {authorization}\r\n"
        length = "" if self.method == "GET" else f"Content-Length: {len(body)}\r\n"
        own = self._header_lines("\r\n")
        return (
            f"{self.method} {endpoint.path}{self._target()} HTTP/1.1\r\nHost: {endpoint.authority}\r\n"
            f"Sec-KvStore-Client: 1\r\nUser-Agent: {USER_AGENT}\r\n{own}{credentials}{length}\r\n"
        ).encode()

    def item_head(self) -> bytes:
        """Returns the head of an item in a batch. A node must find the same request in it as in `head`."""
        own = self._header_lines("\n")
        return f"{self.method} {self._target()}\n{own}".encode()

    def _target(self) -> str:
        target, separator = f"/v1/{self.path}", "?"
        if self.query == KEY_ENCODING:
            target += _PLAIN_KEY_QUERY
        else:
            for name, value in self.query.items():
                if value is not None:
                    target, separator = f"{target}{separator}{name}={_parameter(value)}", "&"
        if not target.isprintable():
            raise ValueError("The path of the request contains a control character.")
        return target

    def _header_lines(self, end: str) -> str:
        lines = ""
        for name, value in self.headers.items():
            if not value.isprintable():
                raise ValueError("A resume token or a revision contains a control character.")
            lines += f"{name}: {value}{end}"
        return lines


def _parameter(value: object) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    text = str(value)
    return text if text.isascii() and text.isalnum() else quote(text, safe="")
