"""Merges the annotations of objects that Git describes: those that the repository has dropped go, those of others stay.

One annotation has the names of those that came from Git.
"""

from collections.abc import Mapping

from veil.manifest.values.container_resources import RESERVED_ONLY
from veil.manifest.withheld import WITHHELD
from veil.rollout.names import TEMPLATE_GENERATION

FROM_GIT = "veil.dev/annotations-from-git"

_NODES = (WITHHELD, RESERVED_ONLY, TEMPLATE_GENERATION, FROM_GIT)
"""Nodes set these, whatever an exported manifest says."""


def merged(given: Mapping[str, str], live: Mapping[str, str]) -> dict[str, str]:
    """Returns what an object with the annotations ``live`` gets when Git says ``given``."""
    given = {key: value for key, value in given.items() if key not in _NODES}
    gone = {FROM_GIT, *live.get(FROM_GIT, "").split(",")}
    others = {key: value for key, value in live.items() if key not in gone}
    return others | given | ({FROM_GIT: ",".join(sorted(given))} if given else {})
