"""Types a page's `console` blocks on a cluster, and compares what the commands print with what the page shows.

- A `yaml` block whose first line is `# NAME.yaml` is a file that the reader saves.
- `$` is the prompt of the reader's own organisation. `lab$` and `city$` are those of its partners.
- A command has to succeed, unless it ends with `# exits with N`.
- Each shown line has to be among the printed ones. Words with a digit differ between runs, and `…` stands for any text.
"""

import asyncio
import re
import sys
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from tests.e2e.cluster.dev_cluster import PATIENCE_S, ROOT, Cluster
from tests.e2e.cluster.names import NAMESPACE, NODES
from tests.organisations.reader import Reader, Typed
from tests.waiting import eventually

_BLOCK = re.compile(r"^```(?:console|yaml\n# (\S+\.yaml))\n(.*?)^```", re.S | re.M)
_COMMAND = re.compile(r"^(\w*)\$ ((?:.*\\\n)*.*)\n((?:(?!\w*\$ ).*\n)*)", re.M)
_ONLY_LOOKS = re.compile(r"curl |.* wget |(veil|kubectl) (get|logs|why|audit|usage|status|doctor|lend$|\w+ (list|get))")
"""A reader repeats these commands until the cluster has caught up."""


@dataclass(frozen=True, slots=True)
class File:
    name: str
    text: str


@dataclass(frozen=True, slots=True)
class Command:
    prompt: str
    text: str
    shown: str

    @property
    def exit_code(self) -> int:
        return int(match[1]) if (match := re.search(r"# exits with (\d)", self.text)) else 0


def steps(page: str) -> Iterator[File | Command]:
    """Yields the files and the commands in a page's text, in their order."""
    for name, text in _BLOCK.findall(page):
        if name:
            yield File(name, text)
        else:
            yield from (Command(*parts) for parts in _COMMAND.findall(text))


def missing_lines(shown: str, printed: str) -> list[str]:
    """Returns the shown lines that were not printed. Where a line wraps does not count."""

    def masked(text: str) -> str:
        return " ".join("#" if re.search(r"\d|[a-f]{8}|x-[a-z]{26}", word) else word for word in text.split())

    def is_printed(line: str) -> bool:
        pattern = ".*".join(re.escape(part.strip()) for part in masked(line).split("…"))
        return re.search(rf"(?<!\S){pattern}(?!\S)", masked(printed)) is not None

    return [line for line in shown.splitlines() if line.strip() and not is_printed(line)]


class Shells:
    """Has a shell for each organisation, of which the first is the reader's own.

    With ``any_node``, the names of nodes and of the namespace do not count.
    """

    def __init__(self, readers: Mapping[str, Reader], *, any_node: bool = False) -> None:
        self._any_node = any_node
        self._home = next(iter(readers))
        self._readers = readers

    def follow(self, text: str, replacements: Mapping[str, str] | None = None) -> None:
        """Types a page's text. ``replacements`` has the test's values for the page's paths and addresses."""
        for written, actual in (replacements or {}).items():
            text = text.replace(written, actual)
        for step in steps(text):
            if isinstance(step, File):
                self.save(step)
            else:
                self._check(step)

    def save(self, file: File) -> None:
        for reader in self._readers.values():
            (path := reader.home / file.name).parent.mkdir(parents=True, exist_ok=True)
            path.write_text(file.text)

    def run(self, text: str, prompt: str = "") -> Typed:
        return asyncio.run(self._readers[prompt or self._home].types(f"exec 2>&1\n{text}", timeout_s=2 * PATIENCE_S))

    def _check(self, command: Command) -> None:
        def is_as_shown() -> bool:
            typed = self.run(command.text, command.prompt)
            missing = missing_lines(self._comparable(command.shown), self._comparable(typed.out))
            print(f"{command.prompt}$ {command.text}\n{typed.out}{typed.err}[exit code {typed.code}, not printed: {missing}]")
            return typed.code == command.exit_code and not missing

        if _ONLY_LOOKS.match(command.text):
            eventually(is_as_shown, timeout_s=60, every_s=2, what=f"`{command.text}` prints what the page shows")
        else:
            assert is_as_shown(), command.text

    def _comparable(self, text: str) -> str:
        return re.sub(rf"\b({'|'.join([*NODES, NAMESPACE, 'default'])})\b", "node-1", text) if self._any_node else text


class Session(Shells):
    """Has the shells of a development cluster, each in the folder of its node's name below ``folder``."""

    def __init__(self, cluster: Cluster, folder: Path, *, any_node: bool = False) -> None:
        home = next(iter(cluster.members))
        readers = {node: _reader(cluster, node, folder / node, is_own=node == home) for node in cluster.members}
        super().__init__(readers, any_node=any_node)


def _reader(cluster: Cluster, node: str, home: Path, *, is_own: bool) -> Reader:
    directory = Path(cluster.members[node]["directory"])
    kubeconfig = (cluster.directory if is_own else directory) / "kubeconfig"
    (home / ".veil").mkdir(parents=True)
    (home / ".veil" / "dev").symlink_to(cluster.directory)
    (home / ".veil" / "config").symlink_to(kubeconfig)
    (home / "manifests").symlink_to(ROOT / "manifests")
    reader = Reader(home, Path(sys.executable).parent)
    reader.environment = {"KUBECONFIG": str(kubeconfig), "VEIL_DIR": str(directory)}
    return reader
