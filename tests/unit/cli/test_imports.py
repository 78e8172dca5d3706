"""What `veil` loads before it does anything: it is started often."""

import subprocess
import sys
from pathlib import Path

import pytest

HEAVY = ("aiohttp", "web3", "concrete", "libp2p", "numpy", "jsonschema", "kopf", "grpc", "trio", "rich")
HEAVY += ("veil.cli.dev_cluster", "veil.node")


@pytest.mark.parametrize(
    "modules", ["veil.cli.main", "veil.cli.objects.get,veil.cli.instances.logs,veil.cli.objects.wait,veil.client.blocking"]
)
def test_nothing_heavy_is_imported_for_the_common_verbs(modules: str) -> None:
    code = f"import sys\nfor m in {modules!r}.split(','): __import__(m)\nprint([m for m in {HEAVY!r} if m in sys.modules])"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"


@pytest.mark.parametrize("words", [("get", "--help"), ("--help",)])
def test_only_the_list_of_commands_looks_at_features_and_reads_only_their_lines(words: tuple[str, ...]) -> None:
    code = f"import sys; from veil.cli.main import run; run({words!r}); print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.splitlines()[-1]
    of_features = [name.split(".")[3:] for name in loaded.split() if name.startswith("veil.features")]
    assert {".".join(inner) for inner in of_features} == ({"", "commands"} if words == ("--help",) else set())


def test_every_verb_and_group_is_there_and_has_help() -> None:
    from click.testing import CliRunner

    from veil.cli.main import sections, veil

    listed = CliRunner().invoke(veil, ["--help"])
    assert listed.exit_code == 0
    names = [name for commands in sections().values() for name in commands]
    for name in names:
        assert name in listed.output
        shown = CliRunner().invoke(veil, [name, "--help"])
        assert (shown.exit_code, "Usage:" in shown.output) == (0, True)
    groups = {"dev", "node", "key", "evaluator", "image", "policy", "registry", "dispute", "gitops", "namespace", "rollout"}
    assert groups <= set(names)
    assert all(f"{title}:" in listed.output.splitlines() for title in sections())


def test_a_valid_manifest_is_checked_by_jsonschema_and_needs_no_cryptography() -> None:
    code = (
        "import sys; from veil.cli.main import run\n"
        "print(run(['apply', '--dry-run=client', '-f', 'manifests/namespace.yaml', '-f', 'manifests/web.yaml']))\n"
        "print({'jsonschema', 'nacl'} & sys.modules.keys())"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True, cwd=Path(__file__).parents[3])
    assert done.stdout.splitlines()[-2:] == ["0", "{'jsonschema'}"]


def _ending(command: str) -> subprocess.CompletedProcess[str]:
    """Runs the console script with ``command`` as the body of its only verb."""
    code = f"import atexit, sys, threading\nfrom veil.cli import main\ndef run(_):\n {command}\nmain.run = run; main.main()"
    return subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, env={"PYTHONUTF8": "1"})


def test_a_command_ends_after_its_threads_and_exit_handlers_with_all_its_output() -> None:
    done = _ending(
        "print('first'); atexit.register(print, 'handler', end='')\n"
        " threading.Thread(target=lambda: (threading.main_thread().join(), print('thread'))).start(); return 3"
    )
    assert (done.returncode, done.stdout, done.stderr) == (3, "first\nthread\nhandler", "")


def test_a_command_that_has_ended_takes_no_module_apart() -> None:
    done = _ending("main.kept = type('Kept', (), {'__del__': lambda self, say=print: say('taken apart')})(); return 0")
    assert (done.returncode, done.stdout) == (0, "")


@pytest.mark.parametrize(("command", "code"), [("sys.exit(7)", 7), ("raise KeyError", 1), ("sys.stderr.close(); return 2", 2)])
def test_other_ends_keep_their_exit_codes(command: str, code: int) -> None:
    assert _ending(command).returncode == code


@pytest.mark.long(in_ci=True)
def test_a_node_starts_without_the_libraries_of_rare_work() -> None:
    """They would hold 17 MB for as long as it runs."""
    code = (
        "import sys, veil.cli.nodes.node, veil.node.node\n"
        "from veil.cluster.chain.transactions.signer import LocalSigner; LocalSigner.generate()\n"
        "print({'web3', 'eth_account', 'jsonschema', 'cryptography', 'Crypto', 'rich', 'dulwich', 'joserfc'} & {*sys.modules})"
    )
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout == "set()\n"
