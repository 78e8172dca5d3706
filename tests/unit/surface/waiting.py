"""What the commands that start a job on a node and wait for its end print with ``-o json``: questions, copies and restores."""

import asyncio
import json
import tempfile
from contextlib import ExitStack
from pathlib import Path
from unittest.mock import patch

from tests.doubles.api import FakeNode, a_workload
from tests.doubles.trials import answering, counted
from tests.unit.features.backups.node.home import BackupHome
from tests.unit.surface.entries import Entries
from tests.unit.surface.outputs import fields, printed
from veil.client.blocking import unix_config
from veil.client.kubeconfig import write
from veil.model.manifest.kubernetes.volume_claims import KIND

PAUSES = (
    "features.backups.commands.backup.POLL_S",
    "features.backups.commands.restore.POLL_S",
    "features.backups.node.orders.POLL_S",
    "features.backups.node.restores.POLL_S",
)
SKIPPED = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}}


def waiting() -> Entries:
    with tempfile.TemporaryDirectory() as directory:
        return asyncio.run(_served(Path(directory)))


async def _served(directory: Path) -> Entries:
    node, home = FakeNode(directory), BackupHome()
    home.lasts_s = dict.fromkeys(("copy", "list", "restore"), 0.0)
    await home.claim()
    await node.start()
    try:
        node.store.put(home.store.get(KIND, "default", "files"))
        node.give(backups=home.backups)
        trials = await answering(node, directory / "jobs")
        trials.statuses = [counted(1, 2)]
        write(directory / "config", {"test": unix_config(directory / "jobs")}, "test")
        return await asyncio.to_thread(_asked, directory)
    finally:
        await home.backups.close()
        await node.close()


def _asked(directory: Path) -> Entries:
    config, manifest = ("--kubeconfig", str(directory / "config")), directory / "asked.yaml"
    manifest.write_text("\n---\n".join(map(json.dumps, (a_workload(), SKIPPED))))
    found = fields("veil fits", printed(*config, "fits", "-f", str(manifest), "-o", "json")[1])
    with ExitStack() as stack:
        for pause in PAUSES:
            stack.enter_context(patch(f"veil.{pause}", 0.01))
        for words in (("backup", "now"), ("backup", "list"), ("restore",)):
            found |= fields(" ".join(["veil", *words]), printed(*config, *words, "pvc/files", "-o", "json")[1])
    return found
