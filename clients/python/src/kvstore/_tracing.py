"""The spans of calls. Only a client with a tracer imports this module, so OpenTelemetry is optional."""

from collections.abc import Iterator
from contextlib import contextmanager

from opentelemetry.trace import Span, SpanKind, StatusCode, Tracer, set_span_in_context
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from ._call import Call
from ._errors import KvError
from ._wire import segment


@contextmanager
def trace(tracer: Tracer, call: Call, keyspace: str) -> Iterator[Span]:
    """Gives the call a span and its trace headers. Error messages are omitted, because they may contain keys."""
    name, attributes = call.operation, {"db.system.name": "kvstore", "db.operation.name": call.operation}
    if call.path.startswith(f"keyspaces/{segment(keyspace)}/"):
        name, attributes["db.namespace"] = f"{name} {keyspace}", keyspace
    span = tracer.start_span(name, kind=SpanKind.CLIENT, attributes=attributes)
    TraceContextTextMapPropagator().inject(call.headers, set_span_in_context(span))
    try:
        yield span
    except BaseException as error:
        if not isinstance(error, KvError) or error.reason != "KEY_NOT_FOUND":
            span.set_attribute("error.type", error.code if isinstance(error, KvError) else type(error).__name__)
            span.set_status(StatusCode.ERROR)
        raise
    finally:
        span.end()
