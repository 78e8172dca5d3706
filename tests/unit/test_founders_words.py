"""No message sends a founder to an administrator, whom a founded cluster lacks.

A text that names one, or a command that a founded cluster refuses, also names the vote or the founded cluster.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

from tests.syntax import nodes_of

ROOT = Path(__file__).parents[2] / "veil"

ADMINISTRATORS = re.compile(
    r"[aA]dministrator|holder of KEY_ADMIN|a proposer|veil (node (approve|register|reassign)|registry (deploy|propose))\b"
)
FOUNDERS = re.compile(r"vote|majority|founded cluster")

OTHER_ADMINISTRATORS = {
    "api/signin/": "of an identity provider",
    "client/callback.py": "of an identity provider",
    "secrecy/access/authorizer.py": "of the user's organisation",
    "cli/diagnosis/node_checks.py:plugin": "of a Kubernetes cluster",
    "client/command_line/check_results.py": "of a Kubernetes cluster",
    "features/kubernetes_member/": "of a Kubernetes cluster",
    "features/virtual_node/": "of a Kubernetes cluster",
}
NEVER_READ_BY_FOUNDERS = {
    "cli/diagnosis/home_checks.py": "`veil doctor` rewords it",
    "cli/diagnosis/sealing_checks.py": "`veil doctor` rewords it",
    "cli/diagnosis/timelock_checks.py": "`veil doctor` rewords it",
    "cli/diagnosis/update_checks.py": "`veil doctor` rewords it",
    "cli/nodes/init.py": "founders run `veil found` or `veil join`",
    "cli/nodes/node.py:veil node": "`veil node register` and `approve`",
    "cli/nodes/node.py:squatter": "`veil node register`",
    "cli/nodes/node.py:registered node": "`veil node approve`",
    "cli/nodes/node_accounts.py": "a founded cluster has no Pending or unproven node",
    "cluster/chain/reverts.py:veil node register": "a founded cluster has no Pending or unproven node",
    "node/conditions/checks.py:waits for": "a founded cluster has no Pending or unproven node",
    "cluster/chain/governance/upgrades.py": "about a role of the contract, or a registry without a timelock",
    "cluster/chain/reverts.py:no council": "it says that the cluster is not founded",
    "node/founding/answers.py": "it says that the cluster is not founded",
    "node/founding/approval.py": "it says that the cluster is not founded",
}
"""A key is the start of a path, and after a colon a part of the text."""


def texts_in(source: str) -> Iterator[str]:
    """Yields the strings of a module, without docstrings."""
    nodes = nodes_of(source)
    left_out = {node.value for node in nodes if isinstance(node, ast.Expr)}
    left_out |= {part for node in nodes if isinstance(node, ast.JoinedStr) for part in node.values}
    for node in nodes:
        if isinstance(node, ast.Constant | ast.JoinedStr) and node not in left_out:
            yield ast.unparse(node)


def test_a_text_that_names_an_administrator_is_right_for_founders_too() -> None:
    exceptions = (OTHER_ADMINISTRATORS | NEVER_READ_BY_FOUNDERS).keys()
    used = set()
    for path in ROOT.rglob("*.py"):
        file, source = str(path.relative_to(ROOT)), path.read_text()
        for text in texts_in(source) if ADMINISTRATORS.search(source) else ():
            if ADMINISTRATORS.search(text) and not FOUNDERS.search(text):
                keys = {key for key in exceptions if file.startswith(key.partition(":")[0]) and key.partition(":")[2] in text}
                assert keys, f"{file}: {text}: write `a vote or an administrator`"
                used |= keys
    assert used == exceptions, "remove the exceptions that no text needs"
