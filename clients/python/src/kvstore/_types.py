"""The values that the blocking client and the asyncio client share."""

from dataclasses import dataclass
from typing import Literal, Self

from ._codec import Decodable

Bytes = bytes | str
"""A key or a value. A string stands for its UTF-8 encoding."""

Consistency = Literal["linearizable", "quorum", "follower", "bounded", "stale"]


class _Omitted(bytes):
    """An empty bound that a deletion can tell from one that the caller has passed."""

    def __reduce__(self) -> str:
        return "OMITTED"


OMITTED = _Omitted()


@dataclass(frozen=True, kw_only=True)
class Range:
    """The keys that start with `prefix` and lie between `start` (inclusive) and `end` (exclusive).

    An operation or a condition of `commit` accepts either the prefix or the bounds.
    """

    prefix: Bytes = OMITTED
    start: Bytes = OMITTED
    end: Bytes = OMITTED

    def __post_init__(self) -> None:
        if self.prefix is None:
            raise TypeError('A prefix must not be None. To select all keys, pass "".')
        # A bound such as 0 or [] would count as an open one.
        if not all(isinstance(bound, str | bytes | bytearray | memoryview | None) for bound in (self.start, self.end)):
            raise TypeError("The start and the end of a range must be bytes or str.")

    @classmethod
    def all(cls) -> Self:
        """Returns the range of all keys, which a deletion accepts instead of an empty prefix."""
        # No key is smaller than a zero byte.
        return cls(start=b"\0")

    @classmethod
    def single(cls, key: Bytes) -> Self:
        """Returns the range that contains only the key."""
        return cls(start=key, end=key + "\0" if isinstance(key, str) else key + b"\0")


@dataclass(frozen=True)
class Entry(Decodable):
    """A key with its value."""

    key: bytes
    value: bytes
    mod_revision: int = 0
    """The revision of the last write. Compare it only with revisions of the same key."""
    create_revision: int = 0
    version: int = 0
    """The number of writes since the key was created."""
    lease: str | None = None
    ttl: float | None = None
    """The remaining time to live, if the key has one."""

    def _content(self) -> tuple[bytes, str]:
        return self.value, f"value of {self.key!r}"


@dataclass(frozen=True)
class Page:
    entries: list[Entry]
    cursor: str | None
    """The argument `cursor` for the next page, or None after the last one. It is safe in a URL and never expires."""


@dataclass(frozen=True)
class Fence:
    """Identifies a holder of a lock. A write with a fence fails with FENCED once the lock has a newer holder."""

    lock: str
    token: int


@dataclass(frozen=True)
class Change:
    type: Literal["put", "delete"]
    entry: Entry
    """For a delete, only the key and `mod_revision` are set."""
    previous: Entry | None
    """The replaced entry, if the watch asked for it and the key existed."""
    cause: Literal["expired", "leaseEnded"] | None = None
    """Why the cluster deleted the key. None if a request deleted it, and on a standby."""


@dataclass(frozen=True)
class OperationResult:
    entries: list[Entry]
    """The entries of a get, or the key and the value that an update returned."""
    count: int
    """The number of keys that a get matched, a delete removed or an update changed."""
    id: str | None = None
    """The id of an enqueued job, or None if its `job_id` was in use."""


@dataclass(frozen=True)
class CommitResult:
    succeeded: bool
    """Whether all conditions held."""
    results: list[OperationResult]
    """One result for each operation that ran."""
    warning: str | None = None
    """A likely mistake, such as an integer condition on a value that ends with a newline."""


@dataclass(frozen=True)
class Leader:
    token: int
    """The fencing token, which is higher for each new leader."""
    value: bytes


@dataclass(frozen=True)
class Permits:
    """The decision of a rate limiter."""

    granted: bool
    remaining: int
    """The permits that are left in this window."""
    retry_after: float
    """After a refusal, the rest of the window."""


@dataclass(frozen=True, kw_only=True)
class JobPolicy:
    """How a worker claims and retries jobs."""

    ttl: float = 10
    """The time after which the job of a crashed worker is delivered again."""
    max_attempts: int = 10
    """The number of attempts after which a job becomes a dead letter."""
    retry_delay: float = 1
    """The delay after the first failure, which then doubles."""
    max_retry_delay: float = 300
    keyspace_locks: bool = False
    """Like the client's `lock_scope` "keyspace". A queue keeps the scope of its first worker."""


@dataclass(frozen=True)
class QueueStatus:
    ready: int
    delayed: int
    dead_letters: int


@dataclass(frozen=True)
class DeadLetter(Decodable):
    """A job that has used up its attempts."""

    id: str
    payload: bytes
    attempts: int
    reason: str

    def _content(self) -> tuple[bytes, str]:
        return self.payload, f"payload of job {self.id}"
