"""Completes and checks the new object of a write. :func:`admit` has the order of the steps, none of which stores anything."""

from dataclasses import dataclass, field

from veil.api.access.pod_security import PodSecurity
from veil.api.access.secret_files import check_whole
from veil.api.field_managers import managed_fields_after_update
from veil.api.kubernetes.as_written import newly_applied
from veil.api.kubernetes.metadata import changed_notes
from veil.api.kubernetes.views import written_as
from veil.api.validation import (
    check_metadata,
    with_annotated_fields,
)
from veil.api.verbs.chain_checks import validated
from veil.api.verbs.context import Warnings, Write, WriteContext
from veil.api.verbs.namespace_organisations import with_organisations
from veil.base.types import Obj
from veil.model.manifest.finalizers.by_kind import SPEC_FINALIZERS
from veil.model.manifest.kubernetes.pod_rules import check_pod_rules, with_pod_rules
from veil.model.manifest.network.node_ports import with_node_ports
from veil.model.manifest.records import record_of
from veil.model.manifest.validation.credentials import refuse_moved_login, unmasked
from veil.model.manifest.validation.editors import is_marked
from veil.model.manifest.values.confidential import is_undecided, public_warnings, with_confidential
from veil.model.wire.compatibility import POD_RULES
from veil.secrecy.objects.assemble import with_own_annotations
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.metadata.notes import ObjectNotes


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckedObject:
    """Holds an object that has passed all checks, and what of it has to go to the chain."""

    object: Obj = field(repr=False)
    admitted: Admitted | None
    """The parts that the chain is to have; None if it has them already, or does not hold the kind."""
    notes: ObjectNotes | None = field(repr=False)
    """The annotations, finalizers and owner references, if they have changed."""
    warnings: Warnings


def admit(context: WriteContext, write: Write, new: Obj) -> CheckedObject:
    """Returns ``new`` as it is to be stored. Raises InvalidInput, ManifestInvalid, Forbidden, Conflict."""
    kind = write.kind
    live = write.live
    writes_chain = kind.anchored and not write.status_only

    new = _with_kept_fields(new, live)
    new = with_organisations(context, new, live)
    new, sealing_warnings = _decide_sealing(context, new, live)
    namespace = new["metadata"].get("namespace", "")
    security = PodSecurity(context.store, context.writer, write.caller, namespace, as_editor=is_marked(new))
    new = security.marked(new, live)
    sent = _with_rules_of_kind(context, write, new)
    new = _with_assigned_fields(context, write, sent)

    warnings = _check_local_kind(context, write, new)
    check_whole(new)
    admitted = None
    if kind.anchored and _needs_chain(write, new):
        new, admitted, chain_warnings = validated(context, write, new, sent)
        warnings += chain_warnings
    elif kind.anchored and live is not None:
        warnings += check_metadata(new, live, form=written_as(kind))
    warnings += check_pod_rules(new, live, **_pod_rule_terms(context, write)) + sealing_warnings
    if writes_chain:
        warnings += security.check_write(new, live)

    new = _with_final_metadata(context, write, new)
    return CheckedObject(
        object=new,
        admitted=admitted if _needs_chain(write, new) else None,  # with its defaults it may equal the stored object
        notes=changed_notes(new, live, context.store) if writes_chain else None,
        warnings=warnings,
    )


def is_chain_changed(new: Obj, live: Obj | None) -> bool:
    """True if ``new`` is a new object, or has another spec, other labels or another record than ``live``."""
    return live is None or _chain_parts(new) != _chain_parts(live)


def _chain_parts(obj: Obj) -> tuple[object, ...]:
    return obj.get("spec") or {}, obj["metadata"].get("labels") or {}, record_of(obj)


def _needs_chain(write: Write, new: Obj) -> bool:
    return write.options.shows_public or is_chain_changed(new, write.live)


def _with_kept_fields(new: Obj, live: Obj | None) -> Obj:
    """Returns ``new`` with the credentials behind its masks, the fields that its annotations hold, and the node's annotations."""
    refuse_moved_login(new, new, live)
    new = with_annotated_fields(unmasked(new, live), live)
    return {**new, "metadata": with_own_annotations(new["metadata"], live["metadata"] if live else {})}


def _decide_sealing(context: WriteContext, new: Obj, live: Obj | None) -> tuple[Obj, Warnings]:
    """Returns ``new`` with ``confidential``, and a warning if its template is public without its author having said so."""
    decided = with_confidential(new, live, by_default=context.writer.seals_by_default())
    is_unasked = is_undecided(new) or any(map(is_undecided, newly_applied(new, live)))
    return decided, public_warnings(decided, is_new=live is None) if is_unasked else ()


def _with_rules_of_kind(context: WriteContext, write: Write, new: Obj) -> Obj:
    """Returns ``new`` with the finalizer that its spec asks for, and with the rules by which its pods are to run."""
    if finalizer := SPEC_FINALIZERS.get(write.kind.stored):
        new = finalizer.with_finalizer(new)
    return new if write.status_only else with_pod_rules(new, write.live, **_pod_rule_terms(context, write))


def _pod_rule_terms(context: WriteContext, write: Write) -> dict[str, bool]:
    as_kubernetes = bool(write.options.written_as or written_as(write.kind))
    return {"as_kubernetes": as_kubernetes, "are_known": context.writer.has(POD_RULES)}


def _with_assigned_fields(context: WriteContext, write: Write, new: Obj) -> Obj:
    """Returns ``new`` with the fields of its spec that features fill in, and a Service with its node ports."""
    for hooks in context.hooks_for(write.kind):
        if fields := hooks.spec_fields(write.kind, new, write.live):
            new = {**new, "spec": {**new["spec"], **fields}}
    if write.kind.stored == "Service":
        new = with_node_ports(new, write.live, context.store.list("Service"))
    return new


def _check_local_kind(context: WriteContext, write: Write, new: Obj) -> Warnings:
    """Checks a role or a binding, and warns of a kind that has no effect."""
    kind = write.kind
    warnings = (f"{kind.resource.plural} have no effect here: {kind.why_no_effect}",) if kind.why_no_effect else ()
    return warnings + context.roles.check(write.caller, new) if kind.grants else warnings


def _with_final_metadata(context: WriteContext, write: Write, new: Obj) -> Obj:
    """Returns ``new`` with the field managers after a write by hand, and without empty fields in its metadata."""
    metadata = dict(new["metadata"])
    if write.by_hand and write.live is not None:
        metadata["managedFields"] = managed_fields_after_update(write.live, new, manager=write.options.manager, now=context.now())
    return {**new, "metadata": {key: value for key, value in metadata.items() if value not in ({}, [], None)}}
