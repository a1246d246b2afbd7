"""Converts the failure of one attempt to a `KvError`."""

import json
import ssl
from contextlib import suppress

from ._errors import KvError
from ._response import Response
from ._settings import Endpoint

UNTRUSTED = "UNTRUSTED_CERTIFICATE"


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


def response_error(response: Response, *, may_write: bool) -> KvError:
    if b"kvstore-other-cluster" in response.headers:
        # This says nothing about the call or its earlier attempts, and another address can still be right.
        detail = f"{response.endpoint.url} leads to another cluster. If that is intended, create a new client."
        error = KvError("UNAVAILABLE", detail)
        error.reason = "OTHER_CLUSTER"
        return error
    if response.headers.get(b"content-type", b"").startswith(b"application/problem+json"):
        # A proxy's own problem document has other members, and is treated like its other responses.
        with suppress(ValueError, KeyError, TypeError):
            return KvError.from_problem(json.loads(response.content))
    status = response.status
    hint = " The port may require https://." if status == 421 else ""
    return KvError(
        "UNAVAILABLE" if status >= 500 or status == 429 else "INTERNAL",
        f"{response.endpoint.url} returned the status {status} without an error of KvStore's HTTP API.{hint}",
        status=status,
        outcome_unknown=may_write,
    )
