"""Machines that only dial out: their settings, their proxy, the firewall's rules, and what the cluster then depends on."""

import os
from pathlib import Path
from unittest.mock import MagicMock

import pytest
from msgspec.structs import replace

from tests.unit.node.founding.lines import CHARTER, LINE
from veil.base.processes.child import PROXY
from veil.base.types import Obj
from veil.cli.founding import firewall
from veil.cli.nodes.init import address_settings, settings_text
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.mesh.addresses import parse_listen, parse_place, published
from veil.cluster.mesh.own_address import own_address
from veil.cluster.mesh.ports import Reach
from veil.errors import ConfigInvalid
from veil.node.conditions.reachability import judge_reachability
from veil.node.founding import stored_proxy
from veil.node.founding.answers import OperatorAnswers, write_answers
from veil.node.founding.invitation import line_host, parse_line
from veil.node.founding.report import add_sole_way, add_survival, advice_for, empty_report

TUNNEL = ["/dns/clinic.example/tcp/4001", "/dns/clinic.example/tcp/443/https"]
SECOND = ["/ip4/203.0.113.9/tcp/4001", "/ip4/203.0.113.9/tcp/8443/https"]
DIRECT = ["/ip4/203.0.113.7/tcp/4001"]


def a_node(name: str, addresses: list[str], dialled: str = "ByPeers") -> Obj:
    conditions = [{"type": "Dialled", "status": "True", "reason": dialled, "message": ""}]
    return {"metadata": {"name": name}, "status": {"phase": "Active", "addresses": addresses, "conditions": conditions}}


@pytest.mark.parametrize("text", ["clinic.example", "clinic.example:443", "192.0.2.1:8443", "2001:db8::443", "[2001:db8::1]:443"])
def test_an_address_comes_through_the_settings_and_an_invitation(tmp_path: Path, text: str) -> None:
    address = MachineAddress.parse(text)
    (tmp_path / "node.env").write_text(settings_text(address_settings(text)))
    assert own_address(tmp_path, MachineAddress("old.example", 444)) == address
    assert str(parse_line(replace(LINE, host=line_host(address)).text).address) == text


def test_a_machine_without_an_address_publishes_none() -> None:
    (listen,) = address_settings("").values()
    assert published(parse_listen(listen), (), list, local=False) == ()
    verdicts = [judge_reachability(Reach(published=(), trials=()), str, has_joined=has_joined) for has_joined in (True, False)]
    assert [(verdict.is_ok, verdict.reason) for verdict in verdicts] == [(True, "NotPublished"), (False, "NotPublished")]


@pytest.mark.parametrize("host", ["dns/a@b", "dns/a?b", "dns/a#b", "dns/a\\b", "dns/a:1", "dns/a%2f", "ip6/2001:db8::1%a]b"])
def test_a_tunnels_name_cannot_change_its_url(host: str) -> None:
    with pytest.raises(ConfigInvalid):
        parse_place(f"/{host}/tcp/443/https")


def report_of(*nodes: Obj) -> Obj:
    """Returns the report of three founders and a witness, who bear any one loss if all can be dialled."""
    names = ["clinic", "lab", "city"]
    report = empty_report("research", 3) | {"keys": {"threshold": 2}, "keyHolders": names, "channel": True}
    report["organisations"] = [{"name": name, "nodes": [name], "peerIDs": [name], "seat": name} for name in names]
    validators = [{"name": name, "machine": name, "peerID": name, "power": 60} for name in (*names, "notary")]
    report["chain"] = {"validators": validators, "divided": True}
    add_sole_way(report, nodes)
    add_survival(report)
    return report


def test_one_reachable_machine_is_named_and_its_loss_is_not_borne() -> None:
    report = report_of(a_node("clinic", TUNNEL), a_node("lab", []), a_node("city", DIRECT, "ByNobody"))
    assert (report["dependsOn"], report["spareMachines"], report["losses"]["stopBlocks"]) == ("clinic", 0, ["clinic"])
    assert report["survives"][:2] == [
        "only the loss of some machines",
        "the cluster depends on one reachable machine: while clinic is off, these reach nobody: city, lab",
    ]
    assert "--address HOST:443" in advice_for(report)[0]


@pytest.mark.parametrize(
    ("others", "needed"),
    [
        ([a_node("lab", []), a_node("city", SECOND)], ""),
        ([a_node("lab", []), a_node("city", SECOND, "ByNobody")], "clinic"),
        ([a_node("lab", []), a_node("city", DIRECT)], "clinic"),
        ([a_node("lab", DIRECT), a_node("city", DIRECT)], ""),
    ],
)
def test_only_a_second_tunnel_that_is_reached_ends_that(others: list[Obj], needed: str) -> None:
    report = report_of(a_node("clinic", TUNNEL), *others)
    assert report["dependsOn"] == needed
    assert needed or report["spareMachines"] == 1


def test_the_rules_name_the_inviter_and_each_other_reachable_machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    client = MagicMock()
    nodes = [a_node("clinic", TUNNEL), a_node("city", []), a_node("port", DIRECT), a_node("home", DIRECT, "ByNobody")]
    client().__enter__().list.return_value = {"items": nodes}
    monkeypatch.setattr(firewall, "BlockingClient", client)
    write_answers(tmp_path, OperatorAnswers(CHARTER, "clinic", "clinic.example:443", 100, "", organisation="clinic"))
    rules = firewall.rules_for(tmp_path, replace(LINE, host="[clinic.example]:443"))
    assert [tuple(rule.values()) for rule in rules] == [
        ("lab's machine, or its proxy", "clinic.example", [443], True),
        ("lab's machine", "203.0.113.7", [4001, 4002, 4003], False),
    ]


def test_the_shells_proxy_is_stored_for_root_and_other_lines_stay(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stored_proxy, "FILE", file := tmp_path / "veil-node")
    monkeypatch.setattr(os, "environ", {name: value for name, value in os.environ.items() if name not in PROXY})
    assert (stored_proxy.store_proxy(), file.exists()) == (False, False)

    file.write_text("# ours\nhttps_proxy=http://old.example:1\nLANG=C\n")
    os.environ.update(HTTPS_PROXY="lab:p@ss \"$x'#@proxy.example:3128", no_proxy=".lab.example, 10.0.0.0/8")
    assert [stored_proxy.store_proxy() for _ in range(2)] == [True, False]
    url = "http://lab:p%40ss%20%22%24x%27%23@proxy.example:3128"
    assert file.read_text() == f"# ours\nhttps_proxy={url}\nLANG=C\nHTTPS_PROXY={url}\nNO_PROXY=.lab.example,10.0.0.0/8\n"
    assert file.stat().st_mode & 0o077 == 0

    file.chmod(0o644)
    del os.environ["no_proxy"]
    assert (stored_proxy.store_proxy(), file.stat().st_mode & 0o077) == (False, 0)
