"""Names from a node stand beside accounts in all that people read, and in nothing that programs read."""

from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest
import yaml

from tests.doubles.api import FakeNode, a_workload
from tests.unit.cli.invocation import Veil
from veil.base.output.account_names import with_names
from veil.client.blocking import unix_config
from veil.client.command_line.account_names import names_at
from veil.client.kubeconfig import write
from veil.errors import Forbidden

LAB, OTHER = "0x" + "Ab" * 20, "0x" + "cd" * 20


@pytest.fixture
async def names(served: FakeNode, veil: Veil, tmp_path: Path) -> dict[str, str]:
    """Returns the names that the node of `veil` reports."""
    accounts = {LAB.lower(): "lab"}
    served.give(overview=Mock(report=AsyncMock(return_value={"accounts": accounts})))
    await served.server.listen_unix(tmp_path / "api")
    write(tmp_path / "config", {"test": unix_config(tmp_path / "api")}, "test")
    return accounts


def test_only_whole_accounts_get_names_and_none_that_people_paste() -> None:
    assert with_names(f"owner: {LAB}.", {LAB.lower(): "lab"}) == f"owner: {LAB} (lab)."
    unchanged = f"{OTHER} {LAB}00 `veil namespace rights grant shop {LAB} view` veil.dev/leave.{LAB}=yes"
    assert with_names(unchanged, {LAB.lower(): "lab"}) == unchanged


def test_a_node_that_is_off_adds_no_name(tmp_path: Path) -> None:
    assert names_at(unix_config(tmp_path / "none")) == {}


@pytest.mark.usefixtures("names")
@pytest.mark.parametrize("count", [1, 2])
async def test_a_refusal_has_the_name_once(veil: Veil, served: FakeNode, tmp_path: Path, count: int) -> None:
    served.writer.faults += [Forbidden(f"{LAB} may not write", hint=f"ask {LAB}") for _ in range(count)]
    (tmp_path / "all.yaml").write_text(yaml.safe_dump_all(a_workload(f"w{number}") for number in range(count)))
    code, _, err = await veil("apply", "-f", str(tmp_path / "all.yaml"))
    assert (code, f"{LAB} (lab) may not write" in err, f"ask {LAB} (lab)\n" in err) == (1, True, True)


@pytest.mark.usefixtures("names")
async def test_describe_names_accounts_but_not_in_a_programs_values(veil: Veil, served: FakeNode) -> None:
    workload = a_workload(placement={"organisations": [LAB]})
    workload["spec"]["template"]["containers"][0]["args"] = [LAB]
    workload["metadata"]["annotations"] = {"payee": f"to {LAB}"}
    served.store.put(workload)
    out = (await veil("describe", "hello")).out
    assert (out.count(LAB), out.count(f"{LAB} (lab)")) == (3, 1)
    for output in ("json", "yaml", "name"):
        assert "(lab)" not in (await veil("get", "wl", "-o", output)).out


async def test_get_adds_the_name_last_unless_it_could_deceive(veil: Veil, served: FakeNode, names: dict[str, str]) -> None:
    spec = {"shard": 0, "sequence": 1, "leaf": "ab", "block": 1, "sender": LAB}
    served.store.put({"apiVersion": "veil.dev/v1alpha1", "kind": "Placement", "metadata": {"name": "0-1-0"}, "spec": spec})

    async def fields() -> list[list[str]]:
        return [line.split() for line in (await veil("get", "placements", "-o", "wide")).out.splitlines()]

    header, row = await fields()
    assert (header[-1], row[-1], row[header.index("SENDER")]) == ("ORGANISATION", "lab", LAB)
    for name in (OTHER, f"the operator of {OTHER}", "lab) or (city", "lab\x1b[2J", "lab\n", "l\u0430b", "0xcdcd"):
        names[LAB.lower()] = name
        assert (await fields())[0] == header[:-1], name
