"""Checks for `veil doctor` what a Kubernetes cluster gives to the node in whose pod it runs. It changes nothing there.

The node's operator reads the results, so they may have Kubernetes' own words.
"""

import asyncio
from collections.abc import AsyncIterator, Callable

from veil.base.settings.groups import KubernetesSettings
from veil.base.settings.node import NodeSettings
from veil.base.types import NOTHING, Figures, Obj
from veil.client.command_line.check_results import ADD_RIGHT, SEE_GUARD, CheckResult, Level
from veil.client.kubeconfig import KubeConfig
from veil.errors import ConfigInvalid, Forbidden, InvalidInput, VeilError
from veil.features.kubernetes_member.installation import guard_problem
from veil.features.kubernetes_member.kinds import CONFIG_MAPS, PODS, QUOTAS
from veil.features.kubernetes_member.marks import OWNER_NAME
from veil.features.kubernetes_member.namespace import KubernetesNamespace, NamespaceObjects, account_config
from veil.features.kubernetes_member.network.pod_network import pod_network
from veil.features.kubernetes_member.network.trial import trial_pod
from veil.features.kubernetes_member.objects.figures import resources_of
from veil.features.kubernetes_member.rights import missing_rights
from veil.features.kubernetes_member.room.keeper import NO_QUOTA
from veil.features.kubernetes_member.room.placeholder import placeholder_pod
from veil.features.kubernetes_member.room.plan import size_of
from veil.features.kubernetes_member.room.quotas import GivenQuota, given_quota
from veil.host.agent.plan.addresses import LOOPBACK
from veil.model.wire.needs import ContainerResources

RUNTIME = "kubernetes"

ANSWER_S = 30.0
"""How long the API server has for all checks together."""

AUTOSCALER_CUTOFF = -10
"""Cluster Autoscaler adds machines for waiting pods from this priority on (its --expendable-pods-priority-cutoff)."""

NAME = "veil-doctor"
SMALL = Figures(cpu_milli=250, memory_bytes=256 << 20, disk_bytes=0, gpu_count=0)
"""These figures stand for those of an ordinary container."""

QUOTA_FULL = "exceeded quota"
"""A pod that is refused with these words has passed all else: the API server checks the quota last. Placeholders fill it."""

PLACEHOLDER_OPTIONS = "--value=-1000000 --preemption-policy=Never"
INSTANCE_OPTIONS = "--value=0"
API_SERVER_AWAY = "ask the cluster's administrators whether its API server runs, accepts this pod's account, and may be reached"
SHOW = "show this to the cluster's administrators"
RESTORE = "run `helm upgrade` with the chart of this version"


def findings(settings: NodeSettings) -> list[CheckResult]:
    return asyncio.run(of_cluster(settings.kubernetes))


async def of_cluster(settings: KubernetesSettings, account: Callable[[], KubeConfig] = account_config) -> list[CheckResult]:
    """Returns the checks, and never raises a VeilError."""
    try:
        namespace = KubernetesNamespace(account())
    except ConfigInvalid as error:
        return [CheckResult("runtime", Level.FAIL, error.message, "run it there: kubectl exec deployment/veil -- veil doctor")]
    results = []
    try:
        async with asyncio.timeout(ANSWER_S):
            results.append(
                CheckResult("runtime", Level.OK, f"Kubernetes {await namespace.version()}, namespace {namespace.name}")
            )
            async for result in of_namespace(namespace, namespace.name, settings):
                results.append(result)
    except (VeilError, TimeoutError) as error:
        message = f"the cluster's API server does not serve this pod: {str(error.__cause__ or error) or 'no answer in time'}"
        results.append(CheckResult("runtime", Level.FAIL, message, API_SERVER_AWAY))
    finally:
        await namespace.close()
    return results


async def of_namespace(namespace: NamespaceObjects, name: str, settings: KubernetesSettings) -> AsyncIterator[CheckResult]:
    """Yields the checks of rights, PriorityClasses, pods, quota, owner and guard.

    A check is left out if the node lacks the right that it needs.
    """
    missing = await missing_rights(namespace, name)
    for right in missing:
        level = Level.WARN if right.optional else Level.FAIL
        message = f"the node needs to {right.text}, to {right.purpose}"
        yield CheckResult("rights", level, message, ADD_RIGHT)
    if not missing:
        yield CheckResult("rights", Level.OK, "the node has all that it needs")
    lacking = {(right.resource, verb) for right in missing if not right.subresource for verb in right.verbs}
    quota = given_quota(() if (QUOTAS, "list") in lacking else (await namespace.list(QUOTAS))["items"], (), settings)
    if (PODS, "create") not in lacking:
        class_results = [
            await _check_priority_class(namespace, settings, settings.instance_priority, INSTANCE_OPTIONS, _judge_instance_class),
            await _check_priority_class(
                namespace, settings, settings.placeholder_priority, PLACEHOLDER_OPTIONS, _judge_placeholder_class
            ),
        ]
        are_usable = quota.is_given and all(class_result.level is not Level.FAIL for class_result in class_results)
        for result in class_results + (await _check_admissions(namespace, settings, quota) if are_usable else []):
            yield result
    if (QUOTAS, "list") not in lacking:
        yield CheckResult("quota", Level.OK, "given") if quota.is_given else CheckResult("quota", Level.FAIL, NO_QUOTA, RESTORE)
    if (CONFIG_MAPS, "get") not in lacking and await namespace.find(CONFIG_MAPS, OWNER_NAME) is None:
        yield CheckResult("owner", Level.FAIL, f"the ConfigMap {OWNER_NAME} is missing, so the node makes no pod", RESTORE)
    problem = await guard_problem(namespace)
    yield CheckResult("guard", Level.FAIL, problem, SEE_GUARD) if problem else CheckResult("guard", Level.OK, "runs")


async def _check_admissions(namespace: NamespaceObjects, settings: KubernetesSettings, quota: GivenQuota) -> list[CheckResult]:
    """Tries each kind of pod by a dry run, against the namespace's LimitRanges, quotas and webhooks."""

    async def try_pod(check: str, pod: Obj, level: Level = Level.FAIL) -> CheckResult:
        try:
            await namespace.create(PODS, pod, dry_run=True)
        except (Forbidden, InvalidInput) as error:
            if QUOTA_FULL not in error.message:
                return CheckResult(check, level, f"the cluster refuses them: {error.message}", f"{SHOW} (docs/reference/pods.md)")
        return CheckResult(check, Level.OK, "the cluster admits them")

    whole, _ = size_of(quota.rest(NOTHING))
    small = ContainerResources(cpu_milli=SMALL.cpu_milli, memory_bytes=SMALL.memory_bytes)
    return [
        await try_pod("placeholders", placeholder_pod(NAME, whole, settings)),
        await try_pod("pods of the trial", trial_pod(NAME, (), settings)),
        await try_pod("pods with figures", _gated_pod(small, settings)),
        await try_pod("pods without figures", _gated_pod(ContainerResources(), settings), Level.WARN),
    ]


def _pod_of_class(name: str, figures: Figures, settings: KubernetesSettings) -> Obj:
    pod = placeholder_pod(NAME, figures, settings)
    pod["spec"]["priorityClassName"] = name
    return pod


def _gated_pod(resources: ContainerResources, settings: KubernetesSettings) -> Obj:
    """Returns a pod with the class, the resources and the gate of a stranger's Instance."""
    pod = _pod_of_class(settings.instance_priority, NOTHING, settings)
    pod["spec"]["containers"][0]["resources"] = resources_of([resources])
    return pod | {"spec": pod_network(None, settings, own=False, gateway=LOOPBACK.node).applied(pod["spec"])}


async def _check_priority_class(
    namespace: NamespaceObjects, settings: KubernetesSettings, name: str, options: str, judge: Callable[[Obj], tuple[Level, str]]
) -> CheckResult:
    """Checks a PriorityClass by a dry run of a pod, since a Role cannot allow reading the class itself."""
    check = f"priority class {name}"
    command = f"kubectl create priorityclass {name} {options}"
    try:
        try:
            pod = await namespace.create(PODS, _pod_of_class(name, NOTHING, settings), dry_run=True)  # a full quota admits it
        except Forbidden, InvalidInput:  # a LimitRange may have a minimum
            pod = await namespace.create(PODS, _pod_of_class(name, SMALL, settings), dry_run=True)
    except (Forbidden, InvalidInput) as error:
        if "no PriorityClass with name" in error.message:
            return CheckResult(check, Level.FAIL, "the cluster does not have it", f"have an administrator run: {command}")
        if QUOTA_FULL in error.message:
            return CheckResult(check, Level.OK, "it is there")
        message = f"the cluster refuses pods of this class: {error.message}"
        return CheckResult(check, Level.FAIL, message, SHOW)
    level, message = judge(pod["spec"])
    return CheckResult(check, level, message, "" if level is Level.OK else f"have an administrator delete it, and run: {command}")


def _judge_instance_class(spec: Obj) -> tuple[Level, str]:
    if spec.get("preemptionPolicy") == "Never":
        return Level.FAIL, "its pods never preempt, so Instances cannot take the room of placeholders"
    if spec["priority"] > 0:
        return Level.WARN, "it is above 0, so Instances can evict the cluster's ordinary pods"
    if spec["priority"] < AUTOSCALER_CUTOFF:
        return Level.WARN, "it is so low that Instances may not outrank placeholders"
    return Level.OK, "Instances take the room of placeholders"


def _judge_placeholder_class(spec: Obj) -> tuple[Level, str]:
    if spec["priority"] >= 0:
        return Level.FAIL, "it is not below 0, so placeholders do not give way"
    if spec["priority"] >= AUTOSCALER_CUTOFF:
        return Level.WARN, f"it is not below {AUTOSCALER_CUTOFF}, so an autoscaler adds machines for placeholders"
    return Level.OK, "placeholders give way to other pods"
