"""A grace period that is cut short, on containerd."""

import asyncio
from pathlib import Path

import pytest

from tests.waiting import ENOUGH_S
from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.host.agent.containers import Containers
from veil.host.agent.grace import Grace
from veil.host.agent.plan.keys import container_id, container_labels
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import EXAMPLES_IMAGE
from veil.host.runtime.ports import ContainerSpec

pytestmark = pytest.mark.runtime

KEY = ReplicaKey(ObjectId(bytes(32)), Generation(1), 0)
DEAF = ("sh", "-c", "trap '' TERM; while true; do sleep 0.1; done")


async def test_a_program_that_ignores_its_signal_ends_when_it_is_evicted(
    private: PrivateContainerd, archive: Path, tmp_path: Path
) -> None:
    runtime = ContainerdRuntime(
        private.socket,
        namespace="evicted",
        snapshotter=private.snapshotter,
        runc_root=private.runc_root,
        cgroup_parent=private.cgroup_parent,
    )
    await runtime.start_driver()
    try:
        await runtime.import_image(EXAMPLES_IMAGE, archive)
        containers, id = Containers(runtime, "n1"), container_id(KEY, "main")
        labels = container_labels(KEY, "main", node="n1", grace_s=600, spec_digest="")
        files = {"stdout": tmp_path / "o", "stderr": tmp_path / "e"}
        await containers.create(KEY, ContainerSpec(id=id, image=EXAMPLES_IMAGE, command=DEAF, labels=labels, **files))
        await containers.start(id)
        removing = asyncio.create_task(containers.remove(KEY, id, grace_s=600))
        done, _ = await asyncio.wait((removing,), timeout=2)
        assert not done, "it has its time"
        containers.allow(Grace(at_once=frozenset([KEY])))
        await asyncio.wait_for(removing, ENOUGH_S)
        assert await runtime.list() == []
    finally:
        await runtime.close()
