"""Rounds reach a collector as traces: over OTLP/HTTP, into a server of this test."""

import logging
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

import pytest

from veil.base.monitoring import traces
from veil.errors import ConfigInvalid
from veil.node.conditions.faults import Faults

pytest.importorskip("opentelemetry.sdk", reason="the extra `traces` is not installed")

ROUND = bytes(range(16, 32))
STEPS = {"committed": 100, "decided": 400}


class Collector(HTTPServer):
    """Takes what OTLP/HTTP sends, as protobuf."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.taken: list[Any] = []

    @property
    def endpoint(self) -> str:
        return f"http://127.0.0.1:{self.server_port}"

    def spans(self) -> list[Any]:
        scopes = [scope for sent in self.taken for resource in sent.resource_spans for scope in resource.scope_spans]
        return [span for scope in scopes for span in scope.spans]


class _Handler(BaseHTTPRequestHandler):
    server: Collector

    def do_POST(self) -> None:
        from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

        assert (self.path, self.headers["Content-Type"]) == ("/v1/traces", "application/x-protobuf")
        self.server.taken.append(ExportTraceServiceRequest.FromString(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: Any) -> None:
        """Nothing."""


@pytest.fixture
def collector() -> Iterator[Collector]:
    with Collector() as server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def tell(role: str, **facts: str | int) -> None:
    traces.round_ended(ROUND, role, 0.5, STEPS, **facts)


def test_nothing_is_told_without_a_collector(collector: Collector) -> None:
    tell("coordinator")
    traces.end()
    assert collector.taken == []


def test_two_organisations_have_their_parts_of_one_trace(collector: Collector) -> None:
    for node, role in (("berlin", "coordinator"), ("paris", "member")):
        traces.begin(collector.endpoint, node)
        tell(role, outcome="Placed", candidates=3)
        traces.end()
    spans = {(span.name, number): span for number, span in enumerate(collector.spans())}
    assert {span.trace_id for span in spans.values()} == {ROUND}
    assert len({span.span_id for span in spans.values()}) == len(spans) == 6
    (whole,) = [span for span in spans.values() if not span.parent_span_id]
    (other,) = [span for span in spans.values() if span.name == "round, member"]
    assert (whole.name, other.parent_span_id) == ("round, coordinator", whole.span_id)
    steps = [span for span in spans.values() if span.parent_span_id == whole.span_id and span is not other]
    assert [(span.name, (span.end_time_unix_nano - whole.start_time_unix_nano) // 1_000_000) for span in steps] == [
        *STEPS.items()
    ]
    assert whole.end_time_unix_nano - whole.start_time_unix_nano == 500_000_000
    said = {item.key: item.value.string_value or item.value.int_value for item in whole.attributes}
    assert said == {"veil.role": "coordinator", "veil.outcome": "Placed", "veil.candidates": 3}
    (resource, _) = [sent.resource_spans[0].resource for sent in collector.taken]
    assert {"service.instance.id": "berlin"}.items() <= {
        item.key: item.value.string_value for item in resource.attributes
    }.items()


def test_a_collector_that_is_away_is_no_fault_of_the_node(
    collector: Collector, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("veil.base.monitoring.spans.SEND_S", 0.2)
    faults = Faults()
    monkeypatch.setattr(logging.getLogger(), "handlers", [*logging.getLogger().handlers, faults])
    collector.server_close()
    traces.begin(collector.endpoint, "berlin")
    tell("coordinator")
    traces.end()
    assert "Failed to export" in caplog.text
    assert faults.problem == ""


def test_what_is_not_installed_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    import sys

    monkeypatch.setitem(sys.modules, "veil.base.monitoring.spans", None)
    with pytest.raises(ConfigInvalid, match="OpenTelemetry is not installed"):
        traces.begin("http://127.0.0.1:0", "berlin")
