"""Learns the leaders of ranges from the header KvStore-Leader (docs/internals/formats/leader-hints.md)."""

import base64
import math
import re
from bisect import bisect_right
from operator import attrgetter
from typing import NamedTuple

from . import _clock
from ._call import Call
from ._errors import KvError
from ._settings import Endpoint
from ._wire import Json

_HINTS_MAX = 2048
_PROBE_INTERVAL = 10
_HEADER = re.compile(rb"([!-:<-~]+);((?:[0-9a-f]{2}){0,512});((?:[0-9a-f]{2}){0,512})")
_ANY_REPLICA = ("follower", "bounded", "stale")


class _Hint(NamedTuple):
    start: bytes
    end: bytes
    """An empty end is unbounded."""
    address: str

    def ends_after(self, key: bytes) -> bool:
        return not self.end or key < self.end


_start_of = attrgetter("start")


def is_verdict(error: KvError) -> bool:
    """Whether an error concerns the request itself, so that another node would report it too."""
    return error.status not in (None, 401) and not error.is_transient and error.reason != "STANDBY"


class Leaders:
    """Chooses the node that can serve a call without forwarding it. It does no I/O.

    A wrong choice costs only a hop, because every node forwards. Threads can therefore share this object without a
    lock, although one of them can overwrite the hint of another.
    """

    def __init__(self) -> None:
        self._nodes: dict[str, Endpoint] = {}
        """The discovered nodes, by their advertised addresses."""
        self._hints: list[_Hint] = []
        """The intervals are disjoint and in order. The list is replaced instead of changed."""
        self._working: set[Endpoint] = set()
        """The nodes that have answered a probe and not failed since. Only they receive calls."""
        self._probe_at: dict[Endpoint, float] = {}

    def restrict_to(self, nodes: list[Endpoint]) -> None:
        self._nodes = {node.url.partition("://")[2]: node for node in nodes}
        self._working &= set(nodes)
        self._probe_at = {node: self._probe_at.get(node, -math.inf) for node in nodes}

    def route(self, call: Call, keyspace: str) -> Endpoint | None:
        """Returns the call's leader if it is known and works. Also makes the call ask for a hint."""
        if len(self._nodes) < 2 or call.query.get("consistency") in _ANY_REPLICA:
            return None
        is_on_key = call.path.startswith(f"{keyspace}/keys/")
        if not is_on_key and call.path != f"{keyspace}/transactions":
            return None
        call.headers["KvStore-Accept-Leader"] = "1"
        if not (hints := self._hints):
            return None
        key = base64.urlsafe_b64decode(call.path.rpartition("/")[2] + "==") if is_on_key else _first_key(call.body)
        if key is None or not (count := bisect_right(hints, key, key=_start_of)):
            return None
        hint = hints[count - 1]
        node = self._nodes.get(hint.address)
        return node if node in self._working and hint.ends_after(key) else None

    def learn(self, header: bytes) -> Endpoint | None:
        """Stores a hint. Returns its node if the caller must probe it, and report a success to `mark_working`."""
        if not (parts := _HEADER.fullmatch(header)):
            return None
        hint = _Hint(bytes.fromhex(parts[2].decode()), bytes.fromhex(parts[3].decode()), parts[1].decode())
        hints = self._hints if len(self._hints) < _HINTS_MAX else []
        count = bisect_right(hints, hint.start, key=_start_of)
        if not count or hints[count - 1] != hint:
            apart = [each for each in hints if not (each.ends_after(hint.start) and hint.ends_after(each.start))]
            self._hints = sorted([*apart, hint])
        node = self._nodes.get(hint.address)
        if not node or node in self._working or _clock.now() < self._probe_at.get(node, -math.inf):
            return None
        self._probe_at[node] = _clock.after(_PROBE_INTERVAL)
        return node

    def mark_working(self, node: Endpoint) -> None:
        self._working.add(node)

    def suspend(self, node: Endpoint) -> bool:
        """Sends no calls to a node until it has answered a later probe. Returns whether it was in use."""
        was_working = node in self._working
        self._probe_at[node] = _clock.after(_PROBE_INTERVAL)
        self._working.discard(node)
        return was_working


def _first_key(commit: bytes | Json | None) -> bytes | None:
    """Returns the key by which the nodes route a transaction."""
    if not isinstance(commit, dict):
        return None
    operations = (each for name in ("then", "else") for step in commit.get(name, ()) for each in step.values())
    for members in (*commit.get("if", ()), *operations):
        for name in ("keyBase64", "prefixBase64", "startBase64"):
            if isinstance(key := members.get(name), bytes):
                return key
    return None
