"""Replaces the SDK's default timeouts in tests with a real node, so that a busy machine causes no retries."""

from unittest import mock

from kvstore._settings import _duration

_DEFAULTS = {"Timeout": "2m", "AttemptTimeout": "1m"}


def _patient_duration(named: dict[str, str], name: str, default: str) -> float:
    return _duration(_DEFAULTS | named, name, default)


long_timeouts = mock.patch("kvstore._settings._duration", _patient_duration)
