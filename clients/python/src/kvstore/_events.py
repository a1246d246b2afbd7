import json
import ssl
from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass

import httpx

from ._errors import KvError
from ._runtime import Runtime
from ._transport import Call, Transport, backoff
from ._wire import Json

# A healthy node sends an event about every 5 s. This time is added to the timeout of an attempt.
_SILENCE_MAX = 15


@dataclass(frozen=True)
class Event:
    name: str
    id: str | None
    data: Json


async def follow(transport: Transport, path: str, query: Json, after: str | None) -> AsyncGenerator[Event, None]:
    """Yields server-sent events. Once connected, it reconnects for as long as the errors are transient."""
    failures, has_started = 0, False
    while True:
        headers = {"Last-Event-ID": after} if after else {}
        response = None
        try:
            call = Call("GET", path, query=query, headers=headers, is_stream=True, wait=_SILENCE_MAX)
            response, has_started = await transport.send(call), True
            async with aclosing(_parse(transport.runtime, response)) as events:
                async for event in events:
                    if event.name == "error":
                        raise KvError.from_problem(event.data)
                    after, failures = event.id or after, 0
                    yield event
        except KvError as error:
            has_token_expired = response is not None and error.status == 401
            if not has_token_expired and not (error.is_transient and has_started):
                raise
        failures += 1
        await transport.runtime.sleep(backoff(failures))


async def _parse(runtime: Runtime, response: httpx.Response) -> AsyncGenerator[Event, None]:
    """Yields the events of one response until it ends. An incomplete event is dropped."""
    rest = b""
    try:
        async for chunk in runtime.chunks(response):
            *blocks, rest = (rest + chunk).split(b"\n\n")
            for block in blocks:
                fields = dict(line.partition(": ")[::2] for line in block.decode().split("\n"))
                yield Event(fields.get("event", ""), fields.get("id"), json.loads(fields.get("data", "{}")))
    except (httpx.TransportError, ssl.SSLError) as cause:
        raise KvError("UNAVAILABLE", "The event stream broke off.") from cause
    finally:
        await runtime.discard(response)
