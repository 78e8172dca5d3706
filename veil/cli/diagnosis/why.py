"""Implements `veil why`, which explains why a replica does not run or a workload is not complete, and what to do.

It reads what the node's API shows anyway (conditions and reasons) and adds each reason's class and meaning. It uses no capacity
or demand: a status has none, and the command asks besides only how far a site's review is. Instances that wait for the same
reason are reported together.
"""

import time
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

import click

from veil.base.types import Obj
from veil.cli.diagnosis.explanations import EXPLANATIONS, Cause, explanation
from veil.cli.diagnosis.platforms import image_notes, program_notes
from veil.cli.instance_names import instance_called
from veil.client.command_line.connection import NodeConnection, namespace_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import dump
from veil.features import modules_named
from veil.model.manifest.values.conditions import StatusCondition, conditions_of, find_condition
from veil.model.manifest.values.standstill import BLOCKS_COME, WORKLOADS_WAIT, standstill_condition

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient

NAMED_MAX = 5
"""How many instances the text of one diagnosis names; `-o json` names all."""

SITES_ASKED_MAX = 64
"""For how many ended instances of a workload with a dataset the command asks their sites about a review."""

SITES_ASKED_MAX_S = 20.0
"""After this long the command asks no further site."""

RESULTS = "Results"
"""Stands where other diagnoses have their condition, and begins the reasons of a review."""

MEND_FIRST = "Further replicas wait for those that do not run. Mend these, or go back with `veil rollout undo`."

NEEDS_NEW_KEYS = (
    "A committee member has left the cluster, so it needs new keys. `veil why keys` says whether the nodes make them, as in a "
    "founded cluster. Otherwise rotate the keys with another committee (docs/how-to/hold-a-ceremony.md)."
)


class Diagnosis(NamedTuple):
    """Says why ``subjects`` (names of one kind) are as they are. ``notes`` are public facts about the surroundings."""

    kind: str
    subjects: tuple[str, ...]
    condition: str
    reason: str
    message: str
    since: str
    notes: tuple[str, ...] = ()
    todo: str = ""
    """Replaces the reason's own advice, where the notes rule that advice out."""

    @property
    def cause(self) -> Cause:
        return explanation(self.reason).cause


@click.command(
    epilog=examples(
        {
            "find out why a workload does not run": "veil why hello",
            "find out why a site is not served": "veil why ingress/shop",
            "look up a reason": "veil why --reason NoNodeFits",
        }
    )
)
@click.argument("target", metavar="[NAME | KIND/NAME]", required=False)
@click.option("--reason", help="explain this reason instead, for example one from a log")
@click.option("-o", "--output", type=click.Choice(["text", "json"]), default="text", help="the output format")
@namespace_option
@click.pass_obj
def why(connection: NodeConnection, target: str | None, reason: str | None, output: str, namespace: str) -> None:
    """Explain why something waits or fails, and what to do.

    Name a Pod, a workload such as deployment/NAME, service/NAME, ingress/NAME, pvc/NAME or gitsource/NAME. `keys` explains
    the renewal of the cluster's keys, unless a workload has that name.
    The exit code is 0 whenever there is an explanation.
    """
    from veil.client.command_line.hints import in_namespace
    from veil.errors import ConfigInvalid

    if (target is None) == (reason is None):
        raise ConfigInvalid("name either an object or --reason", hint="`veil why hello-1-0`, `veil why deployment/hello`")
    if target is None:
        diagnoses = [_of_reason(str(reason))]
        where = ""
    else:
        where = connection.namespace(namespace)
        with connection.client() as client:
            diagnoses = [_with_notes(client, where, diagnosis) for diagnosis in _diagnoses(client, target, where)]
            diagnoses = [_with_way_out(client, where, diagnosis) for diagnosis in diagnoses]
            diagnoses = _with_standstill(client, _with_cordons(client, where, diagnoses))
            if output == "text":
                diagnoses = [diagnosis._replace(kind=_shown_kind(client, where, diagnosis, target)) for diagnosis in diagnoses]
    if output == "json":
        click.echo(dump([_as_json(diagnosis, where) for diagnosis in diagnoses], "json"))
    else:
        diagnoses.sort(key=_needs_the_user, reverse=True)
        text = "\n\n".join("\n".join(_text(diagnosis, where)) for diagnosis in diagnoses)
        click.echo(connection.named(in_namespace(text, namespace)))


def _of_reason(reason: str) -> Diagnosis:
    from veil.errors import ConfigInvalid, did_you_mean

    reasons_by_lower_name = {name.lower(): name for name in EXPLANATIONS}
    if reason.lower() not in reasons_by_lower_name:
        hint = did_you_mean(reason, EXPLANATIONS).strip() or f"one of: {', '.join(sorted(EXPLANATIONS))}"
        raise ConfigInvalid(f"there is no reason {reason!r}", hint=hint)
    return Diagnosis("", (), "", reasons_by_lower_name[reason.lower()], "", "")


# finding the diagnoses


def _diagnoses(client: BlockingClient, target: str, namespace: str) -> list[Diagnosis]:
    """Returns the diagnoses of the object that ``target`` names. Raises NotFound."""
    from veil.cli.diagnosis.claim_notes import condition_of
    from veil.client.command_line.missing import ObjectMissing
    from veil.client.kinds import CLAIMS, GITSOURCES, HTTPROUTES, INGRESSES, INSTANCES, NODES, PODS, SERVICES, WORKLOADS, find
    from veil.errors import ConfigInvalid

    kind, slash, name = target.rpartition("/")
    resource = find(kind) if slash else INSTANCES
    if resource == GITSOURCES and name:
        return [of_source(client.get(GITSOURCES, name, namespace))]
    if resource == SERVICES and name:
        return of_service(client.get(SERVICES, name, namespace))
    if resource in (INGRESSES, HTTPROUTES) and name:
        return [of_ingress(client.get(INGRESSES, name, namespace))]
    if resource.kind == CLAIMS.kind and name:
        claim = client.get(CLAIMS, name, namespace)
        states = {"Bound": condition_of(claim), "BackedUp": find_condition(claim, "BackedUp")}
        return [_diagnosis(CLAIMS.kind, claim, kind, entry) for kind, entry in states.items() if entry]
    if resource.is_workload:
        resource = WORKLOADS
    if resource not in (INSTANCES, WORKLOADS, PODS) or not name:
        hint = "name a Pod, deployment/NAME, pvc/NAME, service/NAME, ingress/NAME or gitsource/NAME; or use `veil describe`"
        raise ConfigInvalid(f"`veil why` cannot explain {target!r}", hint=hint)
    if resource != WORKLOADS and (instance := instance_called(client, name, namespace)):
        owner = client.find(WORKLOADS, instance["spec"]["workload"], namespace) or {}
        return _of_departed(owner) or [*of_instance(instance), *_of_results(client, owner, [instance], namespace)]
    workload = client.find(WORKLOADS, name, namespace) if resource != INSTANCES or not slash else None  # a single Pod is one
    if workload is None and target == "keys":
        return [of_keys(client.list(NODES)["items"])]
    if workload is None:
        kinds = (resource,) if slash else (INSTANCES, WORKLOADS)
        raise ObjectMissing(client, name, namespace, *kinds)
    instances = client.list(INSTANCES, namespace, labels=f"veil.dev/workload={name}")["items"]
    return [*of_workload(workload, instances), *_of_results(client, workload, instances, namespace)]


def _of_results(client: BlockingClient, workload: Obj, instances: list[Obj], namespace: str) -> Iterator[Diagnosis]:
    """Yields how far the review of each ended instance is. No status has that, so it asks the sites of a workload's datasets."""
    from veil.errors import VeilError
    from veil.model.manifest.datasets import datasets_of

    if not datasets_of((workload.get("spec") or {}).get("template") or {}):
        return
    from veil.base.output.printable import printable
    from veil.cli.released_results import ask_site
    from veil.host.datasets.results import ResultState

    ended = [instance for instance in instances if (instance.get("status") or {}).get("phase") in ("Succeeded", "Failed")]
    deadline_s = time.monotonic() + SITES_ASKED_MAX_S
    for instance in ended[:SITES_ASKED_MAX]:
        if time.monotonic() > deadline_s:
            return
        name = instance["metadata"]["name"]
        try:
            notice, _ = ask_site(client, name, namespace, with_files=False)
        except VeilError:  # the site reviews nothing or is away, or the user may not read logs
            continue
        if notice.state is not ResultState.RUNNING:
            site = printable(f"the reviewer of run {notice.run} is at {instance['status'].get('node')}: {notice.contact}")
            reason = f"{RESULTS}{notice.state.title()}"
            yield Diagnosis("Instance", (name,), RESULTS, reason, printable(notice.reason), "", (site,))


def of_instance(instance: Obj) -> list[Diagnosis]:
    """Returns a diagnosis of the condition that holds the instance back, or says that it runs.

    One follows for each further condition that is False.
    """
    status = instance.get("status") or {}
    conditions = {entry["type"]: entry for entry in conditions_of(instance)}
    placed = conditions.pop("Placed", {})
    ready = conditions.pop("Ready", {})
    main_condition = ("Placed", placed) if placed.get("status") != "True" else ("Ready", ready)
    reason = str(main_condition[1].get("reason") or status.get("reason") or "")
    diagnoses = [_diagnosis("Instance", instance, main_condition[0], main_condition[1] | {"reason": reason})]
    diagnoses += [
        _diagnosis("Instance", instance, kind, entry) for kind, entry in conditions.items() if entry["status"] == "False"
    ]
    return diagnoses


def of_workload(workload: Obj, instances: list[Obj]) -> list[Diagnosis]:
    """Returns what holds the workload's instances back, with one diagnosis for all that share a reason.

    It adds the workload's own conditions where no instance says more.
    """
    if departed := _of_departed(workload):
        return departed
    if (workload.get("spec") or {}).get("trial"):
        return _of_trial(workload)
    by_reason: dict[tuple[str, str], Diagnosis] = {}
    for instance in instances:
        for diagnosis in of_instance(instance):
            if diagnosis.cause is Cause.WELL:
                continue
            first = by_reason.setdefault((diagnosis.condition, diagnosis.reason), diagnosis)
            if first is not diagnosis:
                by_reason[diagnosis.condition, diagnosis.reason] = first._replace(subjects=first.subjects + diagnosis.subjects)
    conditions = conditions_of(workload)
    failures = [entry for entry in conditions if entry["type"] == "Failed" and entry["status"] == "True"]
    unmet = failures or [entry for entry in conditions if entry["type"] != "Failed" and entry["status"] == "False"]
    reasons = {diagnosis.reason for diagnosis in by_reason.values()}
    own_entries = [entry for entry in unmet if entry.get("reason") not in reasons]
    if by_reason or len(own_entries) > 1:  # the reason why no replica is ready says more than the bare fact
        own_entries = [entry for entry in own_entries if entry["type"] != "Reachable"]
    if not by_reason and not own_entries:
        main_entries = {entry.get("reason"): entry for entry in reversed(conditions) if entry["type"] in ("Placed", "Available")}
        own_entries = list(reversed(main_entries.values())) or [{"type": "Placed"}]
    diagnoses = [_diagnosis("Workload", workload, entry["type"], entry) for entry in own_entries]
    if all(diagnosis.condition != "Placed" for diagnosis in by_reason.values()) and any(map(_needs_the_user, by_reason.values())):
        diagnoses = [
            diagnosis._replace(todo=MEND_FIRST) if diagnosis.reason == "Placing" else diagnosis for diagnosis in diagnoses
        ]
    return diagnoses + list(by_reason.values())


def _of_departed(workload: Obj) -> list[Diagnosis]:
    """Returns the one diagnosis of a workload whose organisation is no member: what its instances last reported is outdated."""
    placed = find_condition(workload, "Placed")
    return [_diagnosis("Workload", workload, "Placed", placed)] if placed.get("reason") == "OwnerDeparted" else []


def _needs_the_user(diagnosis: Diagnosis) -> bool:
    return diagnosis.cause not in (Cause.WELL, Cause.IN_PROGRESS)


def _of_trial(trial: Obj) -> list[Diagnosis]:
    """Returns a diagnosis that says that this is a trial, and one for why its search waits or found too few places."""
    from veil.cli.diagnosis.rule_notes import trial_message

    status = trial.get("status") or {}
    placed = find_condition(trial, "Placed")
    outcome = status.get("trial")
    obstacles = [] if outcome and outcome["places"] >= outcome["replicas"] else [outcome or placed]
    entries: list[StatusCondition] = [{"reason": "Trial", "message": trial_message(trial)}, *obstacles]
    todo = "Change the workload or the cluster, and ask again: an answered trial is not retried." if outcome else ""
    question, *reasons = (_diagnosis("Workload", trial, "Placed", entry) for entry in entries)
    return [question, *(diagnosis._replace(todo=todo) for diagnosis in reasons)]


def of_service(service: Obj) -> list[Diagnosis]:
    """Returns what keeps clients inside and outside from the Service. If nothing does, it says that they reach it."""
    conditions = conditions_of(service)
    unmet = [entry for entry in conditions if entry["status"] != "True"]
    return [_diagnosis("Service", service, entry["type"], entry) for entry in unmet or conditions or [{"type": "Reachable"}]]


def of_ingress(ingress: Obj) -> Diagnosis:
    """Returns the diagnosis of the Ingress's only condition, which says whether its sites are served."""
    conditions = conditions_of(ingress) or [{"type": "Ready"}]
    return _diagnosis("Ingress", ingress, conditions[0]["type"], conditions[0])


def of_source(source: Obj) -> Diagnosis:
    """Returns the diagnosis of the source's condition Ready, unless it is suspended."""
    ready = find_condition(source, "Ready")
    if (source.get("spec") or {}).get("suspend") and not source["metadata"].get("deletionTimestamp"):
        ready = {"reason": "Suspended"}
    return _diagnosis("GitSource", source, "Ready", ready)


def of_keys(nodes: list[Obj]) -> Diagnosis:
    """Returns how far the node that answered is with the renewal of the keys. Raises NotFound."""
    from veil.errors import NotFound

    for node in nodes:
        if entry := find_condition(node, "KeysRenewed"):
            return _diagnosis("Node", node, entry["type"], entry)
    raise NotFound("this node reports nothing about a renewal of the keys", hint="update it, and see `veil doctor`")


def _diagnosis(kind: str, obj: Obj, condition: str, entry: StatusCondition) -> Diagnosis:
    message = entry.get("message") or ""
    status = obj.get("status") or {}
    if kind == "Instance" and not message:
        message = status.get("message") or ""
    since = entry.get("lastTransitionTime") or ""
    return Diagnosis(kind, (obj["metadata"]["name"],), condition, str(entry.get("reason") or ""), message, since)


# what the surroundings add


def _with_notes(client: BlockingClient, where: str, diagnosis: Diagnosis) -> Diagnosis:
    """Adds public facts that narrow the cause down: labels that no node has, members that this node does not reach."""
    from veil.cli.diagnosis.rule_notes import affinity_notes, apart_notes
    from veil.cli.diagnosis.site_notes import dataset_notes, site_notes
    from veil.client.kinds import NODES
    from veil.model.wire.site_rules import refusals_in

    if diagnosis.condition == RESULTS:
        return diagnosis
    if refusals_in(diagnosis.message):
        workload = _workload_of(client, where, diagnosis)
        owner = _owner_of(client, where)
        return diagnosis._replace(notes=tuple(site_notes(diagnosis.message, workload, owner, client.list(NODES)["items"])))
    if diagnosis.kind == "Workload" and diagnosis.reason == "NoneReady":  # a DaemonSet without a site has no Instance
        return diagnosis._replace(notes=tuple(dataset_notes(_workload_of(client, where, diagnosis), client.list(NODES)["items"])))
    if diagnosis.reason in ("DatasetRefused", "OwnerDeparted"):
        return diagnosis
    if diagnosis.reason in ("NoPlaceApart", "PermissionNeeded"):
        placement = _placement_of(client, where, diagnosis)
        return diagnosis._replace(notes=tuple(apart_notes(placement, client.list(NODES)["items"])))
    if diagnosis.kind == "Instance" and diagnosis.reason in ("DataStays", "WaitingForClaim"):
        return _with_claim_notes(client, where, diagnosis)
    if diagnosis.kind == "Instance" and diagnosis.reason == "ObjectMissing":
        return diagnosis._replace(notes=tuple(missing_notes(client, where, _workload_of(client, where, diagnosis))))
    if diagnosis.kind == "Instance" and diagnosis.cause is Cause.CONTAINER:
        return diagnosis._replace(notes=tuple(program_notes(client, where, diagnosis.subjects[0])))
    if diagnosis.cause is Cause.IMAGE:
        return diagnosis._replace(notes=tuple(image_notes(diagnosis.message)))
    if diagnosis.cause is Cause.NO_CANDIDATE:
        placement = _placement_of(client, where, diagnosis)
        nodes = client.list(NODES)["items"]
        notes = [
            *label_notes(placement.get("nodeSelector") or {}, nodes, placement.get("nodeAffinity") or ()),
            *affinity_notes(placement, nodes),
            *dataset_notes(_workload_of(client, where, diagnosis), nodes),
            *taint_notes(placement.get("tolerations") or {}, nodes),
            *(vouch_notes(nodes) if placement.get("vouchedLabels") else ()),
            *_organisation_notes(client, where, placement, nodes),
            *mark_notes(nodes),
        ]
        return diagnosis._replace(notes=tuple(notes))
    if diagnosis.cause is Cause.NONE_FITS:
        placement = _placement_of(client, where, diagnosis)
        nodes = client.list(NODES)["items"]
        notes = list(apart_notes(placement, nodes))
        for feature in modules_named("room_notes"):
            notes += feature.room_notes(nodes)
        return diagnosis._replace(notes=tuple(notes))
    if diagnosis.cause is Cause.LEAVE_NEEDED:
        placement = _placement_of(client, where, diagnosis)
        owner = _owner_of(client, where)
        nodes = client.list(NODES)["items"]
        organisation_notes = _organisation_notes(client, where, placement, nodes)
        return diagnosis._replace(
            notes=(*apart_notes(placement, nodes), *organisation_notes, *leave_notes(placement, owner, nodes))
        )
    if diagnosis.cause in (Cause.QUORUM_MISSING, Cause.KEYS_MISSING, Cause.DECRYPTION_UNCHECKED, Cause.BUDGET_SPENT):
        diagnosis = with_node_notes(diagnosis, client.list(NODES)["items"])
    if diagnosis.reason == "EpochMissing":
        return diagnosis._replace(notes=(*_founder_notes(client), *diagnosis.notes))
    return diagnosis


def _founder_notes(client: BlockingClient) -> Iterator[str]:
    """Yields for whom the first keys wait; nothing for a role that may not read the cluster's overview."""
    from veil.client.kinds import NODES
    from veil.client.requests import Call
    from veil.errors import Forbidden, NotFound
    from veil.node.founding.report import awaited_founders

    try:
        report = client.send(Call(method="GET", path=f"{NODES.prefix}/overview"))
    except Forbidden, NotFound:
        return
    if awaited := awaited_founders(report):
        yield f"the first keys wait for {awaited} to join"


def _with_way_out(client: BlockingClient, where: str, diagnosis: Diagnosis) -> Diagnosis:
    """Replaces the advice to add a node or make room, where the workload itself rules that out."""
    from veil.cli.diagnosis.rule_notes import LACKS_A_PLACE, way_out

    if diagnosis.reason not in LACKS_A_PLACE:
        return diagnosis
    return diagnosis._replace(todo=way_out(_workload_of(client, where, diagnosis), diagnosis.reason) or diagnosis.todo)


def _with_cordons(client: BlockingClient, where: str, diagnoses: list[Diagnosis]) -> list[Diagnosis]:
    """Adds which replicas run on a cordoned node. All may be well with them, and yet hold up its drain."""
    from veil.client.kinds import INSTANCES, NODES
    from veil.errors import Forbidden

    if not diagnoses or diagnoses[0].kind not in ("Instance", "Workload"):
        return diagnoses
    first, *others = diagnoses
    try:
        nodes = client.list(NODES)["items"]
        cordoned = {node["metadata"]["name"] for node in nodes if (node.get("spec") or {}).get("unschedulable")}
        instances = client.list(INSTANCES, where)["items"] if cordoned else []
    except Forbidden:
        return diagnoses
    notes = []
    for instance in instances:
        name = instance["metadata"]["name"]
        status = instance.get("status") or {}
        subject = name if first.kind == "Instance" else instance["spec"].get("workload")
        if subject in first.subjects and status.get("phase") == "Running" and status.get("node") in cordoned:
            notes.append(f"{name} runs on {status['node']}, which is cordoned: its operator may be waiting for it to move")
    return [first._replace(notes=(*first.notes, *notes[:NAMED_MAX])), *others]


def _with_standstill(client: BlockingClient, diagnoses: list[Diagnosis]) -> list[Diagnosis]:
    """Adds the node's condition while the chain stands. Waiting is then no advice for a placement that needs a block."""
    from veil.client.kinds import NODES
    from veil.errors import Forbidden

    try:
        node = next((node for node in client.list(NODES)["items"] if standstill_condition([node])), None)
    except Forbidden:
        return diagnoses
    if node is None:
        return diagnoses
    standstill = _diagnosis("Node", node, BLOCKS_COME, standstill_condition([node]))
    with_advice = []
    for diagnosis in diagnoses:
        waits = diagnosis.cause in (Cause.IN_PROGRESS, Cause.NODE_LOST) and diagnosis.condition in ("Placed", "Progressing")
        is_stuck = waits and standstill.reason == WORKLOADS_WAIT
        with_advice.append(diagnosis._replace(todo=f"It waits for the chain: see {BLOCKS_COME}.") if is_stuck else diagnosis)
    return [*with_advice, standstill]


def with_node_notes(diagnosis: Diagnosis, nodes: list[Obj]) -> Diagnosis:
    """Adds :func:`node_notes`. If the committee is short of a member that has left, the advice is a rotation."""
    has_left = any(find_condition(node, "KeyHolders").get("status") == "False" for node in nodes)
    rotate = has_left and diagnosis.cause in (Cause.QUORUM_MISSING, Cause.DECRYPTION_UNCHECKED)
    todo = NEEDS_NEW_KEYS if rotate else ""
    return diagnosis._replace(notes=tuple(node_notes(nodes)), todo=todo)


def _workload_of(client: BlockingClient, where: str, diagnosis: Diagnosis) -> Obj:
    from veil.client.kinds import INSTANCES, WORKLOADS

    name = diagnosis.subjects[0]
    if diagnosis.kind == "Instance":
        instance = client.find(INSTANCES, name, where) or {"spec": {}}
        name = instance["spec"].get("workload", "")
    return client.find(WORKLOADS, name, where) or {}


def _placement_of(client: BlockingClient, where: str, diagnosis: Diagnosis) -> Obj:
    """Returns what the diagnosed workload asks of nodes."""
    from veil.model.manifest.runtime_class import selecting

    workload = _workload_of(client, where, diagnosis)
    spec: Obj = workload.get("spec") or {}
    placement: Obj = spec.get("placement") or {}
    return {**placement, "nodeSelector": {**(placement.get("nodeSelector") or {}), **selecting(spec.get("template") or {})}}


def _with_claim_notes(client: BlockingClient, where: str, diagnosis: Diagnosis) -> Diagnosis:
    """Adds the state of the replica's claims, which shows whether their owner has to decide something.

    The replica's own status says only that its data is not available.
    """
    from veil.cli.diagnosis.claim_notes import condition_of, waiting_notes
    from veil.client.kinds import CLAIMS, INSTANCES, NODES
    from veil.model.manifest.claims import claims_in

    workload = _workload_of(client, where, diagnosis)
    claims = claims_in(workload, client.list(CLAIMS, where)["items"])
    if held_messages := [condition["message"] for condition in map(condition_of, claims) if condition["reason"] == "DataHeld"]:
        return diagnosis._replace(reason="DataHeld", message="", notes=tuple(held_messages))
    if diagnosis.reason == "WaitingForClaim":
        return diagnosis._replace(notes=tuple(waiting_notes(claims)))
    replica = (client.find(INSTANCES, diagnosis.subjects[0], where) or {"spec": {}})["spec"].get("replica", 0)
    notes = list(data_notes(workload, replica, client.list(NODES)["items"]))
    for feature in modules_named("claim_notes"):
        notes += feature.claim_notes(workload, replica, claims)
    return diagnosis._replace(notes=tuple(notes))


def _organisation_notes(client: BlockingClient, where: str, placement: Obj, nodes: list[Obj]) -> Iterator[str]:
    from veil.client.kinds import NAMESPACES
    from veil.model.manifest.validation.secret_reach import unknown_notes
    from veil.model.manifest.values.organisations import FIELD, named_in

    if organisations := placement.get(FIELD) or named_in(client.find(NAMESPACES, where)):
        yield f"{'it' if placement.get(FIELD) else 'its namespace'} allows only nodes of {', '.join(organisations)}"
        yield from unknown_notes(organisations, nodes)


def _owner_of(client: BlockingClient, where: str) -> str:
    from veil.client.kinds import NAMESPACES

    return str(((client.find(NAMESPACES, where) or {}).get("status") or {}).get("owner", "ACCOUNT"))


def missing_notes(client: BlockingClient, where: str, workload: Obj) -> Iterator[str]:
    """Yields the missing objects that the workload's template names, as far as this node can read the template."""
    from veil.client.kinds import CLAIMS, find
    from veil.model.manifest.references import references

    for ref in dict.fromkeys(references((workload.get("spec") or {}).get("template") or {})):
        if not ref.optional and client.find(find(ref.kind), ref.name, where) is None:
            hint = f": if it was deleted, `veil undelete pvc/{ref.name}` takes it back" if ref.kind == CLAIMS.kind else ""
            yield f"there is no {ref} in namespace {where}{hint}"


def data_notes(workload: Obj, replica: int, nodes: list[Obj]) -> Iterator[str]:
    """Yields where the replica's data is, if it has any: no other node can run the replica."""
    from veil.base.identity import parse_peer_id
    from veil.model.manifest.steering import places_of
    from veil.model.wire.steering import APART, is_at

    place = (places_of(workload)[replica : replica + 1] or ("",))[0]
    if place == APART:
        yield "its claims (`veil get pvc`) are on different nodes, or on one that is not known to run 0.8.0: no node can run it"
        return
    for node in nodes if place else ():
        status = node.get("status") or {}
        if is_at(place, parse_peer_id(status["peerID"])):
            name = node["metadata"]["name"]
            reachable = find_condition(node, "Reachable")
            note = (
                "" if reachable.get("status") == "True" else f", which is not reached from here ({reachable.get('reason', '')})"
            )
            yield f"its data is on {name}{note}: no other node can run it"
            if status.get("phase") == "Cordoned":
                yield f"{name} is cordoned: the replica starts again after its operator runs `veil node uncordon {name}`"
            return
    if place:
        yield f"its data is on a node that has left (its peer ID ends with {place} in hexadecimal): no other node can run it"


def leave_notes(placement: Obj, owner: str, nodes: list[Obj]) -> Iterator[str]:
    """Yields which operators to ask for permission, and how they give it."""
    from veil.base.types import GIVEN
    from veil.model.manifest.placement import selects_node
    from veil.model.wire.offers import LEAVE_LABEL

    named_count = 0
    for node in nodes:
        status = node.get("status") or {}
        labels = node["metadata"].get("labels") or {}
        matches = status.get("phase") == "Active" and selects_node(placement, labels)
        if matches and status.get("operator") != owner and labels.get(LEAVE_LABEL) != GIVEN and named_count < NAMED_MAX:
            named_count += 1
            yield f"{node['metadata']['name']} is operated by {status.get('organisationName') or status.get('operator')}"
    yield "a node with a share (`veil lend 50%`) needs no permission, and hides its load"
    yield f"an operator permits it with VEIL_NODE_LABELS={LEAVE_LABEL}.{owner}={GIVEN}, or for all with {LEAVE_LABEL}={GIVEN}"
    yield f"a vote or an administrator permits it on all nodes: `veil registry role grant ASK_FREELY {owner}`"


def label_notes(selector: dict[str, str], nodes: list[Obj], affinity: Sequence[Obj] = ()) -> Iterator[str]:
    """Yields the wanted labels that no Active node has, and the nodes that match them and the ``affinity``."""
    from veil.model.manifest.placement import selects_node
    from veil.model.wire.offers import RUNTIME_LABEL

    active = [node for node in nodes if (node.get("status") or {}).get("phase") == "Active"]
    labels = {node["metadata"]["name"]: node["metadata"].get("labels") or {} for node in active}
    if not active:
        yield "no node is Active"
    for key, value in sorted(selector.items()):
        if active and not any(node_labels.get(key) == value for node_labels in labels.values()):
            offers = f"offers the runtime class {key.removeprefix(RUNTIME_LABEL)}: operators list their classes in VEIL_RUNTIMES"
            yield f"no Active node {offers if key.startswith(RUNTIME_LABEL) else f'has the label {key}={value}'}"
    placement = {"nodeSelector": selector, "nodeAffinity": affinity}
    matching = sorted(name for name, node_labels in labels.items() if selects_node(placement, node_labels))
    if matching:
        yield f"Active and matching now: {', '.join(matching[:NAMED_MAX])}{' …' * (len(matching) > NAMED_MAX)}"


def taint_notes(tolerations: dict[str, str], nodes: list[Obj]) -> Iterator[str]:
    """Yields which Active nodes have a taint that is not tolerated."""
    for node in nodes:
        taints = (node.get("spec") or {}).get("taints") or {}
        barring = sorted(taints.items() - tolerations.items())
        if barring and (node.get("status") or {}).get("phase") == "Active":
            yield f"{node['metadata']['name']} has taints that are not tolerated: {', '.join('='.join(pair) for pair in barring)}"


def vouch_notes(nodes: list[Obj]) -> Iterator[str]:
    """Yields a note for each Active node whose labels no administrator vouches for."""
    for node in nodes:
        status = node.get("status") or {}
        if status.get("phase") == "Active" and status.get("labelsVouchedBy", "") in ("", status.get("operator")):
            yield f"no vote or administrator vouches for the labels of {node['metadata']['name']}"


def mark_notes(nodes: list[Obj]) -> Iterator[str]:
    """Yields which nodes members have marked down on chain."""
    for node in nodes:
        if find_condition(node, "Eligible").get("reason") == "MarkedDown":
            yield f"{node['metadata']['name']} is marked down"


def node_notes(nodes: list[Obj]) -> Iterator[str]:
    """Yields nodes that are not reached from here, and parts of this node that do not work."""
    for node in nodes:
        name = node["metadata"]["name"]
        status = node.get("status") or {}
        for entry in conditions_of(node):
            if entry["type"] == "Reachable" and entry["status"] != "True" and status.get("phase") in ("Active", "Cordoned"):
                yield f"{name} is not reached from here ({entry.get('reason', '')})"
            elif entry["type"] in ("KeysReady", "KeyHolders", "KeysRenewed", "FheReady") and entry["status"] == "False":
                yield f"{name}: {entry['type']} is False ({entry.get('reason', '')}): {entry.get('message', '')}"


# what is printed


def _shown_kind(client: BlockingClient, where: str, diagnosis: Diagnosis, target: str) -> str:
    """Returns the kind as kubectl shows it. A user who asks for workload/NAME reads Workload."""
    from veil.client.kinds import WORKLOADS, find
    from veil.model.manifest.kubernetes.shared_names import WORKLOAD_FORMS

    if diagnosis.kind == "Instance":
        return "Pod"
    typed_kind = target.rpartition("/")[0]
    if diagnosis.kind != "Workload" or (typed_kind and find(typed_kind) == WORKLOADS):
        return diagnosis.kind
    workload = _workload_of(client, where, diagnosis)
    return next((kind for kind, form in WORKLOAD_FORMS.items() if form.holds(workload)), diagnosis.kind)


def _text(diagnosis: Diagnosis, where: str) -> Iterator[str]:
    words = explanation(diagnosis.reason)
    if diagnosis.subjects:
        names = ", ".join(diagnosis.subjects[:NAMED_MAX])
        more = f" and {len(diagnosis.subjects) - NAMED_MAX} more" if len(diagnosis.subjects) > NAMED_MAX else ""
        place = "" if diagnosis.kind == "Node" else f" (namespace {where})"
        yield click.style(f"{diagnosis.kind} {names}{more}", bold=True) + f"{place}, condition {diagnosis.condition}:"
    code = f" ({diagnosis.reason})" if diagnosis.reason else ""
    yield f"  why     {words.cause}{code}"
    yield f"          {words.meaning}"
    yield f"  do      {diagnosis.todo or words.todo}"
    if diagnosis.message:
        yield f"  said    {diagnosis.message}"
    for note in diagnosis.notes:
        yield f"  seen    {note}"
    if diagnosis.since:
        yield f"  since   {diagnosis.since}"


def _as_json(diagnosis: Diagnosis, where: str) -> Obj:
    words = explanation(diagnosis.reason)
    return {
        "kind": diagnosis.kind,
        "namespace": where,
        "names": list(diagnosis.subjects),
        "condition": diagnosis.condition,
        "class": str(words.cause),
        "reason": diagnosis.reason,
        "meaning": words.meaning,
        "todo": diagnosis.todo or words.todo,
        "message": diagnosis.message,
        "notes": list(diagnosis.notes),
        "since": diagnosis.since,
    }
