"""Both versions of cgroups say whether the kernel killed a process."""

from pathlib import Path

import pytest

from veil.host.runtime.containerd.memory_kills import has_memory_kills

FILES = {
    "veil/a/memory.events": "max 40\noom 1\noom_kill {}\noom_group_kill 0\n",
    "memory/veil/a/memory.oom_control": "oom_kill_disable 1\nunder_oom 0\noom_kill {}\n",
}


@pytest.mark.parametrize("kills", [0, 10])
@pytest.mark.parametrize("file", FILES)
def test_only_kills_count(tmp_path: Path, file: str, kills: int) -> None:
    assert not has_memory_kills("/veil/a", tmp_path)
    (tmp_path / file).parent.mkdir(parents=True)
    (tmp_path / file).write_text(FILES[file].format(kills))
    assert has_memory_kills("/veil/a", tmp_path) == bool(kills)
