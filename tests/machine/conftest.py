"""All tests share one guest, and leave it running. The report of a failed one has the end of the guest's journal.

`make test-machine` installs the package on Debian 12 (or ``DEBIAN=13``) by the manual's commands, boots that disk in QEMU, and
joins it to a cluster whose committee runs on the host. Both live in a network namespace without a way out. The tests cover
limits, a share, AppArmor, backups, sites, Git, NFS, an update, full and late disks, Docker with ufw, a power cut and a shutdown.

QEMU uses KVM if a kernel boots with it, and otherwise emulates (:mod:`tests.machine.pads`).
"""

import tempfile
from collections.abc import Generator, Iterator
from contextlib import ExitStack, nullcontext
from pathlib import Path

import pytest

from tests.machine.guest import PATIENCE_S, lay_cable, processor
from tests.machine.member import Member, soon
from tests.machine.pads import made_on_the_host
from tests.machine.programs import DIARY, ready
from veil.cli.dev_cluster.down import down
from veil.cli.dev_cluster.steps import Steps

VERSIONS = "uname -r; dpkg-query -W veil base-files systemd apparmor containerd runc"


def pytest_itemcollected(item: pytest.Item) -> None:
    item.add_marker(pytest.mark.timeout(3 * PATIENCE_S))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and (member := item.funcargs.get("booted")) is not None:
        report.sections.append(("the guest's journal", member.guest.attempt("journalctl --no-pager -n 80").stdout))
    return report


@pytest.fixture(scope="session", autouse=True)
def booted() -> Iterator[Member]:
    """The guest runs beside a cluster. Each test gets it first, so that a failure to join has the journal too."""
    lay_cable()
    with ExitStack() as stack:
        member, steps = Member(Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="veil-machine-")))), Steps()
        stack.callback(down, member.layout, steps)
        stack.callback(member.guest.cut_power)
        member.found_cluster()
        with steps.step(f"guest booted with {processor()[1]}"):
            member.guest.make_disks()
            member.guest.boot()
        steps.note(" ".join(member.guest.run(VERSIONS).split()))
        yield member


@pytest.fixture(scope="session")
def joined(booted: Member) -> Iterator[Member]:
    """Its operator has done what the manual says, and no more."""
    with nullcontext() if "kvm" in processor() else made_on_the_host(booted.guest):
        with Steps().step("guest joined"):
            booted.join()
        yield booted


@pytest.fixture(scope="session")
def member(joined: Member) -> Member:
    """It accepts strangers, and runs a stranger's diary."""
    if not joined.guest.has_user_namespaces:
        joined.guest.run("sed -i 's/^VEIL_STRANGERS_AS_ROOT=no/VEIL_STRANGERS_AS_ROOT=yes/' $VEIL_DIR/node.env")
        joined.restart()
    joined.stranger.apply(*DIARY)
    soon(lambda: ready(joined.stranger, "diary"), "the diary runs")
    return joined
