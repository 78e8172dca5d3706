"""A lender's commands show its guests and its hours, and change nothing of a guest."""

import csv
import json
from dataclasses import replace
from pathlib import Path

import pytest

from tests.browser.sample import Roles, Use
from tests.doubles.api import FakeNode
from tests.doubles.lending import SampleUsage, a_guest
from tests.unit.cli.invocation import Veil
from veil.api.guests import GUEST, WithGuests
from veil.base.types import LABEL_BORROWER, Address, Secret
from veil.client.api import ApiClient
from veil.client.blocking import unix_config
from veil.client.kinds import PODS
from veil.client.kubeconfig import write

NAMES = ["=1+1", "007", "1e5", "lab", "march-1", "true"]


@pytest.fixture
async def lender(served: FakeNode, veil: Veil, tmp_path: Path) -> Veil:
    """Its first argument is the user's role."""
    served.give(usage=SampleUsage(*(("lent", name) for name in NAMES)), use=Use(), authenticators=(Roles(),))
    await served.server.listen_unix(socket := tmp_path / "s")
    served.store.put(a_guest("train", "lab", "study"))
    served.logs.lines["train-1-0"] = [b"epoch 1\n"]

    def run(role: str, line: str):
        write(tmp_path / "config", {"test": replace(unix_config(socket), token=Secret(role.encode()))}, "test")
        return veil(*line.split())

    return run


async def test_a_guest_is_shown_with_its_borrower_and_cannot_be_entered(lender: Veil) -> None:
    for line in ("get instances -A", "get pods -n study", "get pod train-1-0 -n study", "top -A"):
        header, row = (await lender("view", line)).out.splitlines()
        assert (header.split()[-1], row.split()[-1], "train-1-0" in row) == ("BORROWER", "lab", True)
        assert "Running" not in (await lender("admin:default", line)).out
    for line in ("describe instance train-1-0 -n study", "why train-1-0 -n study"):
        assert (ran := await lender("view", line)).code == 0, ran
    for line in ("exec -n study train-1-0 -- sh", "restart -n study train-1-0", "delete -n study pod train-1-0"):
        refused = await lender("cluster-admin", line)
        assert (refused.code, "veil node evict train-1-0 -n study" in refused.err) == (1, True), refused


async def test_only_those_who_look_after_datasets_read_as_the_site(lender: Veil, served: FakeNode, tmp_path: Path) -> None:
    for role, for_site in (("cluster-admin", True), ("admin", False)):
        assert (await lender(role, "logs train -n study")).out == "epoch 1\n"
        assert served.logs.asked[-1][1].for_site is for_site
    await served.server.listen_guest(socket := tmp_path / "g", Address("0x1"), lambda obj: True)
    async with ApiClient(unix_config(socket)) as researcher:
        assert not (await researcher.list(PODS, "study"))["items"]
        served.store.put(a_guest("train", "lab", "study") | {"kind": "Instance"})
        assert [piece async for piece in researcher.logs(PODS, "train-1-0", "study")]
    assert not served.logs.asked[-1][1].for_site


async def test_a_watch_has_one_instance_while_its_node_begins_and_ceases_to_coordinate_it(served: FakeNode) -> None:
    store, guest = served.store, a_guest("train", "lab")
    events = WithGuests(store, sees_guests=True).watch("Instance", store.resource_version)
    for change, expected in (
        (lambda: store.put(guest), "ADDED"),
        (lambda: store.put(a_guest("train", "forged", "lab") | {"kind": "Instance"}), "MODIFIED"),
        (lambda: store.delete("Instance", "lab", "train-1-0"), "MODIFIED"),
        (lambda: store.delete(GUEST, "lab", "train-1-0"), "DELETED"),
    ):
        change()
        event = await anext(events)
        assert (event.type, event.object["kind"], event.object["metadata"]["labels"][LABEL_BORROWER]) == (
            expected,
            "Instance",
            "lab",
        )


async def test_usage_has_three_forms_and_names_what_is_missing(lender: Veil) -> None:
    table, as_json, as_csv = [await lender("node-operator", f"usage --since 1h -o {form}") for form in ("table", "json", "csv")]
    assert table.out.splitlines()[1].split()[3:] == ["2.000", "0", "10.00"]
    assert {row["organisation"]: row["memoryGiBHours"] for row in json.loads(as_json.out)["lent"]} == dict.fromkeys(NAMES, 2)
    rows = {row["organisation"]: float(row["diskGiBHours"]) for row in csv.DictReader(as_csv.out.splitlines())}
    assert rows == dict.fromkeys(["'=1+1", "'007", "'1e5", "lab", "'march-1", "'true"], 10)
    assert all("hours of lisbon after" in ran.err for ran in (table, as_json, as_csv))
    assert "cannot list" in (await lender("admin", "usage")).err
    assert "neither a duration nor a date" in (await lender("node-operator", "usage --since monday")).err
