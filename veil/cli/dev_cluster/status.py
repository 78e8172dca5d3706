"""Shows the parts of a development cluster, for people and for scripts."""

import json
import sys
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.output.terminal import BoxedTable, StyledText, TerminalWriter
from veil.cli.dev_cluster.layout import ORGANISATIONS, Layout, NodeRecord
from veil.cli.dev_cluster.processes import is_alive


def status_of(layout: Layout) -> dict[str, Any]:
    """Returns what `-o json` prints. ``chain`` is anvil, or the founder's part of the members' chain. Raises NotFound."""
    record = layout.existing()
    pids = {process.role: process.pid for process in record.processes if is_alive(process)}
    if layout.has_members_chain:
        kind = "members"
        role = f"{ORGANISATIONS[0]}/chain"
    else:
        kind = "anvil"
        role = "chain"
    return {
        "directory": str(layout.root),
        "founded": layout.is_founded,
        "runtime": record.runtime,
        "kubeconfig": str(layout.kubeconfig),
        "chain": {
            "kind": kind,
            "rpc": record.rpc_url,
            "contract": record.contract,
            "block": record.contract_block,
            "pid": pids.get(role),
        },
        "nodes": [_node(layout, node, record.runtime, pids) for node in record.nodes],
        "organisations": [_organisation(layout, name) for name in ORGANISATIONS] if layout.is_founded else [],
    }


def _organisation(layout: Layout, name: str) -> dict[str, Any]:
    return {"name": name, "namespace": name, "kubeconfig": str(layout.node(name) / "kubeconfig"), "nodes": [name]}


def _node(layout: Layout, node: NodeRecord, runtime: str, pids: dict[str, int]) -> dict[str, Any]:
    directory = Path(node.directory)
    endpoint = directory / "endpoint.json"
    endpoint_fields = json.loads(endpoint.read_text()) if presence.exists(endpoint) else {}
    own_pids = {role.split("/", 1)[1]: pid for role, pid in pids.items() if role.startswith(f"{node.name}/")}
    if "node" in own_pids:
        own_pids |= endpoint_fields.get("pids", {})
    socket = str(layout.containerd(node.name) / "containerd.sock") if runtime == "containerd" else ""
    return {
        "name": node.name,
        "peerID": node.peer_id,
        "operator": node.operator,
        "directory": node.directory,
        "api": endpoint_fields.get("api", ""),
        "socket": str(directory / "api.sock"),
        "pids": own_pids,
        "runtime": {"kind": runtime, "socket": socket, "namespace": "veil" if runtime == "containerd" else ""},
    }


def show(state: dict[str, Any]) -> None:
    """Prints the result of :func:`status_of` as a table."""
    terminal = TerminalWriter(sys.stdout)
    table = BoxedTable(f"cluster in {state['directory']} ({state['runtime']})", ("NODE", "PEER", "API", "RUNNING"), unwrapped=3)
    for node in state["nodes"]:
        running = ", ".join(sorted(node["pids"])) or StyledText("nothing", "red")
        table.add_row(node["name"], "…" + node["peerID"][-8:], node["api"], running)
    terminal.table(table)
    stopped = [] if state["chain"]["pid"] else [StyledText(" not running", "red")]
    terminal.line(f"chain {state['chain']['rpc']}  registry {state['chain']['contract']}", *stopped)
    for organisation in state["organisations"]:
        terminal.line(f"as {organisation['name']}: export VEIL_KUBECONFIG={organisation['kubeconfig']}", soft_wrap=True)
    layout = Layout(Path(state["directory"]))
    if stopped or not all(service in node["pids"] for node in state["nodes"] for service in layout.services):
        terminal.line(f"`{layout.command('start')}` brings back what does not run")
    else:
        terminal.line(f"kubectl --kubeconfig {state['kubeconfig']} get workloads")
