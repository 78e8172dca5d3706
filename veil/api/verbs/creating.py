"""Creates an object from the body of a request."""

from veil.api.access import rights
from veil.api.ports import Caller
from veil.api.targets import Options, RequestTarget
from veil.api.verbs import names
from veil.api.verbs.bodies import SERVERS_METADATA, to_stored
from veil.api.verbs.context import Write, WriteContext, Written
from veil.api.verbs.writing import carry_out
from veil.base.types import Obj


async def create(context: WriteContext, caller: Caller, target: RequestTarget, body: Obj, options: Options) -> Written:
    """Creates the object. Raises AlreadyExists besides what every write raises."""
    kind = target.kind
    store = context.store
    rights.check_create(caller, kind)
    new = names.with_name(store, context.random, target, to_stored(kind, body))
    metadata = new["metadata"]
    names.require_namespace(store, kind, new, options)
    names.require_free(store, kind, metadata.get("namespace", ""), metadata["name"])
    if kind.stored == "Instance":
        names.require_present_name(store, new)
    rights.check_visible(caller, new)
    new["metadata"] = {
        key: value for key, value in metadata.items() if key not in SERVERS_METADATA or key in ("name", "namespace")
    }
    new.pop("status", None)
    return await carry_out(context, Write(caller=caller, kind=kind, live=None, options=options), new)
