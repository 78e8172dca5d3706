"""Three founders on the members' chain with production keys, and a Kubernetes cluster behind a router that has a proxy."""

import asyncio
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

from bench.kubernetes.cluster import Kubernetes, kubernetes
from bench.kubernetes.enforcement import enforce
from bench.kubernetes.image import build_veil, load_veil
from bench.kubernetes.router import PRIVATE, behind
from bench.kubernetes.storage import add_storage
from bench.mesh.nat_wires import nat_wires
from bench.mesh.wires import Wire
from tests.kubernetes.stories.grounds import operator_of
from tests.organisations.founders import Founders
from tests.organisations.organisations import Organisations
from tests.organisations.reader import Reader
from tests.proxy.squid import Rules, Squid, squid
from tests.storms.cluster import machines


@dataclass(frozen=True, slots=True)
class FoundedGrounds:
    """``campus`` administers the Kubernetes cluster, whose machines have Veil's ``image``."""

    founders: Founders
    kubernetes: Kubernetes
    campus: Reader
    image: str
    router: Wire
    proxy: Squid

    def leave_only_the_proxy(self) -> None:
        """Makes the router drop all that the Kubernetes cluster sends to the outside."""
        with self.router.inside():
            subprocess.run(["iptables", "--wait", "-I", "FORWARD", "-o", "wire", "-j", "DROP"], check=True)


@contextmanager
def founded_grounds() -> Iterator[FoundedGrounds]:
    """Founds the cluster first, so that making its keys has the processors to itself."""
    layout = build_veil()
    with ExitStack() as stack:
        outside = stack.enter_context(nat_wires())
        members = stack.enter_context(machines("abcz", lambda: nullcontext(outside)))  # the last has a small disk
        founders = stack.enter_context(closing(Founders(Organisations(members, Path(sys.executable).parent))))
        asyncio.run(founders.have_machines(*founders.organisations.operators[:3]))
        host = members.machines[0].cable.wire.address
        asyncio.run(founders.found_three(others_dial_out=True))
        router = outside.add()
        cluster = stack.enter_context(kubernetes(stack.enter_context(behind(router))))
        rules = Rules(hosts={host: host})
        inside = str(PRIVATE[1])
        proxy = stack.enter_context(squid(members.directory / "squid", rules, address=inside, namespace=router.namespace))
        add_storage(cluster)
        enforce(cluster)
        yield FoundedGrounds(founders, cluster, operator_of(cluster), load_veil(cluster, layout), router, proxy)
