"""Veil and the real API server get the same random roles, and have to agree on what each user may do and may grant."""

from collections import Counter
from collections.abc import AsyncIterator
from random import Random

import aiohttp
import pytest

from tests.doubles.api import FakeNode
from tests.doubles.roles import Asker, a_binding, a_role, a_rule, asking, path_of
from tests.kubernetes.given import GivenNamespace, eventually
from tests.seeds import SEED
from veil.base.outbound.trust import trusting
from veil.base.types import Obj
from veil.client.kinds import RBAC_GROUP

VERBS = ("get", "list", "watch", "create", "update", "patch", "delete", "deletecollection")
RESOURCES = (
    *(("", name) for name in ("pods", "secrets", "configmaps", "services", "persistentvolumeclaims")),
    *(("apps", name) for name in ("deployments", "deployments/scale", "statefulsets/scale")),
    *(("batch", "jobs"), ("veil.dev", "workloads"), ("veil.dev", "secrets"), (RBAC_GROUP, "roles"), (RBAC_GROUP, "clusterroles")),
)
"""Without those for which docs/how-to/give-roles.md names a difference."""

PATHS = ("/metrics", "/metrics/more", "/other")
QUESTIONS, GRANTS = 150, 30


@pytest.fixture
async def both(given: GivenNamespace, served: FakeNode) -> AsyncIterator[tuple[Asker, Asker]]:
    files, context = given.cluster.directory, trusting(cadata=given.config.ca_pem)
    context.load_cert_chain(files / "admin.crt", files / "admin.key")
    served.store.put({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": given.config.namespace}, "spec": {}})
    connector = aiohttp.TCPConnector(ssl=context)
    async with aiohttp.ClientSession(given.config.server, connector=connector) as real, asking(served.socket) as ours:
        yield Asker(real), ours


class Draw:
    """Draws one organisation. All its names begin with ``prefix``, so that it gives no other test's user a right."""

    def __init__(self, random: Random, prefix: str, namespace: str) -> None:
        self.random, self.prefix, self.namespace = random, prefix, namespace
        self.names = [f"{prefix}-{number}" for number in range(3)]
        self.roles = [self.role(name, where, 3) for name in self.names for where in (namespace, "")]

    def some(self, values: list[str], most: int) -> list[str]:
        return ["*"] if self.random.random() < 0.08 * most else self.random.sample(values, self.random.randint(1, most))

    def rule(self, namespace: str, most: int) -> Obj:
        verbs = self.some([*VERBS, "bind", "escalate"], most)
        if not namespace and self.random.random() < 0.2:
            return {"verbs": verbs, "nonResourceURLs": self.some([*PATHS, "/metrics/*", "/me*"], most)}
        return {
            "verbs": verbs,
            "apiGroups": self.some([group for group, _ in RESOURCES], most),
            "resources": self.some([*(name for _, name in RESOURCES), "*/scale", "deployments/*"], most),
            "resourceNames": self.some(self.names, 2) if self.random.random() < 0.3 else [],
        }

    def role(self, name: str, namespace: str, most: int) -> Obj:
        return a_role(name, *(self.rule(namespace, most) for _ in range(most)), namespace=namespace)

    def binding(self, name: str) -> Obj:
        choice = self.random.choice
        role = choice([*self.roles, a_role("missing", namespace="")])
        where = role["metadata"].get("namespace") or choice((self.namespace, ""))
        return a_binding(choice(self.names), role, namespace=where, kind=choice(("User", "Group")), name=f"{self.prefix}-{name}")

    def user(self) -> Obj:
        return {"user": self.random.choice(self.names), "groups": [self.prefix, *self.random.sample(self.names, 2)]}

    def action(self) -> Obj:
        choice = self.random.choice
        if self.random.random() < 0.15:
            return {"verb": choice(VERBS), "path": choice(PATHS)}
        action = on(choice((*VERBS, "*")), *choice(RESOURCES[:-1]))
        return action | {"namespace": choice((self.namespace, self.namespace, "default", "")), "name": choice(("", *self.names))}

    def grant(self) -> Obj:
        role = self.role(f"{self.prefix}-new", self.random.choice((self.namespace, "")), 1)
        return self.random.choice((role, self.binding("new")))


def on(verb: str, group: str, both: str) -> Obj:
    resource, _, subresource = both.partition("/")
    return {"verb": verb, "group": group, "resource": resource, "subresource": subresource}


async def give(both: tuple[Asker, Asker], group: str, namespace: str, *objects: Obj) -> None:
    """Lets ``group`` create roles last. The API server's caches follow each kind in order, so they then have all ``objects``."""
    for api in both:
        await api.create(*objects)
    for where, kinds in ((namespace, "roles rolebindings"), ("", "clusterroles clusterrolebindings")):
        role = a_role(group, a_rule("create", kinds, RBAC_GROUP), namespace=where)
        for api in both:
            await api.create(role, a_binding(group, role, namespace=where, kind="Group"))
        last = on("create", RBAC_GROUP, kinds.split()[0]) | {"namespace": where}
        await eventually("the roles", lambda last=last: both[0].can("anyone", [group], **last))


@pytest.mark.parametrize("draws", [pytest.param(3, marks=pytest.mark.short), 20])
async def test_both_answer_alike(both: tuple[Asker, Asker], given: GivenNamespace, draws: int) -> None:
    random, namespace, seen = Random(f"{SEED} {draws}"), given.config.namespace, Counter[object]()
    for number in range(draws):
        draw = Draw(random, f"{namespace}-{number}", namespace)
        objects = [*draw.roles, *(draw.binding(str(one)) for one in range(10))]
        await give(both, draw.prefix, namespace, *objects)
        for asked in (draw.user() | draw.action() for _ in range(QUESTIONS)):
            real, ours = [await api.can(**asked) for api in both]
            assert ours == real, (SEED, asked, objects)
            seen[real] += 1
        for user, grant in ((draw.user(), draw.grant()) for _ in range(GRANTS)):
            codes = [await api.code("POST", path_of(grant, named=False) + "?dryRun=All", grant, **user) for api in both]
            assert codes[0] == codes[1], (SEED, user, grant, objects)
            seen[codes[0]] += 1
    print(seen)
    assert {True, False, 201, 403} <= seen.keys()


async def test_the_built_in_roles_agree_on_the_kinds_of_kubernetes(both: tuple[Asker, Asker], given: GivenNamespace) -> None:
    namespace, roles = given.config.namespace, ("view", "edit", "admin")
    await give(both, namespace, namespace, *(a_binding(role, role, namespace=namespace) for role in roles))
    await eventually("the aggregation", lambda: both[0].can("admin", **on("get", "", "pods"), namespace=namespace))
    actions = [on(verb, *one) for verb in VERBS for one in RESOURCES if one[0] != "veil.dev"]
    for action in (*actions, on("get", "", "pods/log"), on("create", "", "pods/exec"), on("create", "", "namespaces")):
        for role in roles:
            real, ours = [await api.can(role, **action, namespace=namespace) for api in both]
            assert ours == real, (role, action)
