"""Validates an object that is to go to the chain: against its schema, against the cluster, and against its stored state."""

from collections.abc import Callable
from functools import partial

from veil.api.changes import check_change, check_unread_claims, is_unchecked
from veil.api.kinds import CLAIM, Kind
from veil.api.kubernetes.unreached import unreached_by
from veil.api.kubernetes.views import check_shown, written_as
from veil.api.targets import Options
from veil.api.validation import (
    admissible,
    as_stored,
    check_crowding,
    without_unwritable_preferences,
)
from veil.api.verbs.context import Warnings, Write, WriteContext
from veil.base.types import Obj
from veil.client.kinds import GROUP
from veil.errors import FieldError, Forbidden, ManifestInvalid
from veil.model.manifest.kubernetes.shared_names import WORKLOAD_FORMS
from veil.model.manifest.validation import secret_reach
from veil.model.manifest.values.located import Path, as_is
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects.canonical import Admitted


def validated(context: WriteContext, write: Write, new: Obj, sent: Obj) -> tuple[Obj, Admitted, Warnings]:
    """Returns ``new`` with its defaults, its parts for the chain, and warnings. Raises ManifestInvalid, InvalidInput, Forbidden.

    ``sent`` is the object without the fields that the node has assigned.
    """
    kind = write.kind
    live = write.live
    store = context.store
    admitted, warnings = admissible(new, live, write.options.validation, form=written_as(kind))
    new = {**new, "metadata": {**new["metadata"], "labels": admitted.parts.labels}, "spec": admitted.spec}
    new, admitted, set_aside = without_unwritable_preferences(new, admitted, live, context.writer)
    new, admitted, not_stored = as_stored(new, admitted, live)
    warnings += check_crowding(new, live, _written_at(kind, write.options))
    namespace = store.find("Namespace", "", new["metadata"].get("namespace", ""))
    warnings += (*set_aside, *not_stored, *secret_reach.warnings(new, namespace, partial(store.list, "Node")))
    for hooks in context.hooks_for(kind):
        hooks.warn_of_change(kind, sent, new, live)
    if kind.stored in ("ConfigMap", "Secret") and live is not None and live["spec"] != new["spec"]:
        warnings += tuple(unreached_by(new, store))
    check_shown(kind, new)
    if live is not None:
        warnings += _checked_change(kind, live, admitted, write.options, store)
    return new, admitted, warnings


def _written_at(kind: Kind, options: Options) -> Callable[[Path], Path]:
    """Returns where the kind that the client's user wrote has a field of ours."""
    form = WORKLOAD_FORMS.get(options.written_as) or written_as(kind)
    return form.written_at if form else as_is


def _checked_change(kind: Kind, live: Obj, admitted: Admitted, options: Options, store: ObjectStore) -> Warnings:
    """Returns a warning for what this node cannot compare. Raises what :func:`check_change` raises."""
    written_at = _written_at(kind, options)
    try:
        check_change(live, admitted.spec, written_at)
    except Forbidden as error:
        if kind.resource.group == GROUP:
            raise
        raise ManifestInvalid([FieldError("", error.message)], hint=error.hint) from None  # Kubernetes' clients expect 422
    if not is_unchecked(live):
        return ()
    check_unread_claims(live, admitted.spec, store.list(CLAIM.stored, live["metadata"]["namespace"]), written_at)
    return ("this node cannot read the stored claim templates: check with `veil get pvc` that names stay and sizes only grow",)
