"""Sends placement rounds as traces to the operator's OpenTelemetry collector. Without one nothing is imported or sent.

Like the metrics (:mod:`veil.base.monitoring.metrics`), traces are global to the process: the code that ends a round reports it
here.
"""

from collections.abc import Callable, Mapping

from veil.base.monitoring.ended_round import EndedRound
from veil.errors import ConfigInvalid

_tell: Callable[[EndedRound], None] | None = None
_close: Callable[[], None] | None = None


def begin(endpoint: str, node: str) -> None:
    """Starts sending rounds to the collector at ``endpoint`` (http://host:4318).

    Raises ConfigInvalid without the extra ``traces``.
    """
    global _tell, _close
    try:
        from veil.base.monitoring.spans import Spans, exporter
    except ImportError as error:
        raise ConfigInvalid(
            "VEIL_OTLP_ENDPOINT is set, and OpenTelemetry is not installed",
            hint="install Veil from its repository with the extra: pip install 'veil[traces] @ git+URL@RELEASE'",
        ) from error
    spans = Spans(exporter(endpoint), node)
    _tell = spans.record_round
    _close = spans.close


def end() -> None:
    """Stops tracing. Blocks until the queued spans are sent, or sending has failed."""
    global _tell, _close
    if _close is not None:
        _close()
    _tell = None
    _close = None


def round_ended(round: bytes, role: str, took_s: float, steps_ms: Mapping[str, int], **facts: str | int) -> None:
    """Reports a round to the collector. Does nothing if there is no collector."""
    if _tell is not None:
        _tell(EndedRound(round, role, took_s, steps_ms, facts))
