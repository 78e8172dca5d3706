"""The sets, and whether `veil apply` takes each without a change. A compose file goes through `veil convert` first."""

from pathlib import Path

import msgspec

from veil.base.types import Obj
from veil.cli.objects.convert import converted, printed
from veil.errors import FieldError, ManifestInvalid
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.manifest.validation.validate import read

SETS = Path(__file__).parent / "sets"


class Checked(msgspec.Struct, frozen=True, kw_only=True):
    """``causes`` why it is not taken, or does not run; ``remarks`` of the conversion; ``running_s`` from `veil apply` until all
    of it ran."""

    name: str
    causes: tuple[str, ...] = ()
    remarks: tuple[str, ...] = ()
    running_s: float | None = None

    @property
    def is_taken(self) -> bool:
        return not self.causes


def sets() -> dict[str, Path]:
    """The file of each, by its name."""
    return {path.stem: path / "compose.yaml" if path.is_dir() else path for path in sorted(SETS.iterdir())}


def manifests(path: Path) -> str:
    """What `veil apply` is given. Raises ManifestInvalid."""
    return printed(converted(path)) if path.name == "compose.yaml" else path.read_text()


def objects(path: Path) -> list[Obj]:
    """The same as objects. Raises ManifestInvalid."""
    return read(manifests(path), path.name, kinds=ANCHORED_KINDS, left_out=lambda remark: None)


def check(name: str, path: Path) -> Checked:
    try:
        remarks = [remark for one in converted(path) for remark in one.remarks] if path.name == "compose.yaml" else []
        objects(path)
    except ManifestInvalid as invalid:
        return Checked(name=name, causes=tuple(dict.fromkeys(map(_cause, invalid.errors))))
    return Checked(name=name, remarks=tuple(remarks))


def _cause(error: FieldError) -> str:
    """Without its line, and without all that could be there instead."""
    return f"{error.path.rsplit('.', 1)[-1]}: {error.message.split(': known are', 1)[0].split(': supported are', 1)[0]}"
