"""Sends placement rounds as traces to the operator's OpenTelemetry collector. Without one nothing is imported or sent.

Like what is counted (:mod:`veil.monitoring.metrics`), they are the process's: whoever ends a round tells it here.
"""

from collections.abc import Callable, Mapping

from veil.errors import ConfigInvalid
from veil.monitoring.ended_round import EndedRound

_tell: Callable[[EndedRound], None] | None = None
_close: Callable[[], None] | None = None


def begin(endpoint: str, node: str) -> None:
    """From now on the collector at ``endpoint`` (http://host:4318) is told. Raises ConfigInvalid without the extra ``traces``."""
    global _tell, _close
    try:
        from veil.monitoring.spans import Spans, exporter
    except ImportError as error:
        raise ConfigInvalid(
            "VEIL_OTLP_ENDPOINT is set, and OpenTelemetry is not installed",
            hint="install Veil from its repository with the extra: pip install 'veil[traces] @ git+URL@RELEASE'",
        ) from error
    spans = Spans(exporter(endpoint), node)
    _tell, _close = spans.tell, spans.close


def end() -> None:
    """Blocks until what waits is sent, or cannot be."""
    global _tell, _close
    if _close is not None:
        _close()
    _tell = _close = None


def round_ended(round: bytes, role: str, took_s: float, steps_ms: Mapping[str, int], **facts: str | int) -> None:
    """Nothing where there is no collector."""
    if _tell is not None:
        _tell(EndedRound(round, role, took_s, steps_ms, facts))
