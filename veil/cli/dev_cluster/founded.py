"""Creates a founded development cluster: it runs the eight commands of three organisations, and passes on the six words.

The commands run as they do for operators, each in its own process. So this cluster follows every change of `veil found` and
`veil join`, and differs only by the settings that let three machines share a host.
"""

import json
import re
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass

from veil.base.identity import peer_id_in, peer_id_text
from veil.base.processes import subprocesses
from veil.base.processes.child import OUTSIDE, environment
from veil.base.settings.loading import load_settings
from veil.base.types import Address
from veil.cli.dev_cluster.access import give_access, say_how_to_go_on
from veil.cli.dev_cluster.anvil import FUNDS_ETHER, start_anvil
from veil.cli.dev_cluster.layout import ORGANISATIONS, ClusterRecord, Layout, NodeRecord
from veil.cli.dev_cluster.needed import check_new_cluster
from veil.cli.dev_cluster.nodes import make_containerds, wait_ready
from veil.cli.dev_cluster.processes import record_of
from veil.cli.dev_cluster.settings import DevPlan, address_of, shared_host
from veil.cli.dev_cluster.steps import Steps
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.members_chain.programs.install import FOLDERS, install_programs, missing_programs
from veil.errors import NodeUnavailable

CLUSTER = "research"
WORTH_SHOWING = r"waiting: .*\b(keys|pads|block)\b|VEIL_STRANGERS_AS_ROOT"
"""Matches the progress of long waits, and the warning of a kernel on which guests are refused."""

LENT = "50%,disk=4Gi"
"""Each machine lends the proposed half, but little disk, because all three reserve theirs on one host."""

LAST_LINES = 8
"""How many lines of a failed command's standard error the error repeats."""


async def up_founded(layout: Layout, plan: DevPlan, steps: Steps) -> None:
    """Founds a cluster in ``layout``. Raises ConfigInvalid if one is there, and NodeUnavailable if a command fails."""
    check_new_cluster(layout, plan, steps)
    if not plan.uses_anvil and missing_programs():
        steps.note("the members' chain needs geth and CometBFT; `--chain anvil` does without them")
        install_programs(steps.note)
    nodes = [NodeRecord(name=name, peer_id="", operator="", directory=str(layout.node(name))) for name in ORGANISATIONS]
    record = ClusterRecord(runtime=plan.runtime, nodes=nodes)
    layout.root.mkdir(parents=True, exist_ok=True)
    layout.save(record)
    for name in ORGANISATIONS:
        layout.node(name).mkdir(parents=True, mode=0o700)
    if plan.uses_anvil:
        with steps.step("anvil stands in for the members' chain"):
            await start_anvil(layout, record)
    await make_containerds(layout, record, steps)
    await _found(_Terminals(layout, record, plan, steps), steps)
    record = _complete_record(layout)
    for node in record.nodes:
        with steps.step(f"{node.name} ready"):
            await wait_ready(record, node)
    give_access(layout, layout.node(ORGANISATIONS[0]), steps)
    say_how_to_go_on(layout, steps)


async def _found(terminals: _Terminals, steps: Steps) -> None:
    founder, *joiners = ORGANISATIONS
    members = ORGANISATIONS
    with steps.step(f"{founder}$ veil found {CLUSTER}"):
        await terminals.run(founder, "found", CLUSTER, "--organisation", founder, *terminals.machine_options(founder))
    for name in joiners:
        with steps.step(f"{founder}$ veil invite {name}"):
            line = json.loads(await terminals.run(founder, "invite", name, "-o", "json"))["invitation"]
        approvers = members[: members.index(name)]
        if name == joiners[-1]:
            steps.note("once the last founder is in, the three make their keys together, which takes minutes")
        with steps.step(f"{name}$ veil join, approved by {' and '.join(approvers)}"):
            await terminals.run(name, "join", line, "--yes", *terminals.machine_options(name), approvers=approvers)


@dataclass(frozen=True, slots=True)
class _Terminals:
    """Runs the organisations' commands, and does what these ask of people. Their standard error goes to one log."""

    layout: Layout
    record: ClusterRecord
    plan: DevPlan
    steps: Steps

    def machine_options(self, name: str) -> list[str]:
        chain = ["--rpc", self.record.rpc_url] if self.plan.uses_anvil else []
        return ["--address", address_of(self.layout, ORGANISATIONS.index(name) + 1), "--no-systemd", "--lend", LENT, *chain]

    async def run(self, name: str, *arguments: str, approvers: Sequence[str] = ()) -> str:
        """Returns the output of `veil` on the machine ``name``. Raises NodeUnavailable."""
        process = await subprocesses.start(
            *(sys.executable, "-m", "veil", *arguments, "--dir", str(self.layout.node(name))),
            env=self._variables(name),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
        assert process.stderr is not None
        screen = []
        log = self.layout.root / "founding.log"
        try:
            self.record.put(record_of(f"{name}/command", process.pid))
            self.layout.save(self.record)
            async for raw in process.stderr:
                screen.append(line := raw.decode(errors="replace").rstrip())
                with log.open("a") as file:
                    print(f"{name}: {line}", file=file)
                await self._answer(name, line, approvers)
            output, _ = await process.communicate()
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        if process.returncode:
            raise NodeUnavailable(
                "\n  ".join([f"`veil {arguments[0]}` failed for {name}:", *screen[-LAST_LINES:]]),
                hint=f"see {log}; then give the same command with --replace, or run `{self.layout.command('down')}`",
            )
        return output.decode()

    async def _answer(self, name: str, line: str, approvers: Sequence[str]) -> None:
        if words := re.fullmatch(r"words: (.+)", line):
            for approver in approvers:
                await self.run(approver, "approve", name, "--words", words[1])
        elif account := re.search(r"ether or more to (0x\w{40})", line):
            await DevChain(self.layout.chain).fund(Address(account[1]), FUNDS_ETHER)
        elif re.search(WORTH_SHOWING, line):
            self.steps.note(line)

    def _variables(self, name: str) -> dict[str, str]:
        """Returns a command's environment. It has another HOME, so that it leaves the user's default kubeconfig alone."""
        settings = shared_host(self.layout, self.plan, name, ORGANISATIONS.index(name) + 1)
        if self.plan.uses_anvil:
            settings["VEIL_FINALITY"] = "latest"  # as on the members' chain
        return {**environment(*OUTSIDE, FOLDERS), "HOME": str(self.layout.root), **settings, **self.plan.settings(name)}


def _complete_record(layout: Layout) -> ClusterRecord:
    """Records what the commands have made."""
    record = layout.existing()
    settings = load_settings(layout.node(ORGANISATIONS[0]), {})
    record.rpc_url = settings.rpc_urls[0]
    record.contract = settings.contract
    record.contract_block = settings.contract_block
    for node in record.nodes:
        node.peer_id = peer_id_text(peer_id_in(layout.node(node.name) / "peer.key"))
        node.operator = LocalSigner.load(layout.node(node.name) / "operator.key").address
    layout.save(record)
    return record
