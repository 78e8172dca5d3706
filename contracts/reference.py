"""Writes docs/reference/contract.md: every function, event, error and role of the registry, from the artifact and the sources.

``make contracts`` runs it, and a test fails when the page is not what it would write.
"""

import json
import re
from pathlib import Path
from typing import Any

from veil.cluster.chain import reverts

ROOT = Path(__file__).parents[1]
SOURCES = ROOT / "contracts" / "src"
PAGE = ROOT / "docs" / "reference" / "contract.md"
_FUNCTION = re.compile(r"function (\w+)\(([^)]*)\)([^{};]*)[{;]")
_ROLE = re.compile(r'((?:    ///[^\n]*\n)*)    bytes32 public constant (\w+) = keccak256\("(\w+)"\);')
_LIMIT = re.compile(r"    uint\d+ public constant (\w+) = ([\w ]+);")

INTRODUCTION = """# The registry's contract

The registry is one proxy (ERC-1967, UUPS) in front of four contracts, VeilRegistry, VeilRegistryExtension, VeilRegistryStakes and
VeilRegistryOrganisations, because a contract's code is limited to 24,576 bytes. Callers see one address with all functions.
`make contracts` writes this page from the sources.

- Every event of the registry has four topics: its signature, `rv`, and two more. `head()` is a hash chain over all of them
  (`contracts/src/HeadChain.sol` has the formula). OpenZeppelin's own events (roles, pause, upgrades) are outside that chain, so the
  registry repeats them as `RoleChanged`, `RoleAdminSet`, `PauseChanged` and `CodeChanged`.
- While the registry is paused, every function that changes something reverts with `EnforcedPause`, except those for roles, pause,
  upgrades and validators. Reading still works. A guardian's pause also allows leaving, disputes, slashing and withdrawals.
- Amounts are in wei, periods and dates in seconds. A `peerID` is a raw Ed25519 public key, a `namespace` the upper 16 bytes of its
  objects' ids.
- What each operation costs: [gas.md](gas.md).
"""


def page() -> str:
    """The whole page."""
    registry = _artifact("VeilRegistry")
    abi = registry["abi"]
    source = "".join(file.read_text() for file in sorted(SOURCES.glob("*.sol")))
    items = [*_artifact("VeilCouncil")["abi"], *_artifact("VeilChannel")["abi"], *abi]
    errors = list({_signature(item): item for item in items if item["type"] == "error"}.values())
    parts = [INTRODUCTION, _roles(source), _functions(registry, source), _events(abi), _errors(errors), _limits(source)]
    return "\n".join([*parts, _beside("council", "VeilCouncil", source), _beside("channel", "VeilChannel", source), _governor()])


def _artifact(name: str) -> dict[str, Any]:
    value: dict[str, Any] = json.loads((ROOT / "contracts" / "artifacts" / f"{name}.json").read_text())
    return value


def _roles(source: str) -> str:
    rows = [("`DEFAULT_ADMIN_ROLE`", "May grant and revoke every role, upgrade, end a pause and pay out of the pool.")]
    rows += [(f"`{name}`", _comment(comment)) for comment, name, _ in sorted(_ROLE.findall(source), key=lambda found: found[1])]
    known = {row[0].strip("`") for row in rows}
    if known != set(reverts.ROLES):
        raise SystemExit(f"roles of the sources and of veil.cluster.chain.reverts differ: {known ^ set(reverts.ROLES)}")
    text = "A role's id is keccak256 of its name. `initialize` gives its argument all roles except `REQUESTER`. In a cluster of several\n"
    text += "organisations, give all except `GUARDIAN` to a timelock. You can create further roles to own namespaces (`setRoleAdmin`).\n"
    return "## Roles\n\n" + text + "\n" + _table(("role", "holders"), rows)


def _functions(artifact: dict[str, Any], source: str, level: str = "##") -> str:
    natspec = artifact["natspec"]
    who = {(name, _arity(arguments)): _callers(rest) for name, arguments, rest in _FUNCTION.findall(source)}
    writes, views = [], []
    for item in sorted((item for item in artifact["abi"] if item["type"] == "function"), key=lambda item: str(item["name"])):
        if item["name"].isupper():
            continue
        text = natspec.get(_signature(item), "")
        if item["stateMutability"] in ("view", "pure"):
            views.append((f"`{_call(item)}`", f"`{_names(item['outputs'])}`", text or "OpenZeppelin"))
        else:
            caller = who.get((item["name"], len(item["inputs"])), "")
            name = f"`{_call(item)}`" + (" payable" if item["stateMutability"] == "payable" else "")
            writes.append((name, caller, text or "OpenZeppelin"))
    return (
        f"{level} Functions that change something\n\n"
        + _table(("function", "required caller", "what"), writes)
        + f"\n{level} Functions that read\n\n"
        + _table(("function", "returns", "what"), views)
    )


def _callers(rest: str) -> str:
    roles = re.findall(r"onlyRole\((\w+)\)", rest)
    if roles:
        return f"`{roles[0]}`"
    return "members' operators" if "onlyMember" in rest else ""


def _events(abi: list[dict[str, Any]], level: str = "##") -> str:
    rows = []
    for item in sorted((item for item in abi if item["type"] == "event"), key=lambda item: str(item["name"])):
        topics = [part["name"] for part in item["inputs"] if part["indexed"]]
        data = [f"{part['type']} {part['name']}" for part in item["inputs"] if not part["indexed"]]
        ours = bool(topics) and topics[0] == "rv"
        rows.append((f"`{item['name']}`", f"`{', '.join(topics)}`" if topics else "", f"`{', '.join(data)}`" if data else "", "yes" if ours else "no"))
    return f"{level} Events\n\n" + _table(("event", "topics", "data", "in the chain of `head()`"), rows)


def _errors(abi: list[dict[str, Any]]) -> str:
    rows = []
    for item in sorted((item for item in abi if item["type"] == "error"), key=lambda item: str(item["name"])):
        meaning = reverts.meaning_of(item["name"])
        names = [f"<{part['name'] or part['type']}>" for part in item["inputs"]]
        text, kind = (meaning.message.format(*names), meaning.kind.__name__) if meaning else ("a deployment or upgrade is broken", "Refused")
        rows.append((f"`{_call(item)}`", text.replace("<", "*").replace(">", "*"), f"`{kind}`"))
    text = "The client turns each into an error of `veil.errors` and names the wrong argument, if there is one.\n\n"
    return "## Errors\n\n" + text + _table(("error", "means", "in Python"), rows)


def _limits(source: str) -> str:
    shared = dict(re.findall(r"^uint\d+ constant (\w+) = (\d+);", source, re.MULTILINE))
    limits = {name: shared.pop(value, value) for name, value in _LIMIT.findall(source)} | shared
    return "## Limits\n\n" + _table(("limit", "value"), [(f"`{name}`", value) for name, value in sorted(limits.items()) if "MAX" in name])


def _beside(title: str, contract: str, source: str) -> str:
    """A contract beside the registry, which not every cluster has."""
    artifact, text = _artifact(contract), f"{contract}. {_said_of(contract)}\n"
    return "\n".join([f"## The {title}\n", text, _functions(artifact, source, "###"), _events(artifact["abi"], "###")])


def _governor() -> str:
    """What the two contracts say of themselves."""
    text = "`veil registry deploy --governor` also deploys two contracts. They are OpenZeppelin's, with these settings.\n\n"
    rows = [(f"`{name}`", _said_of(name)) for name in ("VeilGovernor", "VeilVotes")]
    return "## Votes\n\n" + text + _table(("contract", "what"), rows)


def _said_of(contract: str) -> str:
    comment = re.search(rf"((?:///[^\n]*\n)+)contract {contract} ", (SOURCES / f"{contract}.sol").read_text())
    assert comment is not None
    return _comment(comment[1])


def _table(head: tuple[str, ...], rows: list[tuple[str, ...]]) -> str:
    lines = [head, tuple("---" for _ in head), *rows]
    return "".join("| " + " | ".join(cell.replace("|", "\\|") for cell in line) + " |\n" for line in lines)


def _call(item: dict[str, Any]) -> str:
    return f"{item['name']}({_names(item['inputs'])})"


def _names(parts: list[dict[str, Any]]) -> str:
    return ", ".join(f"{part.get('internalType', part['type']).removeprefix('enum ').removeprefix('struct ')} {part['name']}".strip() for part in parts)


def _signature(item: dict[str, Any]) -> str:
    return f"{item['name']}({','.join(_type(part) for part in item['inputs'])})"


def _type(part: dict[str, Any]) -> str:
    if not part["type"].startswith("tuple"):
        return str(part["type"])
    return "(" + ",".join(_type(inner) for inner in part["components"]) + ")" + part["type"].removeprefix("tuple")


def _arity(arguments: str) -> int:
    return len([argument for argument in arguments.split(",") if argument.strip()])


def _comment(text: str) -> str:
    return " ".join(line.strip().removeprefix("///").strip() for line in text.splitlines() if "@title" not in line).removeprefix("@notice ").strip()


if __name__ == "__main__":
    PAGE.write_text(page())
