"""A Kubernetes cluster follows its guide into a founded cluster, lends its quota, and runs a partner's replica."""

import asyncio
import json
import os
import re
import shlex
import tarfile
from collections.abc import Awaitable, Callable

import pytest

from bench.kubernetes.cluster import unavailable
from bench.kubernetes.enforcement import unenforceable
from bench.kubernetes.image import CHECKOUT
from bench.kubernetes.storage import STORAGE_CLASS
from tests.kubernetes.founded.grounds import FoundedGrounds, founded_grounds
from tests.kubernetes.stories.member import NAME, NAMESPACE, PAGE, PAGE_DEADLINE_S
from tests.kubernetes.stories.tenant import copies, on, workload
from tests.organisations.founders import Terminal
from tests.organisations.pages import blocks
from tests.organisations.reader import Reader
from tests.proxy.squid import WHY_NOT
from tests.waiting import until
from veil.base.types import Obj
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

pytestmark = pytest.mark.timeout(3600)

KUBECTL = f"kubectl -n {NAMESPACE}"
IN_POD = f"{KUBECTL} exec -i deploy/veil --"
WORDS = r"words: ([a-z ]+)\W"
FOUNDERS_IMAGE = "docker.io/library/busybox:1.36"
QUESTION = "six words matched"


def test_a_kubernetes_cluster_joins_by_an_invitation_and_runs_a_partners_replica() -> None:
    if why := unavailable() or unenforceable() or WHY_NOT:
        pytest.skip(why)
    with founded_grounds() as grounds:
        asyncio.run(Story(grounds).tell())


class Story:
    """Campus has the Kubernetes cluster. Clinic invites it, and lab borrows from it."""

    def __init__(self, grounds: FoundedGrounds) -> None:
        self.grounds = grounds
        self.founders = grounds.founders
        self.clinic, self.lab, *_ = grounds.founders.organisations.operators
        self.campus = grounds.campus
        chart = str(CHECKOUT / "packaging/helm/veil-member")
        self.campus.knows(NAME=NAME, IMAGE=grounds.image, CLASS=STORAGE_CLASS, CHART=chart)
        self._kubeconfig = str(grounds.kubernetes.directory / "admin.conf")

    async def tell(self) -> None:
        await self.install()
        await self.refuse_a_full_members_invitation()
        await self.join()
        await self.check_that_it_is_a_small_member()
        await self.run_a_partners_replica()
        await self.lend_the_quota_whatever_the_load()
        await self.restart_behind_a_proxy()
        await self.keep_half()
        await self.leave()

    async def install(self) -> None:
        await self._follow("1. Prepare")
        self.campus.knows(LINE=await self.founders.invites(self.clinic, NAME, "2. Get an invitation", page=PAGE))
        assert "exec -it deploy/veil -- veil join" in await self._follow("3. Install")

    async def refuse_a_full_members_invitation(self) -> None:
        line = await self.founders.invites(self.clinic, "annex")
        refused = await self.campus.types(f"{IN_POD} veil join {line}")
        assert (refused.code, "veil invite annex --small" in refused.err) == (1, True), refused
        await run(self.clinic, "veil invite annex --revoke")

    async def join(self) -> None:
        """The pod is replaced while it waits for approvals, and the administrator denies once that the words matched."""
        words = await (interrupted := self._types_join()).shows(WORDS)
        await run(self.campus, f"{KUBECTL} delete pod -l veil.dev/role=node")
        interrupted.kill()
        await run(self.campus, f"{KUBECTL} wait pod -l veil.dev/role=node --for=condition=Ready --timeout=5m")

        denying = self._types_join()
        assert await denying.shows(WORDS) == words
        for member in (self.clinic, self.lab):
            assert "the words match" in await self.founders.types(member, "4. Approve", f"{words}\n", NAME=NAME).ends()
        await answer(denying, QUESTION, "n")
        assert "nothing was started" in await denying.ends(1)
        assert "node.env" not in await run(self.campus, f"{IN_POD} ls /var/lib/veil/node")

        confirming = self._types_join()
        await answer(confirming, QUESTION, "y")
        await answer(confirming, "Which organisations may run your workloads", "")
        assert re.search(rf"small members: +{NAME}", await confirming.ends())

    async def check_that_it_is_a_small_member(self) -> None:
        status = json.loads(await run(self.clinic, "veil status -o json"))
        assert (len(status["chain"]["validators"]), status["keys"]["members"], status["smallMembers"]) == (3, 3, [NAME])
        assert not json.loads(await run(self.lab, f"veil get node/{NAME} -o json"))["status"].get("addresses")
        await self._until_isolating()
        assert {"clinic", "lab", "city", NAME, "failed"} <= set((await self._follow("5. Check")).split())
        await self._follow("Back up")
        with tarfile.open(self.campus.home / "node-backup.tar.gz") as backup:
            assert {"peer.key", "operator.key", "node.env", "founding", "small-member", "consents"} <= set(backup.getnames())

    async def run_a_partners_replica(self) -> None:
        """Lab pins it to the one node, which only a node with a share allows without its operator's permission."""
        await run(self.lab, apply(workload("guest", on(NAME))))
        await run(self.lab, "veil wait workload/guest --for=condition=Available --timeout 10m")
        assert f"hello from {NAME}" in await run(self.lab, "veil logs guest")
        assert await self._pods_of("guest") == ["Running"]
        await run(self.lab, apply(workload("near", on("lab"))).replace(BUSYBOX_IMAGE, FOUNDERS_IMAGE))
        await run(self.lab, "veil wait workload/near --for=condition=Available --timeout 10m")
        await eventually(self._lab_reaches_its_guest, "a replica at lab connects to the guest")
        lending = await self._lending()
        assert (lending["share"]["cpu"], lending["share"]["memory"], lending["held"]["cpu"]) == ("2", "4Gi", "50m")

    async def lend_the_quota_whatever_the_load(self) -> None:
        """With no placeholder left, the node still accepts what fits into the quota, and nothing larger."""
        await run(self.campus, f"kubectl cordon -l kubernetes.io/hostname && {KUBECTL} delete pod -l veil.dev/role=placeholder")
        await run(self.lab, apply(workload("large", on(NAME), cpu="2100m")))
        await run(self.lab, apply(workload("waits", on(NAME), cpu="300m")))

        async def has_accepted() -> bool:
            return await self._pods_of("waits") == ["Pending"]

        async def has_declined() -> bool:
            return "NoNodeFits" in (await self.lab.types("veil why workload/large")).out

        await eventually(has_accepted, "the node accepts a replica within its share")
        await eventually(has_declined, "no node has room for a replica above the quota")
        assert await self._pods_of("large") == []
        await run(self.campus, "kubectl uncordon -l kubernetes.io/hostname")
        await run(self.lab, "veil wait workload/waits --for=condition=Available --timeout 10m")
        await run(self.lab, "veil delete workload/large && veil delete workload/waits")

    async def restart_behind_a_proxy(self) -> None:
        """The node needs neither the invitation nor a person, keeps the guest's pod, and lends the new quota."""
        pods = f"{KUBECTL} get pods -l veil.dev/role=instance -o name"

        async def is_alone() -> bool:
            return await self._pods_of("waits") == []

        await eventually(is_alone, "one guest is left")
        before = await run(self.campus, pods)
        await run(self.campus, f"{KUBECTL} delete secret invitation")
        await run(self.campus, "sed -i 's/memory: 4Gi/memory: 3Gi/' member.yaml")
        settings = {"VEIL_NODE_LABELS": "zone=north", "HTTPS_PROXY": self.grounds.proxy.url}
        await run(self.campus, f"echo 'settings: {json.dumps(settings)}' >> member.yaml")
        self.grounds.leave_only_the_proxy()
        await self._follow("Change a value")

        async def has_label() -> bool:
            return "north" in await run(self.lab, f"veil get node/{NAME} -o json")

        await eventually(has_label, "the node is back")
        await self._until_isolating()
        assert (await run(self.campus, pods), copies("guest")) == (before, [NAME])
        assert (await self._lending())["share"]["memory"] == "3Gi"
        await eventually(self._lab_reaches_its_guest, "the gateway dials through the proxy")

    async def keep_half(self) -> None:
        assert "cpu=1,memory=1536Mi" in await self._follow("Choose what it lends")
        await run(self.campus, f"{IN_POD} {apply(workload('own', on(NAME)))}")
        await run(self.campus, f"{IN_POD} veil wait workload/own --for=condition=Available --timeout 10m")
        assert (await self._pods_of("own"), (await self._lending())["held"]["cpu"]) == (["Running"], "50m")

    async def leave(self) -> None:
        await run(self.campus, f"{IN_POD} veil delete workload/own")
        await run(self.lab, "veil delete workload/guest")
        leaving, _, uninstalling = (block.text for block in blocks(PAGE) if block.heading == "Leave")
        left = await self.campus.types(leaving, timeout_s=PAGE_DEADLINE_S)
        assert "the outcome is unknown" in left.err, left
        assert json.loads(await run(self.clinic, "veil status -o json"))["smallMembers"] == []
        await run(self.campus, uninstalling)

    async def _follow(self, heading: str) -> str:
        print(printed := await self.campus.follow(PAGE, heading, timeout_s=PAGE_DEADLINE_S), flush=True)
        return printed

    def _types_join(self) -> Terminal:
        return self.founders.types(self.campus, "4. Join", page=PAGE, KUBECONFIG=self._kubeconfig)

    async def _lab_reaches_its_guest(self) -> bool:
        return (await self.lab.types("veil exec workload/near -- wget -qO- http://guest:8080", timeout_s=60)).out.strip() == NAME

    async def _lending(self) -> Obj:
        lending: Obj = json.loads(await run(self.campus, f"{IN_POD} veil lend -o json"))
        return lending

    async def _pods_of(self, name: str) -> list[str]:
        """Returns the phases of a workload's pods."""
        pods = json.loads(await run(self.campus, f"{KUBECTL} get pods -l veil.dev/role=instance -o json"))["items"]
        return [pod["status"]["phase"] for pod in pods if pod["spec"]["containers"][0]["name"] == name]

    async def _until_isolating(self) -> None:
        async def is_well() -> bool:
            doctor = await self.campus.types(f"{IN_POD} veil doctor")
            return doctor.code == 0 and re.search(r"Isolated +ok", doctor.out) is not None

        await eventually(is_well, "the node has tried NetworkPolicies, and doctor finds nothing")


def apply(manifest: Obj) -> str:
    return f"veil apply -f - <<<{shlex.quote(json.dumps(manifest))}"


async def run(reader: Reader, script: str) -> str:
    typed = await reader.types(script, timeout_s=PAGE_DEADLINE_S)
    assert typed.code == 0, f"{reader.name}$ {script}\n{typed.out}{typed.err}"
    return typed.out


async def answer(terminal: Terminal, question: str, text: str) -> None:
    await terminal.shows(question)
    os.write(terminal.keyboard, f"{text}\n".encode())


async def eventually(holds: Callable[[], Awaitable[bool]], what: str) -> None:
    await until(holds, PAGE_DEADLINE_S, what=what, every_s=2)
