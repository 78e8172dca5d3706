"""Every create, update and patch ends here: the new object is admitted, and then shown as a dry run, or stored."""

from veil.api.public_views import public_view
from veil.api.verbs import storing
from veil.api.verbs.admission import Admission, admit, is_chain_changed
from veil.api.verbs.context import Warnings, Write, WriteContext, Written
from veil.api.verbs.reading import to_served
from veil.base.types import Obj


async def carry_out(context: WriteContext, write: Write, new: Obj) -> Written:
    """Writes ``new``, once the verb has checked the caller's rights. Raises what :func:`admit` and the chain's writer raise."""
    admission = admit(context, write, new)
    if write.options.dry_run:
        return await _dry_run(context, write, admission)
    if not write.kind.anchored:
        return _answer(context, write, storing.put(context, write.kind, admission.object), admission.warnings)
    anchored, warnings = await storing.anchor(context, write, admission)
    return _answer(context, write, anchored, admission.warnings + warnings)


async def _dry_run(context: WriteContext, write: Write, admission: Admission) -> Written:
    """Returns the object as it would be stored, or what other organisations could read of it."""
    new = admission.object
    live = write.live
    if admission.admitted is not None:
        context.writer.check(admission.admitted, live)
    if write.options.shows_public:
        wanted = admission.admitted.with_notes(admission.notes) if admission.admitted else None
        view = await public_view(new, wanted, live, context.store, context.writer, write.options.assumed_names)
        return Written(view, warnings=admission.warnings)
    metadata = {"uid": "", "creationTimestamp": context.now(), **new["metadata"]}
    if is_chain_changed(new, live):
        metadata["generation"] = metadata.get("generation", 0) + 1
    return _answer(context, write, {**new, "metadata": metadata}, admission.warnings)


def _answer(context: WriteContext, write: Write, obj: Obj, warnings: Warnings) -> Written:
    return Written(to_served(context.store, write.caller, write.kind, obj), write.live is None, warnings)
