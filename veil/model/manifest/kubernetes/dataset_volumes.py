"""Translates between a dataset's volume and its ``csi`` form, which every tool that knows only Kubernetes' own fields accepts."""

from collections.abc import Collection
from typing import Any

from veil.base.types import Obj
from veil.model.manifest.schemas import Schema

DRIVER = "dataset.veil.dev"

CSI_SCHEMA: Schema = {
    "type": "object",
    "description": f"A dataset, in the form that Kubernetes' own schemas allow. The only driver is {DRIVER}.",
    "properties": {
        "driver": {"type": "string", "description": f"Must be {DRIVER}."},
        "readOnly": {"type": "boolean", "description": "Must be true, if given: containers can only read a dataset."},
        "volumeAttributes": {
            "type": "object",
            "description": "Has the dataset's name under the key name.",
            "additionalProperties": {"type": "string"},
        },
    },
}


def named_plainly(volumes: list[Any]) -> list[str]:
    """Returns the names of the volumes that their author wrote with ``dataset``."""
    return [str(volume.get("name")) for volume in volumes if isinstance(volume, dict) and "dataset" in volume]


def from_csi(volume: Any) -> Any:
    """Returns a volume of DRIVER as a ``dataset``. Any other ``csi`` volume is left to the schema, which refuses it.

    A patch can add ``dataset`` to a volume that was shown as ``csi``: then the patch counts.
    """
    csi = volume.get("csi") if isinstance(volume, dict) else None
    if not isinstance(csi, dict) or not csi.keys() <= CSI_SCHEMA["properties"].keys():
        return volume
    if csi.get("driver") != DRIVER or csi.get("readOnly", True) is not True or "volumeAttributes" not in csi:
        return volume
    return {"dataset": csi["volumeAttributes"]} | {name: value for name, value in volume.items() if name != "csi"}


def shown_volume(volume: Obj, plain: Collection[str]) -> Obj:
    """Returns a valid volume as Kubernetes' kinds show it: a dataset as ``csi``, unless its name is among ``plain``."""
    if "dataset" not in volume or volume["name"] in plain:
        return volume
    return {"name": volume["name"], "csi": {"driver": DRIVER, "readOnly": True, "volumeAttributes": dict(volume["dataset"])}}
