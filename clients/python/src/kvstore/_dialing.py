"""Connects to the first address of a host that answers (Happy Eyeballs, RFC 8305).

The next attempt starts when one fails, or after a short delay, and the earlier ones continue. asyncio does the same,
but only for the results of its own DNS lookup.
"""

import asyncio
import os
import selectors
import socket
from collections import deque
from contextlib import suppress
from typing import cast

from . import _clock, _timers
from ._runtime import Address

_STAGGER = 0.25


def dial_blocking(addresses: list[Address], deadline: float) -> socket.socket:
    """Raises the error of the last attempt if all fail, or a `TimeoutError` at the deadline."""
    untried, failure = deque(addresses), OSError("The host has no address.")
    with selectors.DefaultSelector() as attempts:
        try:
            while untried or attempts.get_map():
                try:
                    if untried:
                        attempts.register(_start_connecting(untried.popleft()), selectors.EVENT_WRITE)
                    seconds = min(_clock.until(deadline), _STAGGER) if untried else _clock.until(deadline)
                    if connected := _next_connected(attempts, seconds):
                        return connected
                except OSError as error:
                    failure = error
                else:
                    if _clock.now() >= deadline:
                        raise TimeoutError("timed out")
            raise failure
        finally:
            for attempt in attempts.get_map().values():
                cast(socket.socket, attempt.fileobj).close()


async def dial_async(addresses: list[Address]) -> socket.socket:
    if len(addresses) == 1:
        return await _dial(addresses[0])
    untried, attempts = deque(addresses), set[asyncio.Task[socket.socket]]()
    try:
        while True:
            if untried:
                attempts.add(asyncio.create_task(_dial(untried.popleft())))
            for attempt in await _timers.wait_for_any(attempts, _STAGGER if untried else None):
                attempts.remove(attempt)
                if not attempt.exception() or not (attempts or untried):
                    return attempt.result()
    finally:
        for attempt in attempts:
            if not (attempt.cancel() or attempt.cancelled() or attempt.exception()):
                attempt.result().close()


def _start_connecting(address: Address) -> socket.socket:
    connection = socket.socket(address.family, socket.SOCK_STREAM, address.protocol)
    try:
        connection.setblocking(False)
        # This error only means that the attempt is in progress.
        with suppress(BlockingIOError):
            connection.connect(address.target)
    except BaseException:
        connection.close()
        raise
    return connection


def _next_connected(attempts: selectors.BaseSelector, seconds: float) -> socket.socket | None:
    """Removes the next attempt that finishes in time, and returns its socket or raises its error."""
    if not (finished := attempts.select(seconds)):
        return None

    connection = cast(socket.socket, finished[0][0].fileobj)
    attempts.unregister(connection)
    if code := connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
        connection.close()
        raise OSError(code, os.strerror(code))
    return connection


async def _dial(address: Address) -> socket.socket:
    connection = socket.socket(address.family, socket.SOCK_STREAM, address.protocol)
    try:
        connection.setblocking(False)
        await asyncio.get_running_loop().sock_connect(connection, address.target)
    except BaseException:
        connection.close()
        raise
    return connection
