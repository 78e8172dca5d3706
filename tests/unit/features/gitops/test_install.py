"""`veil gitops install` puts the programs where a sync looks first. A script stands in for micromamba."""

import sys
from pathlib import Path

import pytest

from veil.errors import ConfigInvalid, Unavailable
from veil.features.gitops.render.install import PINNED, install_pinned
from veil.features.gitops.render.programs import RenderPrograms


def test_only_a_finished_installation_counts_and_goes_before_the_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(ConfigInvalid, match="micromamba is not installed"):
        install_pinned("helm")
    fetcher, script = tmp_path / "micromamba", '#!/bin/sh\n/bin/mkdir -p "$5/bin"; echo "$9" >"$5/bin/helm"\n'
    fetcher.touch(0o755)
    fetcher.write_text(script + "echo no route; exit 1")
    with pytest.raises(Unavailable, match="no route"):
        install_pinned("helm")
    assert not RenderPrograms().has("helm")
    fetcher.write_text(script)
    install_pinned("helm")
    (tmp_path / "helm").touch(0o755)
    assert Path(RenderPrograms().located("helm")).read_text() == f"kubernetes-helm=={PINNED['helm'].version}\n"
