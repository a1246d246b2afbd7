"""The bearer tokens of an identity provider."""

import asyncio
import base64
import inspect
import json
import time
from pathlib import Path

from . import _clock, _timers
from ._errors import KvError
from ._process import log
from ._secret_files import read_secret
from ._settings import TokenProvider

_REUSE_MIN = 1
_PROVIDER_WAIT = 5
_UNKNOWN_LIFETIME = 120


class TokenSource:
    """A token file or a token provider."""

    def __init__(self, source: Path | TokenProvider) -> None:
        self._source = source
        if isinstance(source, Path):
            # A wrong path fails now instead of in the first call.
            source.stat()

    async def fetch(self, current: str | None) -> tuple[str, float]:
        """Returns a token and the time at which to fetch again. After a failure, the current token stays in use."""
        try:
            token = (await self._read()).strip()
            if not (token and token.isascii() and token.isprintable()):
                raise ValueError("The token is empty, or is not one line of ASCII text.")
        except Exception as cause:
            if current:
                log.warning("The token could not be read again, so the previous one stays in use: %r", cause)
                return current, _clock.after(_REUSE_MIN)
            raise KvError("UNAVAILABLE", f"The token could not be read: {cause!r}") from cause
        reuse = 0 if isinstance(self._source, Path) else _lifetime(token) / 2
        return token, _clock.after(max(reuse, _REUSE_MIN))

    async def _read(self) -> str:
        if isinstance(self._source, Path):
            return read_secret(self._source)
        token = self._source()
        if not inspect.isawaitable(token):
            return token

        # The caller can be a protected task, which a timeout cannot cancel.
        pending = asyncio.ensure_future(token, loop=asyncio.get_running_loop())
        try:
            if not await _timers.wait_for_any([pending], _PROVIDER_WAIT):
                raise TimeoutError
            return pending.result()
        finally:
            pending.cancel()


def awaits_new_token(error: KvError) -> bool:
    """Whether the refusal of a token can pass, because its source or the node is about to learn a newer one."""
    return error.reason in ("TOKEN_LIFETIME", "TOKEN_KEY_UNKNOWN")


def _lifetime(token: str) -> float:
    """Returns the time until a JSON Web Token expires. Other tokens do not reveal theirs."""
    try:
        return float(json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["exp"]) - time.time()
    except (ValueError, LookupError, TypeError):
        return _UNKNOWN_LIFETIME
