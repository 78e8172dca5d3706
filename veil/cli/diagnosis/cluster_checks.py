"""Checks for `veil doctor` what a Kubernetes cluster gives to the node in whose pod it runs. It changes nothing there.

The node's operator reads the results, so they may have Kubernetes' own words.
"""

import asyncio
from collections.abc import AsyncIterator, Callable

from veil.agent.machine.promises import NOTHING
from veil.cli.diagnosis.node_checks import ADVICE, CheckResult, Level
from veil.client.kubeconfig import KubeConfig
from veil.config import KubernetesSettings
from veil.errors import ConfigInvalid, Forbidden, InvalidInput, VeilError
from veil.pods.installation import guard_problem
from veil.pods.kinds import CONFIG_MAPS, PODS, QUOTAS
from veil.pods.marks import OWNER_NAME
from veil.pods.namespace import KubernetesNamespace, NamespaceObjects, account_config
from veil.pods.rights import missing_rights
from veil.pods.room.keeper import NO_QUOTA
from veil.pods.room.placeholder import placeholder_pod
from veil.pods.room.quotas import given_quota
from veil.types import Obj

ANSWER_S = 30.0
"""For all questions together."""

AUTOSCALER_CUTOFF = -10
"""Cluster Autoscaler adds machines for waiting pods from this priority on (its --expendable-pods-priority-cutoff)."""

PLACEHOLDER_OPTIONS = "--value=-1000000 --preemption-policy=Never"
INSTANCE_OPTIONS = "--value=0"
API_SERVER_AWAY = "ask the cluster's administrators whether its API server runs, accepts this pod's account, and may be reached"
RESTORE = "run `helm upgrade` with the chart of this version"


async def findings(settings: KubernetesSettings, account: Callable[[], KubeConfig] = account_config) -> list[CheckResult]:
    """Returns the checks, and never raises a VeilError."""
    try:
        namespace = KubernetesNamespace(account())
    except ConfigInvalid as error:
        return [CheckResult("runtime", Level.FAIL, error.message, "run it there: kubectl exec deployment/veil -- veil doctor")]
    found = []
    try:
        async with asyncio.timeout(ANSWER_S):
            found.append(CheckResult("runtime", Level.OK, f"Kubernetes {await namespace.version()}, namespace {namespace.name}"))
            async for result in of_namespace(namespace, namespace.name, settings):
                found.append(result)
    except (VeilError, TimeoutError) as error:
        said = f"the cluster's API server does not serve this pod: {str(error.__cause__ or error) or 'no answer in time'}"
        found.append(CheckResult("runtime", Level.FAIL, said, API_SERVER_AWAY))
    finally:
        await namespace.close()
    return found


async def of_namespace(namespace: NamespaceObjects, name: str, settings: KubernetesSettings) -> AsyncIterator[CheckResult]:
    """Yields the checks of rights, PriorityClasses, quota, owner and guard. One that lacks its own right is left out."""
    missing = await missing_rights(namespace, name)
    for right in missing:
        level, said = Level.WARN if right.optional else Level.FAIL, f"the node needs to {right.text}, to {right.purpose}"
        yield CheckResult("rights", level, said, ADVICE["RightsGiven"])
    if not missing:
        yield CheckResult("rights", Level.OK, "the node has all that it needs")
    lacking = {(right.resource, verb) for right in missing if not right.subresource for verb in right.verbs}
    if (PODS, "create") not in lacking:
        yield await _priority(namespace, settings, settings.instance_priority, INSTANCE_OPTIONS, _of_instances)
        yield await _priority(namespace, settings, settings.placeholder_priority, PLACEHOLDER_OPTIONS, _of_placeholders)
    if (QUOTAS, "list") not in lacking:
        is_given = given_quota((await namespace.list(QUOTAS))["items"], (), settings).is_given
        yield CheckResult("quota", Level.OK, "given") if is_given else CheckResult("quota", Level.FAIL, NO_QUOTA, RESTORE)
    if (CONFIG_MAPS, "get") not in lacking and await namespace.find(CONFIG_MAPS, OWNER_NAME) is None:
        yield CheckResult("owner", Level.FAIL, f"the ConfigMap {OWNER_NAME} is missing, so the node makes no pod", RESTORE)
    problem = await guard_problem(namespace)
    yield CheckResult("guard", Level.FAIL, problem, ADVICE["Guarded"]) if problem else CheckResult("guard", Level.OK, "runs")


async def _priority(
    namespace: NamespaceObjects, settings: KubernetesSettings, name: str, options: str, judge: Callable[[Obj], tuple[Level, str]]
) -> CheckResult:
    """Checks a PriorityClass by a dry run of a pod, since a Role cannot allow reading the class itself."""
    check, make = f"priority class {name}", f"kubectl create priorityclass {name} {options}"
    pod = placeholder_pod("veil-doctor", NOTHING, settings)
    pod["spec"]["priorityClassName"] = name
    try:
        admitted = await namespace.create(PODS, pod, dry_run=True)
    except (Forbidden, InvalidInput) as error:
        if "no PriorityClass with name" in error.message:
            return CheckResult(check, Level.FAIL, "the cluster does not have it", f"have an administrator run: {make}")
        if "exceeded quota" in error.message:  # the quota is asked last, so the class is there
            return CheckResult(check, Level.OK, "it is there")
        said = f"the cluster refuses pods of this class: {error.message}"
        return CheckResult(check, Level.FAIL, said, "show this to the cluster's administrators")
    level, said = judge(admitted["spec"])
    return CheckResult(check, level, said, "" if level is Level.OK else f"have an administrator delete it, and run: {make}")


def _of_instances(spec: Obj) -> tuple[Level, str]:
    if spec.get("preemptionPolicy") == "Never":
        return Level.FAIL, "its pods never preempt, so Instances cannot take the room of placeholders"
    if spec["priority"] > 0:
        return Level.WARN, "it is above 0, so Instances can evict the cluster's ordinary pods"
    if spec["priority"] < AUTOSCALER_CUTOFF:
        return Level.WARN, "it is so low that Instances may not outrank placeholders"
    return Level.OK, "Instances take the room of placeholders"


def _of_placeholders(spec: Obj) -> tuple[Level, str]:
    if spec["priority"] >= 0:
        return Level.FAIL, "it is not below 0, so placeholders do not give way"
    if spec["priority"] >= AUTOSCALER_CUTOFF:
        return Level.WARN, f"it is not below {AUTOSCALER_CUTOFF}, so an autoscaler adds machines for placeholders"
    return Level.OK, "placeholders give way to other pods"
