"""Turns what a node's API says of its health into results with advice. It is pure: objects in, results out.

The node judges itself (:mod:`veil.node.conditions.health`) and its conditions are the truth. This module words them for an
operator. Only the node that is asked has its own conditions, so the Node object that has them is the one that answered.
"""

from collections.abc import Iterator, Sequence

from veil.base.types import Obj
from veil.cli.diagnosis.dealer_checks import of_dealers
from veil.cli.released.open_marks import ROTATE, SHOWS_ORDER
from veil.client.command_line.check_results import ADD_RIGHT, SEE_GUARD, CheckResult, Level
from veil.cluster.chain.endpoints import finality
from veil.cluster.mesh.addresses import HOW_TO_BE_DIALLED
from veil.errors import ConfigInvalid, Untrusted
from veil.model.manifest.values.conditions import StatusCondition, conditions_of
from veil.model.released import sentences
from veil.model.wire.compatibility import OLDEST_PEER, release_of, version_text

ADVICE = {
    "Registered": "have the node registered and approved",
    "ChainSynced": "check that the RPC endpoints (VEIL_CHAIN_RPC) answer and their blocks advance; HeadMismatch: use others",
    "BlocksCome": "start each silent machine, or its service veil-chain. If one is lost for good, all others run `veil chain "
    "recover`. On an outside chain, ask its operators or use another RPC endpoint (docs/how-to/work-with-a-machine-off.md)",
    "ChainEndpointsAgree": "remove the named RPC endpoint from VEIL_CHAIN_RPC, or add a third one to find the wrong one",
    "BlocksFinal": finality.HINT,
    "Funded": "send ether to the account that the message names",
    "MeshJoined": "check this node's network and firewall, VEIL_LIBP2P_LISTEN and VEIL_LIBP2P_BOOTSTRAP",
    "Dialled": "open the port in the firewalls of this machine and its network; where others know the machine by another address "
    "(NAT, most clouds), forward the port and name that address in VEIL_LIBP2P_ANNOUNCE. Until then others relay",
    "KeysReady": "start members that have the epoch's blobs; if there is no epoch, `veil status` names the founders "
    "that it waits for, or outside a founded cluster an administrator holds a key ceremony. Until the first epoch, workloads run "
    "only on their owner's nodes, and only from least version 0.10.0",
    "KeyHolders": "rotate the keys with another committee (docs/how-to/hold-a-ceremony.md), which the nodes of a founded "
    "cluster do by themselves once a holder has left: with fewer holders a wrong decryption goes unnoticed, and below the "
    "threshold nothing is placed on other organisations' nodes",
    "NextKeysReady": "do not activate the next epoch yet; check that a running node has its blobs, and see FheReady",
    "FheReady": "see the node's log for what the evaluator printed",
    "BudgetLeft": "rotate the keys soon, unless KeysRenewed shows a renewal (docs/how-to/rotate-keys.md): once they are spent, "
    "nothing is placed on other organisations' nodes",
    "ViewComplete": "start the nodes that it names, or remove those that are gone for good. If it names this node or the chain, "
    "see docs/internals/storage.md",
    "LimitsKept": "if you disagree, have a vote or an administrator set it back, or leave before then: `veil node leave`",
    "JournalWritable": "free the disk of the node's directory, check that it is mounted for writing",
    "NotRolledBack": "take back again what you took back since, then delete rolled-back.log in the node's directory: "
    "docs/how-to/look-after-a-node.md#if-a-machine-was-rolled-back",
    "ClockRight": "set the machine's clock (NTP); if it is right, use another RPC endpoint",
    "DiskFree": "free disk where containerd keeps images and containers; the node removes unused images from 85 % on",
    "MemoryFree": "set memory limits for containers, or add memory to this machine",
    "PidsFree": "see which container has so many threads (`ps -eLf`), or raise kernel.pid_max",
    "LimitsEnforced": "remove cgroup_disable= and swapaccount=0 from the kernel's command line, and let the node write to "
    "/sys/fs/cgroup; restart a container that alone is named; if containers use more memory than the node offers, evict some",
    "GuestDiskFixed": "install xfsprogs, load the modules loop and xfs, and run the node as root with containerd and overlayfs",
    "GpusReady": "install the libraries of NVIDIA's driver (libnvidia-ml.so.1), as new as its kernel module; see nvidia-smi",
    "NetworkGiven": "these Pods run until their next restart; allow it (VEIL_HOST_PORTS, VEIL_HOST_NETWORK), "
    "or have their owners select nodes that do",
    "ServicesReady": "see services.log in the node's directory; another program may have port 7953 at all addresses",
    "TunnelOpen": "see sites.log and services.log in the node's directory",
    "SitesReady": "see sites.log in the node's directory",
    "ImagesGiven": "these Pods run until their next restart; list the registries in VEIL_REGISTRY_HOSTS to let every "
    "namespace use their images",
    "Isolated": "check that nft works on this machine (`nft list ruleset`); until then others' Pods get no network here",
    "DatasetsReady": "run `veil dataset list` on the node, and check that nft works (docs/how-to/offer-a-dataset.md)",
    "RestartsPossible": "these Pods run until their next restart; list their paths in VEIL_HOST_PATHS and what runs them in "
    "VEIL_RUNTIMES, allow what they share with the machine (VEIL_HOST_PID, VEIL_HOST_IPC), or have their owners move them",
    "SignaturesReady": "install cosign 3.0.4 or later in the node's PATH; for a trusted root, start the node on which `veil "
    "policy trust-signer` was run. Until then this node accepts no replicas",
    "OnDuty": "wait until its hours (VEIL_HOURS) begin, or change them; meanwhile others run its replicas",
    "RuntimeReady": "start containerd; check VEIL_CONTAINERD_SOCKET and that the node may open it",
    "RightsGiven": ADD_RIGHT,
    "RoomHeld": "run `veil doctor` in the node's pod, and `kubectl describe pods --selector veil.dev/role=placeholder`",
    "Guarded": SEE_GUARD,
    "Working": "see the node's log for the whole error, and report it; the node keeps running and tries again",
    "ControllersRunning": "see controllers.log in the node's directory",
    "Reachable": "is the node running, and does its machine reach this one?",
}
"""Holds what to do about a condition that is False."""

ADVICE_BY_REASON = {
    "OtherOperator": "start the node with the operator's key, in its operator.key or named by VEIL_OPERATOR_KEYSTORE",
    "ClassUnreachable": "let other members evaluate, or hold a ceremony with another committee",
    "EvaluatorMissing": "run `veil evaluator install` on the node's machine; it then begins to evaluate within five minutes",
    "EvaluatorAway": "wait; if it stays so, see the node's log for what the evaluator printed: it needs memory",
    "EpochNotAccepted": "ask the ceremony's dealers for the digest. If it is another, agree to nothing and warn the other "
    "operators (docs/how-to/hold-a-ceremony.md)",
    "NoNotice": "update all nodes, then have a vote or an administrator run "
    "`veil policy set --least-version 0.8.0 --notice-s 259200`",
    "RenewalWaits": "do what the message says, or call the operator that it names; the renewal then goes on by itself",
    "KeyAdminNeeded": "have a vote or a holder of KEY_ADMIN run the command in the message",
    "RenewalStopped": "settle the cause, then run `veil key renewal on` again or hold a ceremony (docs/how-to/rotate-keys.md)",
    "EpochMissing": "see KeysReady",
    "NotPublished": HOW_TO_BE_DIALLED,
    "MarkedDown": "is the node running? It comes back by itself once it sees most members; nothing is placed on it until then",
    "GuestDiskFailed": "no new guest comes meanwhile; free disk or lend less. After an I/O error the node mounts it again: "
    "end your own programs that use share/. If the mount fails, see `dmesg`, stop the node, unmount share/ if it is mounted, and "
    "run `xfs_repair` on that file",
    "GuestsOnHostDisk": "they began before the share, or the node's log says why a claim did not move; ask their owners to "
    "stop and start them, or drain the node",
    "NoCdiFile": "install NVIDIA's Container Toolkit, and run `nvidia-ctk cdi generate --output=/var/run/cdi/nvidia.yaml` "
    "(docs/how-to/use-gpus.md)",
    "CdiInvalid": "write that file again with its vendor's tool, correct it or remove it (docs/how-to/use-gpus.md)",
    "NftMissing": "install nftables; until then others' Pods get no network here, and this operator's share a bridge",
    "HaproxyMissing": "install haproxy; until then this machine serves no Ingress and no tunnel",
    "CertificateInvalid": "correct those files; the tunnel keeps its last certificate, and reads them again by itself",
    "SitePortTaken": "stop the program that uses the port, or set VEIL_SITE_PORTS and forward the ports at the router",
    "NodesClosed": "Pods here do not reach those of these nodes by name: have their operators let this machine connect to "
    "that TCP port (VEIL_SERVICES_LISTEN), in the firewall and at the router",
    "OldLinks": "these Pods reach each other, and all that this machine reaches, until they are replaced: run "
    "`veil rollout restart`, or drain the node",
    "LoginNotShared": "nothing, if these images are public; else set VEIL_REGISTRY_CREDENTIALS_SHARED=yes, or have their owners "
    "bring a login (docs/how-to/run-a-workload.md)",
    "Trying": "wait: the trial takes some seconds",
    "NotEnforced": "nothing, if this node is for your own work alone; else ask the cluster's administrators for such a plugin",
    "ClusterReachable": "add these networks to the chart's value network.closed, and run `helm upgrade`",
    "GateImageUnusable": "name a public image with Python in the chart's value gateImage, and run `helm upgrade`",
    "TrialNotFinished": "see the node's log, and `kubectl get events`; the node tries again",
    "JournalLost": "rotate the keys: a key share works only with the journal that accepted it",
    "SealingKeyMissing": "put the file that `veil key classes` made into sealing-keys/ of this node's directory and restart the "
    "node; if it is lost, rotate the keys",
    "ShareInvalid": "rotate the keys, without the dealer that the message names",
}
"""Holds the advice for conditions that have several reasons to be False."""

_UNTRUSTED_CLASSES: tuple[type[Untrusted], ...] = (Untrusted, *Untrusted.__subclasses__())
_UNTRUSTED = tuple(kind.__name__ for kind in _UNTRUSTED_CLASSES)
_DIALLED = "Dialled"
_DISPENSABLE = (
    _DIALLED,
    "GuestDiskFixed",
    "KeyHolders",
    "KeysRenewed",
    "LimitsKept",
    "LimitsEnforced",
    "NotRolledBack",
    "ViewComplete",
)
"""A node still does its work if one of these conditions is False, so they only cause a warning."""

_IN_CLUSTER = "RoomHeld"
"""Only a node that runs in a Kubernetes cluster has this condition."""
_ISOLATED = "Isolated"

_PARTIAL_REASONS = ("BySome", "LoginNotShared", "NoCdiFile", "NoNotice")
"""With these reasons a condition is True, but still needs attention."""

_REACHABLE = "Reachable"
_ELIGIBLE = "Eligible"
"""The registry gives every node this condition. For the node that answered, ``Registered`` says what it means."""

_OWN = "Registered"
"""A node writes this condition on its own object only."""


def own_node(nodes: Sequence[Obj]) -> Obj | None:
    """Returns the Node object of the node that answered; None while the registry does not have it under its name."""
    return next((node for node in nodes if _OWN in _conditions(node)), None)


def findings(nodes: Sequence[Obj]) -> Iterator[CheckResult]:
    """Yields all checks that follow from the node's own list of Nodes."""
    own = own_node(nodes)
    if own is None:
        yield CheckResult(_OWN, Level.FAIL, "the registry does not have the node that answered under its name", ADVICE[_OWN])
    else:
        yield from _check_conditions(own)
        yield from _check_epoch(own, nodes)
    yield from _of_others(nodes, own)


def of_next_epoch(epochs: Sequence[Obj], nodes: Sequence[Obj]) -> Iterator[CheckResult]:
    """Yields a warning if the prepared epoch has doubtful dealers: they can read demands once nodes accept it."""
    for spec in (epoch["spec"] for epoch in epochs if epoch["status"]["phase"] == "Next" and "mode" in epoch["spec"]):
        message, todo = of_dealers(spec, nodes)
        if todo:
            yield CheckResult(
                "NextKeyDealers",
                Level.WARN,
                f"nodes encrypt for the next epoch once they accept it, and {message}",
                f"if the members have not agreed to that, have it withdrawn: `veil key retire {spec['epoch']}`",
            )


def _check_conditions(own: Obj) -> Iterator[CheckResult]:
    """Yields a result for each of the node's own conditions.

    A node in a Kubernetes cluster is meant to dial out only, and runs its operator's work even where it cannot isolate.
    """
    in_cluster = _IN_CLUSTER in _conditions(own)
    for kind, entry in _conditions(own).items():
        if kind in (_REACHABLE, _ELIGIBLE):
            continue
        message = str(entry.get("message") or "")
        summary = f"{entry.get('reason', '')}: {message}" if message else str(entry.get("reason", ""))
        if entry["status"] == "True" and entry.get("reason") not in _PARTIAL_REASONS:
            yield CheckResult(kind, Level.OK, summary)
        elif in_cluster and (kind, entry.get("reason")) == (_DIALLED, "NotPublished"):
            yield CheckResult(kind, Level.OK, "NotPublished: a node in a Kubernetes cluster dials out only")
        elif in_cluster and kind == "RuntimeReady":
            yield CheckResult(
                kind, Level.FAIL, summary, "run `veil doctor` in the node's pod, which asks the cluster's API server"
            )
        else:
            level = Level.WARN if kind in _DISPENSABLE or (in_cluster and kind == _ISOLATED) else Level.FAIL
            error_class = entry.get("errorClass") or sentences.error_class_in(message)
            reason = str(entry.get("reason"))
            todo = _advice(kind, reason, error_class)
            yield CheckResult(kind, level, summary, todo, error_class in _UNTRUSTED, reason, error_class)


def _advice(kind: str, reason: str, error_class: str) -> str:
    if kind == "ChainSynced" and error_class == ConfigInvalid.__name__:
        return "correct that setting in node.env, and restart the node"
    return ADVICE_BY_REASON.get(reason) or ADVICE.get(kind, "see the node's log")


def _check_epoch(own: Obj, nodes: Sequence[Obj]) -> Iterator[CheckResult]:
    """Yields what is public of the key epoch that the node works with."""
    epoch: Obj = (own.get("status") or {}).get("keyEpoch") or {}
    if not epoch:
        return
    key_holders = (
        "one node holds the whole key"
        if epoch["mode"] == "designated"
        else f"{epoch['threshold']} of {epoch['committee']} decrypt"
    )
    message = f"epoch {epoch['epoch']}, parameter set {epoch['parameters']}, {key_holders}"
    if fewest_organisations := epoch.get("organisationsToDecrypt"):
        message += (
            f"; {fewest_organisations} organisations together can read everything"
            if fewest_organisations > 1
            else "; one organisation can read everything"
        )
    if epoch["mode"] == "designated":
        yield CheckResult("KeyEpoch", Level.WARN, message, "nobody checks a designated node: hold a ceremony with a committee")
    elif epoch["parameters"] == "plain":
        yield CheckResult(
            "KeyEpoch", Level.WARN, message, "plain has too little flooding for production: hold a ceremony with flooded"
        )
    elif epoch["committee"] < epoch["threshold"] + 1:
        yield CheckResult(
            "KeyEpoch", Level.WARN, message, "no member to spare: a wrong decryption goes unnoticed; use a larger committee"
        )
    elif fewest_organisations == 1 and epoch.get("dealers"):
        yield CheckResult("KeyEpoch", Level.WARN, message, "rotate the keys with members and dealers of different organisations")
    else:
        yield CheckResult("KeyEpoch", Level.OK, message)
    if not epoch.get("sealsMarks"):
        yield CheckResult("SealedMarks", Level.WARN, f"in epoch {epoch['epoch']} {SHOWS_ORDER}", ROTATE)
    if epoch["mode"] != "designated":
        message, todo = of_dealers(epoch, nodes)
        yield CheckResult("KeyDealers", Level.WARN if todo else Level.OK, message, todo)


def _of_others(nodes: Sequence[Obj], own: Obj | None) -> Iterator[CheckResult]:
    """Yields the checks of the other members, as SWIM sees them from the node that answered."""
    name = own["metadata"]["name"] if own else ""
    others = [node for node in nodes if node["metadata"]["name"] != name]
    others = [node for node in others if (node.get("status") or {}).get("phase") in ("Active", "Cordoned")]
    unreached = {node["metadata"]["name"]: _conditions(node).get(_REACHABLE, {}) for node in others}
    unreached = {other: entry for other, entry in unreached.items() if entry.get("status") != "True"}
    for other, entry in sorted(unreached.items()):
        yield CheckResult(
            "Reachable", Level.WARN, f"{other} is not reached ({entry.get('reason', 'unknown')})", ADVICE[_REACHABLE]
        )
    marks = {node["metadata"]["name"]: _conditions(node).get(_ELIGIBLE, {}).get("reason") for node in others}
    for marked in sorted(other for other, reason in marks.items() if reason == "MarkedDown"):
        yield CheckResult(_ELIGIBLE, Level.WARN, f"{marked} is marked down on chain", ADVICE_BY_REASON["MarkedDown"])
    yield from _check_dialling(others, own)
    yield from _check_versions([*others, own] if own else others)
    if not unreached:
        yield CheckResult(
            "Reachable", Level.OK, f"all {len(others)} other members are alive" if others else "there are no other members"
        )


def _check_dialling(others: Sequence[Obj], own: Obj | None) -> Iterator[CheckResult]:
    """Warns of members that are reached only through others, and says if all of them depend on one."""
    members = [*others, own] if own else others
    dial_statuses = {}
    for node in members:
        dialled = _conditions(node).get(_DIALLED, {})
        dial_statuses[str(node["metadata"]["name"])] = (
            "False" if dialled.get("reason") == "NotPublished" else dialled.get("status")
        )
    in_reach = [name for name, status in dial_statuses.items() if status == "True"]
    relayed = sorted(name for name, status in dial_statuses.items() if status == "False")
    relayed_others = [name for name in relayed if own is None or name != own["metadata"]["name"]]
    if relayed_others:
        single_relay_note = f"; without {in_reach[0]} they lose each other" if len(relayed) > 1 and len(in_reach) == 1 else ""
        message = f"no member can dial {', '.join(relayed_others)}: other members relay their messages{single_relay_note}"
        closed = [node for node in others if node["metadata"]["name"] in relayed_others]
        if any(_conditions(node)[_DIALLED].get("reason") != "NotPublished" for node in closed):
            yield CheckResult(_DIALLED, Level.WARN, message, "see what `veil doctor` says there")
        elif single_relay_note:
            yield CheckResult(_DIALLED, Level.WARN, message, "add a second reachable machine, with `--address HOST:443`")
        else:
            yield CheckResult(_DIALLED, Level.OK if in_reach else Level.WARN, message)


def _check_versions(members: Sequence[Obj]) -> Iterator[CheckResult]:
    """Warns if the members that were heard run different versions, and says which of them are too old for this one."""
    by_version: dict[str, list[str]] = {}
    for node in members:
        if version := (node.get("status") or {}).get("version"):
            by_version.setdefault(version, []).append(node["metadata"]["name"])
    if len(by_version) > 1:
        versions = sorted(by_version, key=release_of)
        message = "; ".join(f"{version} on {', '.join(sorted(by_version[version]))}" for version in versions)
        hint = "they work together; update the older ones, one after the other"
        if release_of(versions[0]) < OLDEST_PEER < release_of(versions[-1]):
            hint = f"nodes before {version_text(OLDEST_PEER)} do not work beside {versions[-1]}: stop them, and update them now"
        yield CheckResult("Versions", Level.WARN, message, hint)


def _conditions(node: Obj) -> dict[str, StatusCondition]:
    return {entry["type"]: entry for entry in conditions_of(node)}
