"""Makes the new object from a patch: a merge, a JSON patch, a strategic merge, or a server-side apply."""

from dataclasses import replace

from veil.api.access import rights
from veil.api.access.actions import action_on
from veil.api.field_managers import VEIL
from veil.api.field_managers import apply as apply_fields
from veil.api.kubernetes.views import is_shown
from veil.api.ports import Caller
from veil.api.status import Rejected
from veil.api.targets import Options, RequestTarget
from veil.api.verbs import names
from veil.api.verbs.bodies import has_precondition, to_stored
from veil.api.verbs.context import Write, WriteContext, Written
from veil.api.verbs.reading import live_object, to_served
from veil.api.verbs.replacing import replace_live
from veil.api.verbs.writing import carry_out
from veil.base.types import Obj
from veil.client.kinds import GROUP
from veil.client.requests import APPLY, JSON_PATCH, MERGE
from veil.errors import Forbidden, InvalidInput
from veil.model.kube_rules import patches
from veil.model.kube_rules.strategic import strategic as strategic_merge
from veil.model.manifest.validation.credentials import refuse_moved_login, unmasked
from veil.model.manifest.values.confidential import as_undecided, is_undecided

STRATEGIC = "application/strategic-merge-patch+json"


async def patch(
    context: WriteContext, caller: Caller, target: RequestTarget, form: str, change: object, options: Options
) -> Written:
    """Changes the object by a patch of media type ``form``."""
    kind = target.kind
    options = replace(options, compares=has_precondition(change))
    if form == APPLY:
        return await _apply(context, caller, target, change, options)
    live = live_object(context.store, caller, target)
    whole = to_served(context.store, replace(caller, user=None), kind, live)  # what is hidden from the user has to stay
    changed = patched(form, whole, change, strategic=kind.resource.group != GROUP)
    return await replace_live(context, caller, target, live, to_stored(kind, changed), options)


def patched(form: str, obj: Obj, change: object, *, strategic: bool = False) -> Obj:
    """Returns ``obj`` after a patch of media type ``form``. Raises Rejected (415), InvalidInput."""
    if form == MERGE:
        changed: Obj = patches.merge(obj, change)
        return changed
    if form == JSON_PATCH:
        return patches.json_patch(obj, change)
    if form == STRATEGIC and strategic:
        return strategic_merge(obj, change)
    accepted = ", ".join((JSON_PATCH, MERGE, APPLY))
    raise Rejected(
        415,
        "UnsupportedMediaType",
        f"the body of the request was in an unknown format - accepted media types include: {accepted}",
    )


async def _apply(context: WriteContext, caller: Caller, target: RequestTarget, change: object, options: Options) -> Written:
    kind = target.kind
    store = context.store
    applied = _applied_object(context, target, change, options)
    live = store.find(kind.stored, target.namespace, target.name)
    if live is not None and not is_shown(kind, live):
        names.require_free(store, kind, target.namespace, target.name)
    names.require_kind(live, options)  # before another manager's fields are reported as conflicts
    with_masks = applied
    applied = unmasked(applied, live)
    new = apply_fields(
        live, applied, manager=options.manager, force=options.force, now=context.now(), own_managers=context.managers
    )
    refuse_moved_login(with_masks, new, live)
    if is_undecided(applied):
        new = as_undecided(new)  # it gets the stored value again, and the warning
    if live is None:
        return await _create_by_apply(context, caller, target, new, options)
    live_object(store, caller, target)
    is_export = options.manager == VEIL or bool(applied["metadata"].get("creationTimestamp"))
    options = replace(options, compares=options.compares and not is_export)  # its version means nothing here
    if options.compares:
        new["metadata"]["resourceVersion"] = applied["metadata"]["resourceVersion"]
    written = await replace_live(context, caller, target, live, new, options, applies=True)
    for hooks in context.hooks_for(kind):
        hooks.warn_of_apply(kind, applied, live)
    return written


def _applied_object(context: WriteContext, target: RequestTarget, change: object, options: Options) -> Obj:
    """Returns the body of a server-side apply in the stored form, under the name in the path. Raises InvalidInput."""
    if not options.manager:
        raise InvalidInput("fieldManager: Required value: is required for apply patch")
    if not isinstance(change, dict):
        raise InvalidInput("an apply patch must be an object")
    applied = to_stored(target.kind, change)
    if applied["metadata"].get("managedFields"):
        raise InvalidInput("metadata.managedFields must be nil")
    applied["metadata"]["name"] = target.name
    if target.namespace:
        applied["metadata"]["namespace"] = target.namespace
    return names.with_name(context.store, context.random, target, applied) if target.kind.grants else applied


async def _create_by_apply(context: WriteContext, caller: Caller, target: RequestTarget, new: Obj, options: Options) -> Written:
    rights.check_create(caller, target.kind)
    if not caller.may(creation := action_on(target, "create")):
        raise Forbidden(f'User "{caller.username}" cannot {creation}', hint="an apply of a new object creates it")
    names.require_namespace(context.store, target.kind, new, options)
    rights.check_visible(caller, new)
    return await carry_out(context, Write(caller=caller, kind=target.kind, live=None, options=options), new)
