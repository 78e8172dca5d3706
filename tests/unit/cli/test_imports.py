"""What `veil` loads before it does anything: it is started often."""

import subprocess
import sys
from pathlib import Path

import pytest

HEAVY = ("aiohttp", "web3", "concrete", "libp2p", "numpy", "jsonschema", "kopf", "grpc", "trio", "rich", "veil.dev", "veil.node")


@pytest.mark.parametrize(
    "modules", ["veil.cli.main", "veil.cli.objects.get,veil.cli.instances.logs,veil.cli.objects.wait,veil.client.blocking"]
)
def test_nothing_heavy_is_imported_for_the_common_verbs(modules: str) -> None:
    code = f"import sys\nfor m in {modules!r}.split(','): __import__(m)\nprint([m for m in {HEAVY!r} if m in sys.modules])"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"


def test_every_verb_and_group_is_there_and_has_help() -> None:
    from click.testing import CliRunner

    from veil.cli.main import SECTIONS, veil

    listed = CliRunner().invoke(veil, ["--help"])
    assert listed.exit_code == 0
    names = [name for commands in SECTIONS.values() for name in commands]
    for name in names:
        assert name in listed.output
        shown = CliRunner().invoke(veil, [name, "--help"])
        assert (shown.exit_code, "Usage:" in shown.output) == (0, True)
    groups = {"dev", "node", "key", "evaluator", "image", "policy", "registry", "dispute", "gitops", "namespace", "rollout"}
    assert groups <= set(names)
    assert all(f"{title}:" in listed.output.splitlines() for title in SECTIONS)


def test_a_valid_manifest_needs_no_heavy_library() -> None:
    """Loading jsonschema takes longer than checking a hundred manifests."""
    code = (
        "import sys; from veil.cli.main import run\n"
        "print(run(['apply', '--dry-run=client', '-f', 'manifests/namespace.yaml', '-f', 'manifests/web.yaml']))\n"
        "print({'jsonschema', 'nacl'} & sys.modules.keys())"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True, cwd=Path(__file__).parents[3])
    assert done.stdout.splitlines()[-2:] == ["0", "set()"]
