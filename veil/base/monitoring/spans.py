"""Exports placement rounds as OpenTelemetry spans. Only a node that has a collector imports this module.

A round's id has as many bytes as a trace id, and serves as the trace id. So each member reports its own part to its own
collector, and no request between members carries trace data. Two organisations can still combine their spans of one round: the id
of the coordinator's span is derived from the round's id, and the members' spans are its children.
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
from veil.base.monitoring.ended_round import EndedRound

PATH = "/v1/traces"
"""The path at which collectors accept traces over HTTP."""

SEND_S = 3
"""How long all tries of one export may take together.

A node that stops waits for the last export. What the collector does not accept in that time is lost.
"""

SPAN_ID_BYTES = 8
NS_IN_MS = 1_000_000


def exporter(endpoint: str) -> Any:
    return OTLPSpanExporter(endpoint.rstrip("/") + PATH, timeout=SEND_S)


class _Ids:
    """Implements the SDK's IdGenerator. The trace id is ``round``, and a span's id is random unless ``next_span`` is set."""

    def __init__(self) -> None:
        self.round = bytes(16)
        self.next_span: int | None = None

    def generate_trace_id(self) -> int:
        return int.from_bytes(self.round)

    def generate_span_id(self) -> int:
        span_id = self.next_span or random.getrandbits(64) or 1
        self.next_span = None
        return span_id

    def is_trace_id_random(self) -> bool:
        return True


class Spans:
    """Turns ended rounds into spans for ``exporter``. ``node`` is this node's name."""

    def __init__(self, exporter: Any, node: str) -> None:
        self._ids = _Ids()
        service_attributes = {"service.name": "veil", "service.version": __version__, "service.instance.id": node}
        self._provider = TracerProvider(resource=Resource.create(service_attributes), id_generator=cast(Any, self._ids))
        self._provider.add_span_processor(BatchSpanProcessor(exporter))
        self._tracer = self._provider.get_tracer("veil", __version__)

    def record_round(self, ended: EndedRound) -> None:
        ended_ns = time.time_ns()
        began_ns = ended_ns - round(ended.took_s * 1000) * NS_IN_MS
        root_span_id = int.from_bytes(hashlib.sha256(ended.round).digest()[:SPAN_ID_BYTES])
        self._ids.round = ended.round
        self._ids.next_span = root_span_id if ended.role == "coordinator" else None
        parent_context = None
        if ended.role != "coordinator":
            flags = trace.TraceFlags(trace.TraceFlags.SAMPLED)
            root_span = trace.SpanContext(int.from_bytes(ended.round), root_span_id, is_remote=True, trace_flags=flags)
            parent_context = trace.set_span_in_context(trace.NonRecordingSpan(root_span))
        attributes = {f"veil.{name}": value for name, value in {"role": ended.role, **ended.facts}.items()}
        span = self._tracer.start_span(f"round, {ended.role}", parent_context, start_time=began_ns, attributes=attributes)
        round_context = trace.set_span_in_context(span)
        step_start_ns = began_ns
        for step, after_ms in sorted(ended.steps_ms.items(), key=lambda step_and_ms: step_and_ms[1]):
            step_end_ns = began_ns + after_ms * NS_IN_MS
            self._tracer.start_span(step, round_context, start_time=step_start_ns).end(step_end_ns)
            step_start_ns = step_end_ns
        span.end(ended_ns)

    def close(self) -> None:
        """Sends the spans that are still queued, and shuts down. Blocks."""
        self._provider.shutdown()
