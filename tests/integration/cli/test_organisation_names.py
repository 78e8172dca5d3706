"""An organisation's name stands for an account in every command, and is shown beside its accounts, on anvil."""

import ast
import asyncio
import inspect
import re
import sys
from collections.abc import Iterator
from typing import Any

import click
import pytest

from tests.integration.cli.members import Members
from veil.base.types import Generation
from veil.cli.accounts import SIGNATURE, NamedAccounts
from veil.cli.main import veil
from veil.cluster.chain.records import organisation_role, role_address
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.host.datasets.site import DatasetFiles
from veil.model.wire.objects import KINDS, object_id

pytestmark = pytest.mark.chain

CONTRACTS = {"registry governor --code", "registry upgrade --code", "registry upgrade --execute", "policy set --channel"}
"""These ask for a contract's address. `veil registry deploy` asks for accounts before any organisation exists."""

LOOKED_UP_LATER = {"dataset approve --owner", "dataset withdraw what"}
"""These take other words too, and have a test of their own."""


def commands(command: click.Command = veil, path: str = "") -> Iterator[tuple[str, click.Command]]:
    if not isinstance(command, click.Group):
        yield path.strip(), command
        return
    context = click.Context(command)
    for name in command.list_commands(context):
        yield from commands(command.get_command(context, name) or command, f"{path} {name}")


def asks_for_account(parameter: click.Parameter) -> bool:
    words = f"{parameter.name} {parameter.metavar}".lower()
    return parameter.type.name in ("address", "accounts", "signature") or "account" in words


async def test_every_command_takes_a_name_for_an_account_and_shows_it(members: Members) -> None:
    place, beta = members.place, members.founded["beta"].signer.address
    own = {beta, role_address(organisation_role(beta))}
    asking = 0
    for path, command in commands():
        for parameter in filter(asks_for_account, command.params):
            where = f"{path} {parameter.opts[0]}"
            if where in CONTRACTS | LOOKED_UP_LATER or path == "registry deploy":
                continue
            assert isinstance(parameter.type, NamedAccounts) or parameter.type is SIGNATURE, where
            assert any(other.name == "directory" and other.is_eager for other in command.params), where
            asking += 1
            context = click.Context(command)
            context.params["directory"] = place.home
            if parameter.type is SIGNATURE:
                assert await asyncio.to_thread(SIGNATURE.convert, "beta:0x01", parameter, context) == bytes.fromhex(
                    f"{beta[2:]}01"
                )
            elif where.endswith(" --from") and path != "policy set":
                continue  # one option, which all of them share
            else:
                accounts: Any = await asyncio.to_thread(parameter.type.convert, "beta", parameter, context)
                assert set(accounts if isinstance(accounts, tuple) else [accounts]) <= own, where
    assert asking > 40

    alpha = members.founded["alpha"]
    await alpha.chain.apply_object(KINDS["Namespace"], object_id("project", ""), Generation(0), b"")
    await members.run("alpha", "namespace rights grant project beta view")
    for name in ("alpha", "beta"):
        await members.run(name, "registry role grant REQUESTER beta")
    await members.run("alpha", "registry role grant REQUESTER beta --execute")
    await members.run("alpha", "registry role grant ARBITER gamma")
    accounts = [machine.signer.address for machine in members.founded.machines.values()]
    shown = 0
    for path, command in commands():
        required = [parameter.name for parameter in command.params if parameter.required]
        is_reading = re.fullmatch(
            r"(registry|organisation|policy|namespace|dispute|key) (\w+ )?(list|get|status|changes|votes)", path
        )
        if not is_reading or required not in ([], ["namespace"]):
            continue
        code, out, err = await place.veil(*path.split(), *["project"] * len(required), "--dir", str(place.home))
        assert code == 0, (path, err)
        for line in out.splitlines():
            if any(account in line for account in accounts):
                assert re.search(r"alpha|beta|gamma", line), (path, line)
                shown += 1
    assert shown >= 6

    for line in ("namespace rights grant project gamma view", "namespace rights revoke project beta view"):
        code, _, err = await place.veil(*line.split(), "--dir", str(place.home), *members.key("beta"))
        assert (code, f"{beta.lower()} (beta)" in err) == (1, True), err


def test_fields_are_printed_outside_an_event_loop() -> None:
    """Their names are looked up in a loop of their own."""
    for module in {sys.modules[command.callback.__module__] for _, command in commands() if command.callback}:
        for function in ast.walk(ast.parse(inspect.getsource(module))):
            if isinstance(function, ast.AsyncFunctionDef):
                assert not re.search(r"\b(print_fields|show_change|_show)\(", ast.unparse(function)), (module, function.name)


async def test_rights_go_to_all_nodes_and_a_namespace_to_the_whole_organisation(members: Members) -> None:
    first, second, beta = (members.founded[name] for name in ("alpha", "second", "beta"))
    await beta.chain.apply_object(KINDS["Namespace"], object_id("project", ""), Generation(0), b"")
    await members.place.refused(1, "no organisation has this name", "namespace", "rights", "grant", "project", "delta", "view")
    await members.run("beta", "namespace rights grant project alpha view edit")
    await members.run("beta", "namespace rights revoke project alpha edit")
    rights = (await members.place.node("namespace", "rights", "list", "project"))["rights"]
    assert rights == {first.signer.address: ["view"], second.signer.address: ["view"]}

    assert (await members.run("beta", "namespace rights transfer project alpha"))["state"] == "Offered"
    done = await members.run("second", "namespace rights transfer project alpha")
    assert done["owner"] == role_address(organisation_role(first.signer.address))


async def test_a_dataset_is_opened_and_closed_by_name(members: Members) -> None:
    place = members.place
    (place.home / "datasets.yaml").write_text(f"datasets: {{heart: {{path: {place.root}/heart, contact: office, owners: []}}}}")
    await place.node("dataset", "approve", "heart", "--owner", "alpha")
    await place.node("dataset", "approve", "heart", "--owner", members.founded["second"].signer.address)
    files = DatasetFiles(place.home, None)
    assert files.terms_of("heart").serves([role_address(organisation_role(members.founded["alpha"].signer.address))])
    await place.node("dataset", "withdraw", "heart", "alpha")
    assert not files.approvals.all()


async def test_former_accounts_lose_rights_and_approvals_by_name(members: Members) -> None:
    place, alpha, second = members.place, members.founded["alpha"], members.founded["second"].signer.address
    await members.founded["beta"].chain.apply_object(KINDS["Namespace"], object_id("project", ""), Generation(0), b"")
    (place.home / "datasets.yaml").write_text(f"datasets: {{heart: {{path: {place.root}/heart, contact: office, owners: []}}}}")
    (peer,) = [peer for peer in await alpha.chain.read("nodesOf", alpha.signer.address) if peer != alpha.identity.peer_id]
    await alpha.chain.remove_own_node(alpha.signer.address, peer)
    former_key, key = LocalSigner.generate(), LocalSigner.generate()
    for name, signer, offering in (("former", former_key, "alpha"), ("present", key, "former")):
        await place.chain.fund(signer.address)
        signer.save(place.root / name)
        await members.run(offering, f"organisation set-key alpha {signer.address}")
        await members.run(name, f"organisation set-key alpha {signer.address}")
    gamma = members.founded["gamma"].signer.address
    for account in (second, former_key.address, gamma):
        await members.run("beta", f"namespace rights grant project {account} view")
        await place.node("dataset", "approve", "heart", "--owner", account)

    await members.run("beta", "namespace rights revoke project alpha view")
    assert (await place.node("namespace", "rights", "list", "project"))["rights"] == {gamma: ["view"]}
    await place.node("dataset", "withdraw", "heart", "alpha")
    assert [approval.owner for approval in DatasetFiles(place.home, None).approvals.all()] == [gamma.lower()]


async def test_a_role_is_taken_from_the_account_that_holds_it(members: Members) -> None:
    first, second = (members.founded[name].signer.address for name in ("alpha", "second"))

    async def change(line: str) -> Any:
        for name in ("alpha", "beta"):
            await members.run(name, f"registry role {line}")
        return await members.run("alpha", f"registry role {line} --execute")

    revoking = ("registry", "role", "revoke", "REQUESTER", "alpha", *members.key("beta"))
    await members.place.refused(1, "no account of that organisation", *revoking)
    await change(f"grant REQUESTER {second}")
    await change("grant REQUESTER alpha")
    await members.place.refused(1, second, *revoking)
    await change(f"revoke REQUESTER {first}")
    assert (await change("revoke REQUESTER alpha"))["account"] == second
    assert not await members.founded["alpha"].chain.has_role("REQUESTER", second)
