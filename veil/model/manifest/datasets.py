"""Says which datasets a template mounts. Pure."""

from collections.abc import Mapping
from typing import Any


def datasets_of(template: Mapping[str, Any]) -> tuple[str, ...]:
    """Returns the names of the datasets among the template's volumes, each once and sorted."""
    volumes = template.get("volumes") or ()
    return tuple(sorted({str(dataset["name"]) for volume in volumes if (dataset := volume.get("dataset"))}))
