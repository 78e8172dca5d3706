"""Guests in real containers find their volumes as a kubelet makes them."""

import re
import shutil
from dataclasses import replace

import pytest

from tests.integration.agent.containerd_machine import Machine, desired
from tests.integration.agent.volumes.guests import lend, run, shell, with_volumes
from tests.waiting import until
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.references import in_place

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(shutil.which("mkfs.xfs") is None, reason="no mkfs.xfs: apt-get install xfsprogs"),
]


@pytest.mark.parametrize("group", [1001, 1000680000])
async def test_a_version_that_is_not_root_writes_the_data_of_one_that_was(machine: Machine, group: int) -> None:
    await lend(machine, 512)
    await run(machine, first := with_volumes(1, podRules={}))
    await shell(machine, first, "umask 077; mkdir /data/db; echo old > /data/db/rows")
    await run(machine)
    security = {"runAsUser": 1001, "runAsGroup": 7, "fsGroup": group, "fsGroupChangePolicy": "OnRootMismatch"}
    await run(machine, second := replace(first, spec={**first.spec, "securityContext": security}))
    assert machine.runtime.has_user_namespaces
    assert await shell(machine, second, "echo new >> /data/db/rows; cat /data/db/rows") == "old\nnew"
    modes = await shell(machine, second, "stat -c %u:%g:%a /data /part /scratch /data/db /data/db/rows")
    assert modes.split() == [f"0:{group}:{mode}" for mode in (2777, 2777, 2777, 2770, 660)]
    new = "/data/db/new /part/new /scratch/new"
    assert (await shell(machine, second, f"touch {new}; stat -c %g {new}")).split() == [str(group)] * 3


def configured(word: str) -> DesiredInstance:
    """Returns a Pod that began with the word "old" in its ConfigMap."""
    (plain,) = desired(1).values()
    mounts = [
        {"name": "conf", "mountPath": "/conf"},
        {"name": "conf", "mountPath": "/file", "subPath": "word"},
        {"name": "conf", "mountPath": "/folder", "subPath": "in"},
        {"name": "inner", "mountPath": "/conf/mixed/inner"},
    ]
    items = [{"key": path[0], "path": path} for path in ("word", "in/word", "mixed/word")]
    volumes = [{"name": "conf", "configMap": {"name": "conf", "items": items}}, {"name": "inner", "emptyDir": {}}]
    containers = [{**plain.spec["containers"][0], "volumeMounts": mounts}]
    template = {**plain.spec, "containers": containers, "volumes": volumes, "podRules": {}, "securityContext": {"runAsUser": 7}}
    sealed, now = (in_place(template, {"ConfigMap": {"conf": {"texts": dict.fromkeys("wim", text)}}}) for text in ("old", word))
    return replace(plain, spec=now, sealed_spec=sealed)


async def test_a_change_replaces_the_data_link_and_leaves_the_other_mounts(machine: Machine) -> None:
    await run(machine, pod := configured("old"))
    pids, before = await machine.pids(), await shell(machine, pod, "touch /conf/mixed/inner/kept; readlink /conf/..data")
    await run(machine, configured("new"))

    async def has_only_the_new_folder() -> bool:
        return before not in await shell(machine, pod, "ls -A /conf")

    await until(has_only_the_new_folder, 30)
    listed = await shell(machine, pod, "cd /conf; ls -A . mixed/inner; readlink word; readlink in")
    assert re.fullmatch(
        r"\.: \.\.\d{4}(_\d\d){5}\.\d+ \.\.data in mixed word mixed/inner: kept \.\.data/word \.\.data/in",
        " ".join(listed.split()),
    )
    assert await shell(machine, pod, "cd /conf; cat word in/word mixed/word /file /folder/word") == "newnewnewoldnew"
    assert await machine.pids() == pids
