"""Fits an object to the node that this command talks to, which may run an earlier release than the command."""

from typing import TYPE_CHECKING

from veil.client.command_line.output import print_warning

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Obj


def as_known_to(client: "BlockingClient", obj: "Obj") -> "Obj":
    """Returns a valid object without the preferred placement rules that the node does not know, and warns of each."""
    from veil.model.manifest.kubernetes.wishes import without_wishes
    from veil.model.manifest.values.located import path_text

    rest, paths = without_wishes(obj)
    if not paths:
        return obj
    from veil.model.wire import compatibility
    from veil.model.wire.compatibility import release_of

    version = str(client.version()["gitVersion"]).rpartition("+veil-")[2]
    since = compatibility.PLACEMENT_RULES.version
    if compatibility.PLACEMENT_RULES.is_in(release_of(version)):
        return obj
    remedy = f"ask an administrator to run `veil policy set --least-version {since}` once all nodes are updated"
    for path in paths:
        print_warning(f"{path_text(path)} is ignored: the node runs {version}: {remedy}")
    return rest
