"""Decides whether a call is sent again, and what its errors prove. It does no I/O and reads no clock."""

from dataclasses import dataclass, field

from ._call import Call
from ._errors import KvError
from ._failures import CLOSED_AFTER_HANDSHAKE, RETRY_AFTER, UNTRUSTED
from ._settings import Endpoint
from ._tokens import awaits_new_token


def proves_not_applied(error: KvError) -> bool:
    """Whether a node's refusal holds for all attempts with one idempotency key. RefusalProof.cs gives the reasons."""
    if error.status is None or error.reason in ("STANDBY", "CLUSTER_VERSION_TOO_LOW", "MIGRATING", "RESULT_DISCARDED"):
        return False
    codes = ("FAILED_PRECONDITION", "FENCED", "LOCK_NOT_FOUND", "LEASE_NOT_FOUND", "QUOTA_EXCEEDED")
    return error.code in codes or error.reason == "IDEMPOTENCY_KEY_REUSED"


@dataclass(slots=True)
class Attempts:
    """What the failed attempts of one call have shown."""

    failures: int = 0
    """The number of attempts that were followed by a pause."""
    may_have_applied: bool = False
    has_answer: bool = False
    closed_sites: int = 0
    patience: int = 1
    """The factor of the next attempt's time limits."""
    _refused_tokens: int = 0
    _closed_handshakes: int = 0
    _not_before: dict[Endpoint, float] = field(default_factory=dict)

    def record(self, call: Call, error: KvError, token: str | None) -> None:
        """Counts a failed attempt, and makes its error report the outcome of the whole call."""
        self.may_have_applied |= error.outcome_unknown
        self.has_answer |= error.status is not None
        self.closed_sites += error.reason == "STANDBY"
        self.patience *= 2 if error.code == "DEADLINE_EXCEEDED" else 1
        self._refused_tokens += error.status == 401 and bool(token)
        self._closed_handshakes += error.reason == CLOSED_AFTER_HANDSHAKE
        if not (call.is_write and proves_not_applied(error)):
            error.outcome_unknown = self.may_have_applied

    def is_first_refused_token(self, error: KvError, token: str | None) -> bool:
        """Whether to sign in again and repeat the call without a pause."""
        return error.status == 401 and bool(token) and self._refused_tokens == 1

    def has_tried_all_in_vain(self, nodes: int) -> bool:
        return not self.has_answer and self.failures + 1 >= nodes

    def required_delay(self, error: KvError, endpoint: Endpoint | None, nodes: int, now: float) -> float:
        """A proxy speaks only for its own endpoint, so its Retry-After applies once all endpoints have sent one."""
        if error.reason != RETRY_AFTER or not endpoint:
            return error.retry_after
        self._not_before[endpoint] = now + error.retry_after
        return max(min(self._not_before.values()) - now, 0) if len(self._not_before) >= nodes else 0

    def final_error(self, error: KvError, *, nodes: int, has_connected: bool, has_open_site: bool) -> KvError | None:
        """Returns the error that ends the call, or None if another attempt can succeed.

        `has_open_site` says whether the endpoints may include a cluster that is not a standby.
        """
        if error.code == UNTRUSTED:
            # One node can have a bad certificate, but waiting does not help if no other node answers either.
            return error if self.has_tried_all_in_vain(nodes) else None
        if not (error.is_transient or awaits_new_token(error) or (error.reason == "STANDBY" and has_open_site)):
            return error
        # A node that is stopping also closes new connections, but it does not do so again and again.
        if self._closed_handshakes > nodes + 1 and not has_connected:
            refusal = KvError(UNTRUSTED, error.detail, outcome_unknown=self.may_have_applied)
            refusal.__cause__ = error.__cause__
            return refusal
        return None
