"""Converts the failure of one attempt to a `KvError`."""

import json
import re
import ssl
import time
from calendar import timegm
from contextlib import suppress
from email.utils import parsedate

from ._call import RELEASE
from ._errors import KvError
from ._reply import Reply
from ._settings import Endpoint
from ._wire import Json

UNTRUSTED = "UNTRUSTED_CERTIFICATE"
CLOSED_AFTER_HANDSHAKE = "CLOSED_AFTER_HANDSHAKE"
RETRY_AFTER = "RETRY_AFTER"
"""The reason of a proxy's response with the header Retry-After."""

# The arguments behind the names with which the HTTP API starts a message.
_ARGUMENTS = {
    "ttlMs": "ttl (in milliseconds)", "initialTtlMs": "the initial TTL (in milliseconds)",
    "maxStalenessMs": "max_staleness (in milliseconds)", "max_staleness_ms": "max_staleness",
    "windowMs": "window (in milliseconds)", "waitMs": "wait (in milliseconds)", "notBeforeMs": "not_before",
    "retryDelayMs": "retry_delay (in milliseconds)", "maxRetryDelayMs": "max_retry_delay (in milliseconds)",
    "maxAttempts": "max_attempts", "keepTtl": "keep_ttl", "setTtl": "set_ttl", "fenceToken": "fence.token",
    "quotaBytes": "quota_bytes", "startsWith": "starts_with", "modRevision": "mod_revision",
    "createRevision": "create_revision", "numberedPut": "numbered_put",
    "keepMin": "keep_min", "keepMax": "keep_max", "min": "minimum", "max": "maximum", "if": "conditions",
    "else": "otherwise",
}  # fmt: skip
_LEADING_NAMES = re.compile(r"(?:[$\w.\[\]]+: )*(?:[\w.]+(?= ))?")
# Nodes refuse an unknown path or method with these words, and with the codes of other errors.
_UNKNOWN_ROUTE = ("the HTTP API has no such path", "this path does not accept ")


def network_error(endpoint: Endpoint, cause: OSError, *, outcome_unknown: bool = False) -> KvError:
    code = "DEADLINE_EXCEEDED" if isinstance(cause, TimeoutError) else "UNAVAILABLE"
    detail = f"{endpoint.url} did not answer: {cause!r}"
    if isinstance(cause, ssl.SSLCertVerificationError):
        code = UNTRUSTED
        detail = (
            f"The certificate of {endpoint.url} is not trusted: {cause.verify_message}. Pass the cluster's certificate "
            "authority in AuthorityFile or tls, and connect to a name that the certificate contains."
        )
    elif getattr(cause, "reason", None) == "WRONG_VERSION_NUMBER":
        detail += ". The port does not seem to use TLS."
    error = KvError(code, detail, outcome_unknown=outcome_unknown)
    error.__cause__ = cause
    return error


def successor_error() -> KvError:
    """A standby knows neither the idempotency keys of its predecessor, nor the revisions that a transaction read."""
    detail = "A standby cluster has taken over while the write was in progress. Check whether it has taken effect."
    error = KvError("FAILED_PRECONDITION", detail)
    error.reason = "OTHER_CLUSTER"
    return error


def unrelated_clusters_error() -> KvError:
    detail = (
        "The endpoints belong to different clusters, which share no data. List only the nodes of one cluster and of "
        "its standby. To find the cause, run kvctl doctor with the same endpoints."
    )
    error = KvError("FAILED_PRECONDITION", detail)
    error.reason = "OTHER_CLUSTER"
    return error


def backlog_error() -> KvError:
    detail = "The call was not sent, because too many earlier calls of this client are waiting. Start fewer at once."
    return KvError("RESOURCE_EXHAUSTED", detail)


def is_throttling(error: KvError) -> bool:
    """Whether a node has refused an attempt because it receives too many, so that fewer attempts would help."""
    is_refusal = error.code == "RESOURCE_EXHAUSTED" and error.retry_after > 0 and not error.outcome_unknown
    return is_refusal and error.reason not in ("DISK_FULL", "MEMORY_FULL", "LEASE_TABLE_FULL") and not error.index


def foreign_response_error(response: Reply, *, may_write: bool) -> KvError:
    detail = (
        f"{response.endpoint.url} returned the status {response.status} with a response that is not from KvStore, "
        "such as a proxy's maintenance page. Check the endpoint and the proxy."
    )
    return KvError("UNAVAILABLE", detail, outcome_unknown=may_write)


def response_error(response: Reply, *, may_write: bool) -> KvError:
    if b"kvstore-other-cluster" in response.headers:
        # This says nothing about the call or its earlier attempts, and another address can still be right.
        detail = f"{response.endpoint.url} leads to another cluster. If that is intended, create a new client."
        error = KvError("UNAVAILABLE", detail)
        error.reason = "OTHER_CLUSTER"
        return error
    if response.headers.get(b"content-type", b"").startswith(b"application/problem+json"):
        # A proxy's own problem document has other members, and is treated like its other responses.
        with suppress(ValueError, KeyError, TypeError, AttributeError):
            return KvError.from_problem(_reword(json.loads(response.content)))
    status, retry_after = response.status, _retry_after(response)
    hint = " The port may require https://." if status == 421 else ""
    error = KvError(
        "UNAVAILABLE" if status >= 500 or status in (408, 429) or retry_after is not None else "INTERNAL",
        f"{response.endpoint.url} returned the status {status} without an error of KvStore's HTTP API.{hint}",
        status=status,
        outcome_unknown=may_write,
    )
    if retry_after is not None:
        error.reason, error.retry_after = RETRY_AFTER, retry_after
    return error


def _retry_after(response: Reply) -> float | None:
    """Returns the seconds that the header Retry-After asks for, or None if it is missing or malformed."""
    value = response.headers.get(b"retry-after", b"").strip()
    if value.isdigit():
        return float(value)
    if (due := _parse_date(value)) is None:
        return None
    # The proxy's clock can differ from this machine's.
    return max(due - (_parse_date(response.headers.get(b"date", b"")) or time.time()), 0)


def _parse_date(value: bytes) -> float | None:
    try:
        parts = parsedate(value.decode())
        return float(timegm(parts)) if parts else None
    except (ValueError, OverflowError):
        return None


def _reword(problem: Json) -> Json:
    """Names the caller's arguments instead of the request's parts. Only the start changes, as the rest can be keys."""
    detail = problem["detail"]
    if detail.startswith(_UNKNOWN_ROUTE):
        detail = (
            "the node runs an earlier release, which does not support this call; "
            f"upgrade all nodes to release {RELEASE}"
        )
    elif problem["status"] == 412:
        detail = "the key's mod_revision is not if_revision; nothing changed. Read the key again"
    elif detail.startswith("Job '"):
        detail = detail.replace("Set dayMatch to", "Set day_match to")
    elif detail.startswith("If-Match "):
        detail = "if_revision must be the mod_revision of an entry, or 0 for a missing key"
    elif problem["status"] == 400 and (names := _LEADING_NAMES.match(detail)):
        start = re.sub(r"\w+", lambda name: _ARGUMENTS.get(name[0], name[0]), names[0].removeprefix("$."))
        detail = start + detail[names.end() :]
    return problem | {"detail": detail}
