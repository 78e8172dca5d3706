"""This release's circuits give the same bytes as the compiled ones of earlier releases, in epochs that those releases dealt.

Members of two releases compare results during an update, and an audit compares them years later. ``make soak-fhe-released``
adds the other releases, the other parameter set, and every circuit that exists.
"""

import json
import os
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import ROOT
from tests.pythons import python_of
from tests.upgrade.released import RELEASES, check_out
from veil.errors import ConfigInvalid
from veil.model.wire.nodes import NO_ARCHIVE
from veil.secrecy.ceremony.epoch_files import load_epoch
from veil.secrecy.ceremony.publication import material_digests
from veil.secrecy.fhe.circuits.spec import CANDIDATES_MAX, CIRCUITS_MAX, CircuitSpec, check_spec, circuits_of

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(1800)]

COMPILED = list(RELEASES)[: list(RELEASES).index("0.7.0") + 1]
"""Epochs of these releases bring compiled circuits."""

slow = pytest.mark.skipif(not os.environ.get("SOAK_FHE_CASES"), reason="slow: make soak-fhe-released")

PROFILES = ("default", "precise")
FIRST = CircuitSpec("default", "choose", 2)
RANKS = tuple(CircuitSpec(profile, shape, 4) for shape in ("choose", "rank") for profile in PROFILES)
ORDERS = (*RANKS, *(CircuitSpec(profile, "pairs", 3) for profile in PROFILES))
MARKS = circuits_of(PROFILES, (3,), sealed=True)


def child(tree: Path, *arguments: object) -> list[str]:
    command = [python_of(tree), "-P", "-W", "ignore", str(Path(__file__).with_name("circuits_child.py")), *map(str, arguments)]
    done = subprocess.run(command, cwd=tree, env=os.environ | {"PYTHONPATH": str(tree)}, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


def compare(release: str, home: Path, how: str, parameters: str, dealers: int, circuits: Sequence[CircuitSpec]) -> None:
    tree, folder = check_out(release, home), home / "epoch"
    specs = [[one.profile, one.shape, one.candidates, one.marks][: 4 if one.shape == "top" else 3] for one in circuits]
    child(tree, "deal", folder, parameters, dealers, json.dumps(specs))
    epoch, _ = load_epoch(folder)
    archives = {digest for one in epoch.circuits for digest in (one.server, one.client)}
    assert not archives & {NO_ARCHIVE, *material_digests(epoch)}, "the release compiled, and this one reads none of it"
    compiled = child(tree, how, folder)
    assert [line.split()[0] for line in compiled] == [one.name for one in circuits]
    assert child(ROOT, how, folder) == compiled


@pytest.mark.parametrize(
    ("release", "parameters", "dealers", "circuits"),
    [
        pytest.param("0.7.0", "plain", 1, ORDERS, id="0.7.0-plain-orders"),
        pytest.param("0.7.0", "flooded", 2, MARKS, id="0.7.0-flooded-joint"),
        pytest.param("0.7.0", "plain", 2, MARKS, id="0.7.0-plain-joint", marks=slow),
        *(
            pytest.param(release, parameters, 1, circuits, id=f"{release}-{parameters}-all", marks=slow)
            for release in COMPILED
            for parameters in ("plain", "flooded")
            for circuits in [RANKS if release < "0.2" else ORDERS if release < "0.5" else tuple(dict.fromkeys(MARKS + ORDERS))]
        ),
    ],
)
def test_a_released_epoch_gives_the_same_bytes_without_its_archives(
    release: str, parameters: str, dealers: int, circuits: Sequence[CircuitSpec], tmp_path: Path
) -> None:
    compare(release, tmp_path, "evaluate", parameters, dealers, circuits)


def exists(spec: CircuitSpec) -> bool:
    try:
        check_spec(spec)
    except ConfigInvalid:
        return False
    return True


SIZES = range(2, CANDIDATES_MAX + 1)
TRACED = [CircuitSpec(profile, shape, size) for shape in ("choose", "pairs", "rank") for profile in PROFILES for size in SIZES]
EVERY = [spec for spec in (*filter(exists, TRACED), *circuits_of((), SIZES, sealed=True)) if spec != FIRST]
EPOCHS = -(-len(EVERY) // (CIRCUITS_MAX - 1))


@slow
@pytest.mark.parametrize("parameters", ["plain", "flooded"])
@pytest.mark.parametrize("part", range(EPOCHS))
def test_every_circuit_gives_the_bytes_of_the_compiled_one(parameters: str, part: int, tmp_path: Path) -> None:
    """The compiler chose signs and widths by samples, so it could have chosen others for some size."""
    circuits = EVERY[part * (CIRCUITS_MAX - 1) :][: CIRCUITS_MAX - 1]
    compare(COMPILED[-1], tmp_path, "evaluate-thin", parameters, 0, [FIRST, *circuits])
