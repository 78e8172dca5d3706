"""The stories' grounds: a Veil cluster of two plain machines, and a Kubernetes cluster behind a router."""

import asyncio
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

from bench.kubernetes.cluster import Kubernetes, kubernetes
from bench.kubernetes.image import CHECKOUT, build_veil, load_veil
from bench.kubernetes.machine import SEARCH_PATH
from bench.kubernetes.router import behind
from bench.kubernetes.storage import add_storage
from bench.mesh.nat_wires import nat_wires
from bench.mesh.wires import Wire
from tests.organisations.reader import PATH, Reader
from tests.storms.chain import Chain
from tests.storms.cluster import Cluster, found, machines
from veil.model.wire.policy import NEW_CLUSTER

PLAIN = ("anna", "ben")
"""The fewest that still place a replica while the third member is away. The first owns the namespace `default`."""

ASK_FREELY = "veil.dev/ask-freely=yes"
"""Lets a story pin a workload to one node."""

CHAIN_ID = 77_001
"""No developer's chain: on those, nodes publish their loopback addresses."""

HELM = shutil.which("helm", path=f"{CHECKOUT / '.setup/clients/helm/bin'}:{PATH}")


@dataclass(slots=True)
class Grounds:
    """``operator`` has a shell inside of the Kubernetes cluster's network. ``capture`` grows with all that passes the router."""

    plain: Cluster
    kubernetes: Kubernetes
    operator: Reader
    capture: Path
    image: str
    peer: str = ""
    """The peer ID of the node in the cluster, once it is a member."""


KEPT: list[Grounds] = []
"""Has the grounds while :mod:`tests.kubernetes.stories.keep` holds them."""


@contextmanager
def grounds() -> Iterator[Grounds]:
    """This thread is on the outside network meanwhile."""
    layout = build_veil()
    with ExitStack() as stack:
        outside = stack.enter_context(nat_wires())
        plain = stack.enter_context(machines(PLAIN, lambda: nullcontext(outside)))
        router = outside.add()
        capture = stack.enter_context(_captured(router, plain.directory / "router.pcap"))
        cluster = stack.enter_context(kubernetes(stack.enter_context(behind(router))))
        add_storage(cluster)
        image = load_veil(cluster, layout)
        assert isinstance(plain.chain, Chain)
        plain.chain.options = ["--chain-id", str(CHAIN_ID)]
        for machine in plain.machines:
            machine.service = ["env", f"VEIL_NODE_LABELS={ASK_FREELY},site={machine.name == PLAIN[0]}", *machine.service]
        asyncio.run(found(plain, preset="dev", policy=NEW_CLUSTER))
        yield Grounds(plain, cluster, operator_of(cluster), capture, image)


def operator_of(cluster: Kubernetes) -> Reader:
    """Returns a shell with kubectl and Helm, inside of the cluster's network."""
    home = cluster.directory / "operator"
    programs = home / "bin"
    programs.mkdir(parents=True)
    for program in (HELM, shutil.which("kubectl", path=SEARCH_PATH)):
        assert program is not None
        (programs / Path(program).name).symlink_to(program)
    operator = Reader(home, programs, at=("nsenter", f"--net=/run/netns/{cluster.control.wire.namespace}"))
    operator.knows(KUBECONFIG=str(cluster.directory / "admin.conf"))
    return operator


@contextmanager
def _captured(router: Wire, file: Path) -> Iterator[Path]:
    with router.inside():
        command = ["tcpdump", "--interface=wire", "--packet-buffered", "--relinquish-privileges=root", "-w", str(file)]
        tcpdump = subprocess.Popen(command, stderr=subprocess.DEVNULL, start_new_session=True)
    try:
        yield file
    finally:
        tcpdump.terminate()
        tcpdump.wait()
