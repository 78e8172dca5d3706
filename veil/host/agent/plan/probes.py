"""Reads a container's probes, and decides what follows from their answers. Pure; the semantics and figures are the kubelet's.

A startup probe holds back the other two until it has succeeded once. A container is ready while its readiness probe succeeds (or
as soon as it has started, when it has none). A container whose startup or liveness probe fails is stopped, and counts as failed
for its restart policy, whatever exit code it then has.
Source: Kubernetes, "Configure Liveness, Readiness and Startup Probes"; kubelet ``prober/worker.go``.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from ipaddress import IPv4Address
from typing import Any, Protocol

PERIOD_DEFAULT_S = 10
TIMEOUT_DEFAULT_S = 1
FAILURES_DEFAULT = 3
SUCCESSES_DEFAULT = 1


class Check(StrEnum):
    """Says what a probe checks; the values are the template's fields."""

    STARTUP = "startupProbe"
    READINESS = "readinessProbe"
    LIVENESS = "livenessProbe"

    @property
    def words(self) -> str:
        return f"{self.name.lower()} probe"


@dataclass(frozen=True, slots=True)
class ExecAction:
    """A probe that succeeds with exit code 0 of a command in the container."""

    command: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class HttpAction:
    """A probe that succeeds with an HTTP status of 200 to 399."""

    port: int
    path: str = "/"
    scheme: str = "HTTP"
    headers: tuple[tuple[str, str], ...] = ()
    host: str = ""
    """The address to ask, from inside the container's network; empty for the container itself."""


@dataclass(frozen=True, slots=True)
class TcpAction:
    """A probe that succeeds when the port accepts a connection."""

    port: int
    host: str = ""


@dataclass(frozen=True, slots=True)
class GrpcAction:
    """A probe that succeeds when the health service says SERVING."""

    port: int
    service: str = ""
    """The service to ask about; empty for the server as a whole."""


Action = ExecAction | HttpAction | TcpAction | GrpcAction


@dataclass(frozen=True, slots=True, kw_only=True)
class Probe:
    action: Action
    initial_delay_s: int = 0
    """How long after the container's start the probe begins."""
    period_s: int = PERIOD_DEFAULT_S
    timeout_s: int = TIMEOUT_DEFAULT_S
    successes: int = SUCCESSES_DEFAULT
    """How many successes in a row make a verdict."""
    failures: int = FAILURES_DEFAULT
    grace_s: int | None = None
    """The grace period of the stop that the probe's failure causes; None = the Instance's."""


class StopCause(Protocol):
    """Names what a container is stopped for: a failed probe, or a failed ``postStart`` hook."""

    @property
    def words(self) -> str: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerHealth:
    """What is known of one run of a container. The default is that of one without probes."""

    begun: bool = True
    """True once its ``postStart`` hook has ended, or if it has none."""
    started: bool = True
    ready: bool = True
    failed: StopCause | None = None
    """Why this run is to be stopped. Once set it stays: the next run has a health of its own."""
    grace_s: int | None = None


@dataclass(slots=True)
class ProbeTally:
    """Counts the equal answers in a row of one probe."""

    probe: Probe
    _last: bool | None = None
    _count: int = 0

    def add(self, success: bool) -> bool | None:
        """Counts one more answer. Returns the verdict once there are enough equal ones in a row; None before."""
        self._count = self._count + 1 if success == self._last else 1
        self._last = success
        return success if self._count >= (self.probe.successes if success else self.probe.failures) else None


@dataclass(frozen=True, slots=True)
class Probes:
    """The probes of one container."""

    by_check: Mapping[Check, Probe] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.by_check)

    def at_start(self) -> ContainerHealth:
        """Returns the container's health before any probe has answered."""
        started = Check.STARTUP not in self.by_check
        return ContainerHealth(started=started, ready=started and Check.READINESS not in self.by_check)


def probes_of(container: Mapping[str, Any]) -> Probes:
    """Returns the probes of a container in a template.

    Raises KeyError, TypeError, ValueError for what admission would have refused.
    """
    ports = port_names(container)
    return Probes({check: _probe(container[check.value], ports) for check in Check if container.get(check.value)})


def port_names(container: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the numbers of a container's ``ports``, by their names."""
    return {str(port["name"]): port["containerPort"] for port in container.get("ports") or () if port.get("name")}


def _probe(fields: Mapping[str, Any], ports: Mapping[str, Any]) -> Probe:
    grace_s = fields.get("terminationGracePeriodSeconds")
    return Probe(
        action=action_of(fields, ports),
        initial_delay_s=_whole(fields.get("initialDelaySeconds", 0), 0),
        period_s=_whole(fields.get("periodSeconds", PERIOD_DEFAULT_S), 1),
        timeout_s=_whole(fields.get("timeoutSeconds", TIMEOUT_DEFAULT_S), 1),
        successes=_whole(fields.get("successThreshold", SUCCESSES_DEFAULT), 1),
        failures=_whole(fields.get("failureThreshold", FAILURES_DEFAULT), 1),
        grace_s=None if grace_s is None else _whole(grace_s, 1),
    )


def action_of(given: Mapping[str, Any], ports: Mapping[str, Any]) -> Action:
    """Returns what a probe or a hook does. Raises KeyError, TypeError, ValueError."""
    if "exec" in given:
        return ExecAction(tuple(str(word) for word in given["exec"]["command"]))
    if "httpGet" in given:
        handler = given["httpGet"]
        headers = tuple((str(entry["name"]), str(entry["value"])) for entry in handler.get("httpHeaders") or ())
        return HttpAction(
            _port(handler, ports), str(handler.get("path", "/")), str(handler.get("scheme", "HTTP")), headers, _host(handler)
        )
    if "grpc" in given:
        return GrpcAction(_port(given["grpc"], {}), str(given["grpc"].get("service", "")))
    return TcpAction(_port(given["tcpSocket"], ports), _host(given["tcpSocket"]))


def _host(handler: Mapping[str, Any]) -> str:
    """Returns the IPv4 address to probe, or nothing. A name is refused: the node would resolve it outside the container."""
    return str(IPv4Address(handler["host"])) if handler.get("host") else ""


def _port(handler: Mapping[str, Any], ports: Mapping[str, Any]) -> int:
    """Returns a port by its number, or by the name that the container's ``ports`` give it."""
    port = _whole(ports[handler["port"]] if isinstance(handler["port"], str) else handler["port"], 1)
    if port > 65535:
        raise ValueError("port")
    return port


def _whole(value: Any, least: int) -> int:
    if not isinstance(value, int) or value < least:
        raise ValueError("a probe has an invalid number")
    return value
