"""The SDK of KvStore. These classes block; `kvstore.aio` has the same classes for asyncio. Times are in seconds."""

from . import aio, op, update, when
from ._blocking import Client, Election, Job, Leadership, Queue, Transaction, Watch
from ._errors import KvError
from ._lease import Lease
from ._lock import Lock
from ._tuples import TupleElement, parse_tuple_key, tuple_key
from ._types import (
    Bytes,
    Change,
    CommitResult,
    Consistency,
    Entry,
    Fence,
    JobPolicy,
    Leader,
    OperationResult,
    Permits,
    Range,
)

__all__ = [
    "Bytes", "Change", "Client", "CommitResult", "Consistency", "Election", "Entry", "Fence", "Job", "JobPolicy",
    "KvError", "Leader", "Leadership", "Lease", "Lock", "OperationResult", "Permits", "Queue", "Range", "Transaction",
    "TupleElement", "Watch", "aio", "op", "parse_tuple_key", "tuple_key", "update", "when",
]  # fmt: skip
