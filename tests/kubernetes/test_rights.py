"""What `veil doctor` and the node's conditions say of a namespace, under the chart's Role."""

from dataclasses import replace

from tests.kubernetes.given import GivenNamespace, eventually
from tests.kubernetes.rendered import rendered
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Obj
from veil.client.command_line.check_results import CheckResult, Level
from veil.features.kubernetes_member import runtime_checks
from veil.features.kubernetes_member.installation import InstallationCheck
from veil.features.kubernetes_member.kinds import SECRETS
from veil.features.kubernetes_member.marks import OWNER_NAME
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.features.kubernetes_member.rights import RIGHTS, missing_rights
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

SETTINGS = KubernetesSettings(image=BUSYBOX_IMAGE)


async def give_role(given: GivenNamespace, namespace: KubernetesNamespace, rules: list[Obj] | None = None) -> None:
    """Applies the chart's Role, or ``rules`` in place of its own, and waits until the API server has dropped the former one."""
    (role,) = (obj for obj in rendered(given, "role.yaml") if obj["kind"] == "Role")
    given.apply(role if rules is None else role | {"rules": rules})
    user = f"--as=system:serviceaccount:{namespace.name}:veil"
    await eventually("the Role", lambda: "*.*" not in given.kubectl("auth", "can-i", "--list", user))


async def doctor(given: GivenNamespace, settings: KubernetesSettings = SETTINGS) -> list[CheckResult]:
    """Returns what is not well."""
    return [one for one in await runtime_checks.of_cluster(settings, lambda: given.config) if one.level is not Level.OK]


async def test_the_charts_role_and_quota_are_enough(given: GivenNamespace, namespace: KubernetesNamespace) -> None:
    await give_role(given, namespace)
    assert await missing_rights(namespace, namespace.name) == []
    assert [one.check for one in await doctor(given)] == ["quota", "owner", "guard"]
    given.kubectl("create", "configmap", OWNER_NAME)
    given.apply(*rendered(given, "quota.yaml"))
    given.kubectl("label", "namespace", namespace.name, "--overwrite", "pod-security.kubernetes.io/enforce=restricted")
    assert [one.check for one in await doctor(given)] == ["guard"]
    assert given.kubectl("get", "pods", "--output=name") == ""


async def test_a_missing_right_is_named_with_its_purpose(given: GivenNamespace, namespace: KubernetesNamespace) -> None:
    (secrets,) = (right for right in RIGHTS if right.resource is SECRETS)
    fewer = replace(secrets, verbs=tuple(verb for verb in secrets.verbs if verb != "delete"))
    await give_role(given, namespace, [(fewer if right is secrets else right).rule for right in RIGHTS])
    (said,) = (one for one in await doctor(given) if one.check == "rights")
    assert (said.level, said.message) == (Level.FAIL, f"the node needs to delete secrets, to {secrets.purpose}")
    check = InstallationCheck(namespace, namespace.name)
    await check.sync()
    assert check.rights_problem == "the node may not delete secrets"


async def test_an_account_without_any_right_learns_of_all(given: GivenNamespace, namespace: KubernetesNamespace) -> None:
    await give_role(given, namespace, [])
    assert await missing_rights(namespace, namespace.name) == list(RIGHTS)
    assert [one.check for one in await doctor(given)] == ["rights"] * len(RIGHTS) + ["guard"]


async def test_a_priority_class_that_is_missing_or_wrong_comes_with_its_command(given: GivenNamespace) -> None:
    async def of_classes(**names: str) -> list[CheckResult]:
        return [one for one in await doctor(given, replace(SETTINGS, **names)) if one.check.startswith("priority class")]

    (missing,) = await of_classes(placeholder_priority="not-yet")
    assert (missing.level, missing.message) == (Level.FAIL, "the cluster does not have it")
    given.kubectl(*missing.todo.partition("kubectl ")[2].split())

    async def is_mended() -> bool:
        return not await of_classes(placeholder_priority="not-yet")

    await eventually("the class", is_mended)
    swapped = await of_classes(placeholder_priority=SETTINGS.instance_priority, instance_priority=SETTINGS.placeholder_priority)
    assert [one.level for one in swapped] == [Level.FAIL, Level.FAIL]


async def test_an_api_server_that_is_away_is_a_result(given: GivenNamespace) -> None:
    away = replace(given.config, server=given.config.server.replace(":6443", ":6444"))
    (result,) = await runtime_checks.of_cluster(SETTINGS, lambda: away)
    assert (result.check, result.level) == ("runtime", Level.FAIL)
