import asyncio
import logging
import os
import ssl
from collections.abc import Callable, Coroutine
from contextlib import AsyncExitStack
from logging.handlers import BufferingHandler
from typing import Any

import kvstore
import kvstore.aio

from .calling import done, run_blocking

_log = BufferingHandler(capacity=10**9)
logging.basicConfig(level=logging.INFO, handlers=[_log])


class Connection:
    """The commands that open and close a client, and the state that the other commands share."""

    kv: Any = None

    def __init__(self, is_blocking: bool) -> None:
        self.is_blocking = is_blocking
        self.client_type: Any = kvstore.Client if is_blocking else kvstore.aio.Client
        self.held: dict[str, Any] = {}
        self.exits: dict[str, AsyncExitStack] = {}
        self.acquiring: asyncio.Task[Any] | None = None

    def callback(self, function: Callable[[Any], Coroutine[Any, Any, Any]]) -> Callable[[Any], Any]:
        return (lambda argument: run_blocking(function(argument))) if self.is_blocking else function

    async def hold(self, name: str, manager: Any) -> Any:
        stack = AsyncExitStack()
        self.acquiring = None if self.is_blocking else asyncio.current_task()
        held = stack.enter_context(manager) if self.is_blocking else await stack.enter_async_context(manager)
        self.held[name], self.exits[name] = held, stack
        return held

    async def release(self, name: str) -> None:
        await self.exits.pop(name).aclose()

    async def cancel(self) -> None:
        assert self.acquiring
        self.acquiring.cancel()

    async def connect(
        self,
        endpoints: list[str],
        authority: str | None = None,
        user: str | None = None,
        password: str | None = None,
        **options: object,
    ) -> None:
        options["codec"] = kvstore.JsonCodec(camel_case=True, decimal_numbers=True)
        options["tls"] = authority and ssl.create_default_context(cafile=authority)
        options["credentials"] = user and (user, password)
        self.kv = self.client_type(endpoints, **{name: value for name, value in options.items() if value is not None})

    async def connect_string(self, text: str) -> None:
        self.kv = self.client_type(text)

    async def connect_environment(self, variable: str, text: str) -> None:
        os.environ[variable] = text
        self.kv = self.client_type()

    async def close(self) -> None:
        await done(self.kv.close())

    async def disconnect(self) -> None:
        for name in list(self.exits):
            try:
                await self.release(name)
            except kvstore.KvError as error:
                if error.code != "LEASE_LOST":
                    raise
        if self.kv:
            await self.close()

    async def logs(self) -> list[str]:
        """Returns the lines of all loggers in this process."""
        return [record.getMessage() for record in list(_log.buffer)]

    async def trace_put(self, endpoints: list[str], key: str) -> Any:
        from opentelemetry.sdk.trace import TracerProvider
        from opentelemetry.sdk.trace.export import SimpleSpanProcessor
        from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

        provider, exporter = TracerProvider(), InMemorySpanExporter()
        provider.add_span_processor(SimpleSpanProcessor(exporter))
        await self.connect(endpoints, timeout=120, tracer=provider.get_tracer("driver"))
        await done(self.kv.put(key, key))
        return [[span.name, dict(span.attributes or {})] for span in exporter.get_finished_spans()]
