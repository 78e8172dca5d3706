"""Writes a container's probes and hooks. None names a host, so a kubelet connects to the pod itself and to nothing else."""

from veil.base.types import Obj
from veil.features.kubernetes_member.objects.variables import escaped
from veil.host.agent.plan.lifecycle import Hook, HookAction, SleepAction
from veil.host.agent.plan.probes import Action, Check, ExecAction, GrpcAction, HttpAction, Probe
from veil.host.agent.plan.spec import Planned


def probes_and_hooks(planned: Planned, *, grace_s: int, grace_max_s: int) -> Obj:
    """Returns these fields of a container. ``grace_s`` is the pod's grace period, ``grace_max_s`` the operator's limit."""
    fields: Obj = {check.value: _probe(check, probe, grace_max_s) for check, probe in planned.probes.by_check.items()}
    actions = {Hook.POST_START: planned.post_start, Hook.PRE_STOP: planned.pre_stop}
    hooks = {hook.value: handler for hook, action in actions.items() if action and (handler := _hook(action, grace_s))}
    return fields | ({"lifecycle": hooks} if hooks else {})


def _probe(check: Check, probe: Probe, grace_max_s: int) -> Obj:
    action = probe.action
    if isinstance(action, ExecAction):  # a kubelet replaces $(NAME) in a probe's command, though not in a hook's
        action = ExecAction(tuple(map(escaped, action.command)))
    fields = {
        **_handler(action),
        "initialDelaySeconds": probe.initial_delay_s,
        "periodSeconds": probe.period_s,
        "timeoutSeconds": probe.timeout_s,
        "successThreshold": probe.successes,
        "failureThreshold": probe.failures,
    }
    if probe.grace_s is not None and check is not Check.READINESS:
        fields["terminationGracePeriodSeconds"] = max(1, min(probe.grace_s, grace_max_s))
    return fields


def _hook(action: HookAction, grace_s: int) -> Obj:
    """Returns a hook's handler; an empty one for a sleep of 0 s. A sleep is cut to the grace period, as Kubernetes demands."""
    if not isinstance(action, SleepAction):
        return _handler(action)
    seconds = min(action.seconds, grace_s)
    return {"sleep": {"seconds": seconds}} if seconds > 0 else {}


def _handler(action: Action) -> Obj:
    if isinstance(action, ExecAction):
        return {"exec": {"command": list(action.command)}}
    if isinstance(action, HttpAction):
        headers = [{"name": name, "value": value} for name, value in action.headers]
        return {"httpGet": {"port": action.port, "path": action.path, "scheme": action.scheme, "httpHeaders": headers}}
    if isinstance(action, GrpcAction):
        return {"grpc": {"port": action.port, "service": action.service}}
    return {"tcpSocket": {"port": action.port}}
