"""Adapters that let the same coroutine call either the blocking client or the asyncio client."""

import inspect
from collections.abc import Coroutine
from typing import Any


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


async def collect(items: Any) -> list[Any]:
    return [item async for item in items] if hasattr(items, "__aiter__") else list(items)


async def first(items: Any) -> Any:
    """Returns the next item, or None at the end."""
    return await anext(items, None) if hasattr(items, "__anext__") else next(items, None)


def run_blocking(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Runs a coroutine that uses the blocking client, without an event loop."""
    try:
        coroutine.send(None)
    except StopIteration as finished:
        return finished.value
    raise AssertionError("The blocking client has suspended.")
