"""Exports placement rounds as OpenTelemetry spans. Only a node that has a collector imports this module.

A round's id has as many bytes as a trace's, and is it. So each member tells its own collector of its own part, no request between
members carries anything for it, and two organisations that wish to can lay their spans of one round side by side: the
coordinator's span has an id that follows from the round's, and those of members are below it.
"""

import hashlib
import random
import time
from typing import Any, cast

from opentelemetry import trace
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor

from veil import __version__
from veil.monitoring.ended_round import EndedRound

PATH = "/v1/traces"
"""Where collectors take traces over HTTP."""

SEND_S = 3
"""All tries together. A node that ends waits for the last one; what a collector does not take then is lost."""

SPAN_ID_BYTES = 8
NS_IN_MS = 1_000_000


def exporter(endpoint: str) -> Any:
    return OTLPSpanExporter(endpoint.rstrip("/") + PATH, timeout=SEND_S)


class _Ids:
    """Implements the SDK's IdGenerator: random ones, but for the round that is told of."""

    def __init__(self) -> None:
        self.round = bytes(16)
        self.next_span: int | None = None

    def generate_trace_id(self) -> int:
        return int.from_bytes(self.round)

    def generate_span_id(self) -> int:
        found, self.next_span = self.next_span or random.getrandbits(64) or 1, None
        return found

    def is_trace_id_random(self) -> bool:
        return True


class Spans:
    """``node``: this node's name."""

    def __init__(self, exporter: Any, node: str) -> None:
        self._ids = _Ids()
        about = {"service.name": "veil", "service.version": __version__, "service.instance.id": node}
        self._provider = TracerProvider(resource=Resource.create(about), id_generator=cast(Any, self._ids))
        self._provider.add_span_processor(BatchSpanProcessor(exporter))
        self._tracer = self._provider.get_tracer("veil", __version__)

    def tell(self, ended: EndedRound) -> None:
        ended_ns = time.time_ns()
        began_ns = ended_ns - round(ended.took_s * 1000) * NS_IN_MS
        whole = int.from_bytes(hashlib.sha256(ended.round).digest()[:SPAN_ID_BYTES])
        self._ids.round, self._ids.next_span = ended.round, whole if ended.role == "coordinator" else None
        above = None
        if ended.role != "coordinator":
            flags = trace.TraceFlags(trace.TraceFlags.SAMPLED)
            named = trace.SpanContext(int.from_bytes(ended.round), whole, is_remote=True, trace_flags=flags)
            above = trace.set_span_in_context(trace.NonRecordingSpan(named))
        attributes = {f"veil.{name}": value for name, value in {"role": ended.role, **ended.facts}.items()}
        span = self._tracer.start_span(f"round, {ended.role}", above, start_time=began_ns, attributes=attributes)
        within, before_ns = trace.set_span_in_context(span), began_ns
        for step, after_ms in sorted(ended.steps_ms.items(), key=lambda one: one[1]):
            until_ns = began_ns + after_ms * NS_IN_MS
            self._tracer.start_span(step, within, start_time=before_ns).end(until_ns)
            before_ns = until_ns
        span.end(ended_ns)

    def close(self) -> None:
        """Sends what waits. Blocks."""
        self._provider.shutdown()
