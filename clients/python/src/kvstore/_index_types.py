"""The values that describe indexes."""

from dataclasses import KW_ONLY, dataclass
from datetime import datetime
from decimal import Decimal
from typing import Literal, TypedDict
from uuid import UUID

IndexValue = str | int | float | Decimal | bool | datetime | UUID
"""A value of an indexed field. It must have the field's type, and a time needs a time zone."""


class IndexBounds(TypedDict, total=False):
    """Restricts the field after those that a query has values for, by bounds or by the start of its text."""

    gt: IndexValue | None
    ge: IndexValue | None
    lt: IndexValue | None
    le: IndexValue | None
    starts_with: str | None


@dataclass(frozen=True)
class IndexField:
    """A field of an index. A record in which it is missing or null is left out, unless it is required."""

    pointer: str
    """A JSON Pointer, such as "/address/city". It is empty for a tenant."""
    type: Literal["text", "integer", "number", "boolean", "time", "uuid", "tenant"] = "text"
    _: KW_ONLY
    lowercase: bool = False
    """Converts stored and queried text to lower case."""
    each: bool = False
    """Indexes each element of an array."""
    fold: bool = False
    """Compares text by Unicode case folding and canonical equivalence."""
    required: bool = False
    """Refuses a record in which the field is missing or null."""
    segments: int = 0
    """For a tenant, the number of key segments that form it."""
    subprefix: str = ""
    """For a tenant, the text that follows its slash in the keys of the records."""

    @staticmethod
    def tenant(segments: int = 1, *, subprefix: str = "") -> "IndexField":
        """Returns the first field of a per-tenant index, whose entries are stored with the tenant's records.

        With the prefix "t/", the tenant of t/acme/users/1 is "acme". A query gives it as its first value, and a unique
        index is unique within each tenant. With the subprefix "users/", the index ignores t/acme/files/1.
        """
        return IndexField("", "tenant", segments=segments, subprefix=subprefix)


@dataclass(frozen=True)
class IndexProblem:
    """A difference between an index and a record, or the reason why a build has failed."""

    kind: Literal["missingEntry", "staleEntry", "duplicate", "invalidRecord"]
    key: bytes
    other_key: bytes | None
    """For a duplicate, the key of the other record."""
    message: str
    repaired: bool


@dataclass(frozen=True)
class IndexStatus:
    prefix: bytes
    name: str
    fields: list[IndexField]
    unique: bool
    state: Literal["building", "ready", "failed", "dropping"]
    """Only a ready index serves queries."""
    records_indexed: int
    records_estimate: int | None
    """During a build, the approximate number of records."""
    failure: IndexProblem | None
    tenant: str | None = None
    """Set for one tenant's view of a per-tenant index, which omits the tenant field, the progress and the failure."""


@dataclass(frozen=True)
class IndexVerification:
    records_checked: int
    entries_checked: int
    problem_count: int
    problems: list[IndexProblem]
    """The first 1,000 problems."""
    records_left_out: int = 0
    """The number of records without an entry, because a field is missing, null or an empty array."""
