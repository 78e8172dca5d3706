"""`veil restore` and `veil backup list`, through the API of a home node."""

import asyncio
import io
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path

import pytest

from tests.doubles.api import FakeNode
from tests.doubles.trials import answering
from tests.unit.features.backups.node.home import BackupHome
from tests.unit.surface.waiting import PAUSES
from veil.cli.main import INTERRUPTED, run
from veil.client.blocking import unix_config
from veil.client.kubeconfig import write
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.wire.claims import ListedCopy

Veil = Callable[..., Awaitable[tuple[int, str]]]


@pytest.fixture
async def home() -> BackupHome:
    """Its claim has data, a copy of an earlier claim, and an empty one."""
    home = BackupHome()
    home.lasts_s = dict.fromkeys(("list", "restore"), 0.0)
    await home.claim()
    home.copies["files"] = [ListedCopy(id="a" * 64, at_s=1, size_bytes=1 << 20), ListedCopy(id="b" * 64, at_s=2)]
    home.series["a" * 64] = bytes(16)
    return home


@pytest.fixture
async def veil(
    home: BackupHome, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> AsyncIterator[Veil]:
    for pause in PAUSES:
        monkeypatch.setattr(f"veil.{pause}", 0.002)
    node = FakeNode(tmp_path)
    await node.start()
    node.store.put(home.store.get(KIND, "default", "files"))
    node.give(backups=home.backups)
    await answering(node, tmp_path / "api")
    write(tmp_path / "config", {"test": unix_config(tmp_path / "api")}, "test")

    async def command(*words: str) -> tuple[int, str]:
        code = await asyncio.to_thread(run, ("--kubeconfig", str(tmp_path / "config"), *words, "pvc/files"))
        return code, "".join(capsys.readouterr())

    yield command
    await home.close()
    await node.close()


async def test_the_list_tells_copies_apart_and_a_script_has_to_confirm(home: BackupHome, veil: Veil) -> None:
    rows = [line.split()[2:] for line in (await veil("backup", "list"))[1].splitlines()[1:]]
    assert rows == [["1.0", "MiB", "earlier", "present"], ["0", "B", "this", "empty"]]
    code, said = await veil("restore")
    assert (code, "`--at aaaaaaaa`" in said, "`--yes`" in said, home.done("restore")) == (1, True, True, [])
    code, said = await veil("restore", "--yes")
    assert (code, "restored from bbbbbbbb" in said) == (0, True)


async def test_a_person_is_asked(home: BackupHome, veil: Veil, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.features.backups.commands.restore._has_terminal", lambda: True)
    for answer, expected, restores in (("\n", 1, []), ("y\n", 0, ["old"])):
        monkeypatch.setattr("sys.stdin", io.StringIO(answer))
        code, said = await veil("restore")
        assert (code, "is empty" in said, "anyway? [y/N]" in said, home.done("restore")) == (expected, True, True, restores)


@pytest.mark.parametrize("in_time", [True, False])
async def test_an_interrupted_restore_goes_on_until_it_is_cancelled(
    home: BackupHome, veil: Veil, monkeypatch: pytest.MonkeyPatch, in_time: bool
) -> None:
    def interrupt() -> None:
        raise KeyboardInterrupt

    home.lasts_s["restore"] = 3600
    with monkeypatch.context() as patched:
        patched.setattr("veil.features.backups.commands.restore.until", lambda *given: interrupt)
        code, said = await veil("restore", "--yes")
    assert (code, "goes on. To stop it: veil restore pvc/files --cancel" in said) == (INTERRUPTED, True)
    home.lasts_s["restore"], home.replaces_when_stopped = 0, not in_time
    code, said = await veil("restore", "--cancel")
    assert (code, "keeps its data" in said, "too late" in said) == (0 if in_time else 1, in_time, not in_time)
    assert (home.steering()[1], bool(home.replaced)) == ((), not in_time)
