"""Adds to `veil why` which site refuses what, whom to ask, and what that operator would run. Pure.

An Instance's message names images and datasets by their positions (:mod:`veil.model.wire.site_rules`); the template has their
names.
"""

import shlex
from collections.abc import Iterator, Sequence

from veil.base.types import ClusterId, Obj
from veil.model.manifest.machine_needs import needs_of
from veil.model.wire.datasets import dataset_digest
from veil.model.wire.needs import MachineNeeds
from veil.model.wire.site_rules import UNNAMED, SiteRefusal, SiteRule, refusals_in


def site_notes(message: str, workload: Obj, owner: str, nodes: list[Obj]) -> Iterator[str]:
    """Yields the notes for each refusal in ``message``. ``owner`` is the account that owns the workload's namespace."""
    needs = needs_of((workload.get("spec") or {}).get("template") or {})
    statuses = {node["metadata"]["name"]: node.get("status") or {} for node in nodes}
    for name, refusal in refusals_in(message):
        datasets = needs.datasets if refusal.dataset is None else needs.datasets[refusal.dataset :][:1]
        yield f"{name} {_refused(refusal, needs, datasets, owner)}"
        if name != UNNAMED and refusal.rule is not SiteRule.RULES_PENDING:
            yield _whom_to_ask(name, statuses.get(name, {}), datasets)
            yield from (f"the operator would run, on {name}: {command}" for command in _commands(refusal, needs, datasets, owner))


def dataset_notes(workload: Obj, nodes: list[Obj]) -> Iterator[str]:
    """Yields which Active nodes have each of the workload's datasets."""
    active = [node for node in nodes if (node.get("status") or {}).get("phase") == "Active"]
    for dataset in needs_of((workload.get("spec") or {}).get("template") or {}).datasets:
        sites = ", ".join(sorted(node["metadata"]["name"] for node in active if _offer(node["status"], dataset) is not None))
        yield f"the dataset {dataset} is on {sites}" if sites else f"no Active node has the dataset {dataset}"


def _refused(refusal: SiteRefusal, needs: MachineNeeds, datasets: Sequence[str], owner: str) -> str:
    image = _image(refusal, needs)
    dataset_names = " and ".join(datasets) or "its dataset"
    return {
        SiteRule.IMAGE_NOT_APPROVED: f"has not approved the image {image} for {dataset_names}",
        SiteRule.IMAGE_NOT_SIGNED: f"finds no signature of a signer that it trusts on the image {image}",
        SiteRule.DATASET_MISUSED: f"forbids something that the template asks for beside {dataset_names}",
        SiteRule.DATASET_UNAVAILABLE: f"cannot provide {dataset_names}",
        SiteRule.RULES_PENDING: "is still checking its rules",
        SiteRule.OWNER_NOT_APPROVED: f"has not approved the owner {owner} for {dataset_names}",
    }[refusal.rule]


def _commands(refusal: SiteRefusal, needs: MachineNeeds, datasets: Sequence[str], owner: str) -> list[str]:
    """Returns the commands that would lift the refusal. They are quoted, because another person is to paste them."""
    image = _image(refusal, needs)
    pinned_image = shlex.quote(image) if "@" in image else f"{shlex.quote(image)}@DIGEST (`veil dataset list` shows the digest)"
    approve_arguments = {SiteRule.IMAGE_NOT_APPROVED: pinned_image, SiteRule.OWNER_NOT_APPROVED: f"--owner {shlex.quote(owner)}"}
    if refusal.rule not in approve_arguments:
        return []
    return [f"veil dataset approve {shlex.quote(name)} {approve_arguments[refusal.rule]}" for name in datasets or ["DATASET"]]


def _image(refusal: SiteRefusal, needs: MachineNeeds) -> str:
    """Returns the refused image; a placeholder where this node cannot read the template."""
    index = refusal.image or 0
    return needs.images[index] if index < len(needs.images) else "IMAGE"


def _whom_to_ask(name: str, status: Obj, datasets: Sequence[str]) -> str:
    contacts = dict.fromkeys((_offer(status, dataset) or {}).get("contact", "") for dataset in datasets)
    contact_text = ", ".join(filter(None, contacts))
    return f"ask the operator of {name}, {status.get('operator', 'unknown here')}" + (f": {contact_text}" if contact_text else "")


def _offer(status: Obj, dataset: str) -> Obj | None:
    digest = dataset_digest(ClusterId(bytes.fromhex(status.get("datasetSalt", ""))), dataset).hex()
    return next((offer for offer in status.get("datasets") or () if offer["digest"] == digest), None)
