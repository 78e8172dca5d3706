"""Every create, update and patch ends here: the new object is admitted, and then shown as a dry run, or stored."""

from veil.api.public_views import public_view
from veil.api.verbs import storing
from veil.api.verbs.admission import CheckedObject, admit, is_chain_changed
from veil.api.verbs.context import Warnings, Write, WriteContext, Written
from veil.api.verbs.reading import to_served
from veil.base.types import Obj


async def carry_out(context: WriteContext, write: Write, new: Obj) -> Written:
    """Writes ``new``, once the verb has checked the caller's rights. Raises what :func:`admit` and the chain's writer raise."""
    checked = admit(context, write, new)
    if write.options.dry_run:
        return await _dry_run(context, write, checked)
    if not write.kind.anchored:
        return _answer(context, write, storing.put(context, write.kind, checked.object), checked.warnings)
    anchored, warnings = await storing.anchor(context, write, checked)
    return _answer(context, write, anchored, checked.warnings + warnings)


async def _dry_run(context: WriteContext, write: Write, checked: CheckedObject) -> Written:
    """Returns the object as it would be stored, or what other organisations could read of it."""
    new = checked.object
    live = write.live
    if checked.admitted is not None:
        context.writer.check(checked.admitted, live)
    if write.options.shows_public:
        wanted = checked.admitted.with_notes(checked.notes) if checked.admitted else None
        view = await public_view(new, wanted, live, context.store, context.writer, write.options.assumed_names)
        return Written(view, warnings=checked.warnings)
    metadata = {"uid": "", "creationTimestamp": context.now(), **new["metadata"]}
    if is_chain_changed(new, live):
        metadata["generation"] = metadata.get("generation", 0) + 1
    return _answer(context, write, {**new, "metadata": metadata}, checked.warnings)


def _answer(context: WriteContext, write: Write, obj: Obj, warnings: Warnings) -> Written:
    return Written(to_served(context.store, write.caller, write.kind, obj), write.live is None, warnings)
