"""The classes of the SDK for asyncio. Everything else, such as `Entry` and `KvError`, is in `kvstore`."""

from ._client import Client
from ._job import Job
from ._lock import Election, Leadership
from ._queue import Queue
from ._transaction import Transaction
from ._watch import Watch

__all__ = ["Client", "Election", "Job", "Leadership", "Queue", "Transaction", "Watch"]
