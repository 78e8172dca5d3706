"""What a node answers to `veil lend`: with every term and a guest under notice, and as a Kubernetes member without any."""

from pathlib import Path
from unittest.mock import Mock, patch

from tests.unit.node.placed import binding, guests_in
from veil.base.types import Figures, Obj, SystemClock
from veil.host.lending.notices import GuestNotice, NoticeCause
from veil.host.lending.shares import LendableMachine
from veil.host.lending.terms import WHATEVER_IS_FREE, Terms
from veil.node.lending.desk import LendingDesk

SIZE = Figures(cpu_milli=1000, memory_bytes=1 << 30, disk_bytes=1 << 30, gpu_count=1)
LAB = frozenset({"lab"})
TERMS = {
    "containerd": Terms(share=SIZE, borrowers=LAB, data_keepers=LAB, quotas={"lab": SIZE}, longest_stay_s=3600),
    "kubernetes": WHATEVER_IS_FREE,
}


async def reports(directory: Path) -> list[Obj]:
    guests, answers = guests_in(directory, SystemClock()), []
    guests.book.notices[binding(0).key.text] = GuestNotice(NoticeCause.NOT_LENT, 1_700_000_000)
    viewpoint, reclaiming = Mock(peer=bytes(32)), Mock(unfinished_bindings=lambda: [binding(0)], figures=lambda _: SIZE)
    viewpoint.name = lambda: "node-1"
    with patch("veil.node.lending.desk.lendable_machine", return_value=LendableMachine(size=SIZE, most=SIZE, spare_disk_bytes=0)):
        for runtime, terms in TERMS.items():
            guests.lending.change(terms)
            settings = Mock(runtime=runtime, owners=(), containerd_socket=directory / "socket", containerd_namespace="veil")
            settings.configure_mock(runtimes=(), runtime_least="")
            answers.append(await LendingDesk(settings, viewpoint, guests, reclaiming, lambda: True).show())
    return answers
