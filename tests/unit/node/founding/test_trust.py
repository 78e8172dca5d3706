"""A new organisation is asked once whom it trusts, and its namespace has the answer from its first block on."""

import io
from dataclasses import dataclass, field
from pathlib import Path
from unittest.mock import AsyncMock, MagicMock, Mock

import click
import pytest
from msgspec.structs import replace

from tests.unit.node.founding.lines import CHARTER, LINE
from veil.base.types import Address
from veil.cli.founding import machine
from veil.cluster.chain.governance.deploy import NOWHERE
from veil.cluster.chain.organisations.requests import JoinKind
from veil.errors import Conflict
from veil.model.store.rows import OrganisationRow
from veil.node.founding.answers import OperatorAnswers

ACCOUNT = Address("0x" + "11" * 20)
STRANGER = Address("0x" + "22" * 20)
MANY = [f"site-{number}" for number in range(8)]


@dataclass
class Founding:
    """Runs the step that makes lab's namespace, with a made-up registry and node."""

    directory: Path
    monkeypatch: pytest.MonkeyPatch
    defaults: list[str] = field(default_factory=list)
    """The namespaces that kubeconfigs have got as their default."""

    async def run(self, typed: str | None, *, kind: JoinKind = JoinKind.ORGANISATION, owner: Address = NOWHERE) -> list[object]:
        """Returns the spec of each Namespace that was made. ``typed`` is None without a terminal."""
        self.monkeypatch.setattr("sys.stdin", io.StringIO(typed or ""))
        self.monkeypatch.setattr("sys.stdin.isatty", lambda: typed is not None)
        rows = [
            OrganisationRow(id=ACCOUNT, name=name, key=ACCOUNT, seat=bytes(32), witness=name == "notary")
            for name in ("clinic", "lab", "notary", *MANY)
        ]
        registry = MagicMock()
        registry().__aenter__.return_value = AsyncMock(
            read=AsyncMock(return_value=(owner, b"")),
            organisation_of=AsyncMock(side_effect=lambda account: STRANGER if account == STRANGER else ACCOUNT),
        )
        client = MagicMock()
        self.monkeypatch.setattr(machine.administration, "registry", registry)
        self.monkeypatch.setattr(machine, "read_organisations", AsyncMock(return_value=rows))
        self.monkeypatch.setattr(machine, "BlockingClient", client)
        self.monkeypatch.setattr(machine, "kubeconfig", Mock(dump=Mock(return_value="")))
        self.monkeypatch.setattr(machine, "replace", lambda config, namespace: self.defaults.append(namespace))
        answers = OperatorAnswers(CHARTER, "lab", "192.0.2.1", 100, "", replace(LINE, kind=kind), organisation="lab")
        await machine.NewMachine(self.directory, answers, no_systemd=True).make_kubeconfig()
        return [call.args[1]["spec"] for call in client().__enter__().create.call_args_list]


@pytest.fixture
def founding(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Founding:
    return Founding(tmp_path, monkeypatch)


@pytest.mark.parametrize(
    ("typed", "names"), [("lab\n", ["lab"]), ("Clinic, lab\n", ["lab", "clinic"]), ("clinic\n", ["lab", "clinic"])]
)
async def test_the_namespace_lists_the_answer_and_its_owner(founding: Founding, typed: str, names: list[str]) -> None:
    assert await founding.run(typed) == [{"organisations": names}]


@pytest.mark.parametrize("typed", [None, "", "\n", "all\n"])
async def test_without_a_terminal_or_an_answer_it_has_no_list(
    founding: Founding, typed: str | None, capsys: pytest.CaptureFixture[str]
) -> None:
    assert await founding.run(typed) == [{}]
    assert "every organisation may run your workloads" in capsys.readouterr().err


async def test_the_end_of_input_after_a_wrong_answer_aborts(founding: Founding) -> None:
    with pytest.raises(click.Abort):
        await founding.run("clinik\n")


@pytest.mark.parametrize("wrong", ["clinik", "notary", "all, lab", ", ".join(MANY)])
async def test_a_wrong_answer_is_asked_again(founding: Founding, wrong: str) -> None:
    assert await founding.run(f"{wrong}\nlab\n") == [{"organisations": ["lab"]}]


async def test_a_second_machine_and_a_restored_one_are_not_asked(founding: Founding, capsys: pytest.CaptureFixture[str]) -> None:
    assert await founding.run("lab\n", kind=JoinKind.NODE) == []
    assert await founding.run("lab\n", owner=ACCOUNT) == []
    assert "Which organisations" not in "".join(capsys.readouterr())


async def test_a_second_machine_defaults_only_to_a_namespace_of_its_organisation(founding: Founding) -> None:
    with pytest.raises(Conflict, match="does not belong to your organisation"):
        await founding.run(None, kind=JoinKind.NODE, owner=STRANGER)
    await founding.run(None, kind=JoinKind.NODE, owner=NOWHERE)
    assert founding.defaults == []
    await founding.run(None, kind=JoinKind.NODE, owner=ACCOUNT)
    assert founding.defaults == ["lab"]
