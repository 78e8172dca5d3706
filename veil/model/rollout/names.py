"""Names and labels an Instance, and reads such a name.

Each (workload, template generation, replica) has exactly one name: two controllers that make the same decision make the same
object, and the second one gets AlreadyExists instead of making a duplicate. Scaling changes neither the generation nor the names.
"""

import re
from typing import NamedTuple

from veil.base.types import LABEL_GENERATION as LABEL_GENERATION
from veil.base.types import LABEL_REPLICA as LABEL_REPLICA
from veil.base.types import LABEL_WORKLOAD as LABEL_WORKLOAD
from veil.base.types import TEMPLATE_GENERATION as TEMPLATE_GENERATION

TO_END = "veil.dev/to-end"
"""A node that cannot read a Workload's template sets this annotation if the replicas end by themselves."""

RUNS_ON = "veil.dev/runs-on"
"""A deleted Workload has this annotation if its replicas run until its finalizers are gone."""

SUPPLIED = "veil.dev/supplied"
"""This annotation says after which generation a template got the objects that it names, if they came later."""

ZONE = "veil.internal"
"""Instances know each other by names below this zone."""

_NAME = re.compile(r"(?P<workload>.+)-(?P<generation>0|[1-9][0-9]*)-(?P<replica>0|[1-9][0-9]*)", re.ASCII)


class InstanceName(NamedTuple):
    """Holds the parts of an Instance's name."""

    workload: str
    generation: int
    replica: int


def instance_name(workload: str, generation: int, replica: int) -> str:
    """Returns the name of a workload's replica in one template generation; unique within the namespace."""
    return f"{workload}-{generation}-{replica}"


def parse_instance_name(name: str) -> InstanceName | None:
    """Returns the parts of a name that :func:`instance_name` made; None for any other name."""
    match = _NAME.fullmatch(name)
    if match is None:
        return None
    return InstanceName(match["workload"], int(match["generation"]), int(match["replica"]))


def instance_labels(workload: str, generation: int, replica: int) -> dict[str, str]:
    """Returns the three labels that every Instance carries besides its workload's own."""
    return {LABEL_WORKLOAD: workload, LABEL_GENERATION: str(generation), LABEL_REPLICA: str(replica)}
