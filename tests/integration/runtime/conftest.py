"""Drivers on private daemons."""

import os
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path

import pytest

from tests.doubles.disk_key import DISK_KEY
from tests.integration.runtime import private_dockerd
from tests.integration.runtime.guests.lender import Lender, lending
from tests.integration.runtime.private_dockerd import PrivateDockerd
from tests.integration.runtime.unpacked import runsc
from veil.host.runtime.classes import offered_classes
from veil.host.runtime.containerd.driver import Confinement, ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.docker import DockerRuntime
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE


@pytest.fixture
def connect_containerd(private: PrivateContainerd) -> Callable[[], ContainerdRuntime]:
    return lambda: ContainerdRuntime(
        private.socket,
        namespace="conformance",
        snapshotter=private.snapshotter,
        runc_root=private.runc_root,
        cgroup_parent=private.cgroup_parent,
        confinement=Confinement(key=DISK_KEY, user_namespaces=True, own_machines=True),
    )


@pytest.fixture
async def runtime(connect_containerd: Callable[[], ContainerdRuntime], archive: Path) -> AsyncIterator[ContainerdRuntime]:
    """One that has the image of busybox."""
    one = connect_containerd()
    await one.start_driver()
    await one.import_image(BUSYBOX_IMAGE, archive)
    yield one
    await one.close()


@pytest.fixture
async def lender(private: PrivateContainerd, archive: Path, tmp_path: Path) -> AsyncIterator[Lender]:
    async with lending(private, archive, tmp_path) as lender:
        yield lender


@pytest.fixture
def connect_gvisor(private: PrivateContainerd, tmp_path: Path) -> Callable[[], ContainerdRuntime]:
    """Its containers have the runtime class ``gvisor`` where they ask for it."""
    if (program := runsc()) is None:
        pytest.skip("no runsc here: `make test-gvisor` fetches it")
    return lambda: ContainerdRuntime(
        private.socket,
        namespace="gvisor",
        snapshotter=private.snapshotter,
        runc_root=private.runc_root,
        cgroup_parent=private.cgroup_parent,
        confinement=Confinement(
            key=DISK_KEY,
            user_namespaces=True,
            classes=offered_classes([("runc", ""), ("gvisor", str(program))], "", tmp_path / "launchers"),
        ),
    )


@pytest.fixture(scope="module")
def dockerd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PrivateDockerd]:
    """Runs for the tests of one module; skips them with the reason where dockerd cannot run."""
    with private_dockerd.running(tmp_path_factory.mktemp("dockerd")) as one:
        yield one


@pytest.fixture
def docker_socket(request: pytest.FixtureRequest) -> Path:
    """That of VEIL_DOCKER_SOCKET (a podman's, for example), or of a dockerd of its own."""
    if given := os.environ.get("VEIL_DOCKER_SOCKET"):
        return Path(given)
    own: PrivateDockerd = request.getfixturevalue("dockerd")
    return own.socket


@pytest.fixture
def connect_docker(docker_socket: Path, tmp_path: Path) -> Callable[[], DockerRuntime]:
    return lambda: DockerRuntime(docker_socket, tmp_path / "docker", namespace="conformance")
