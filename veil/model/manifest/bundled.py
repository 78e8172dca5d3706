"""Finds the manifests and key plans that ship with Veil: inside the installed package, or beside it in a checkout."""

from pathlib import Path

from veil.base import presence

FOLDER = "manifests"
PLANS = Path(FOLDER, "keys")


def look_up(path: Path) -> Path:
    """Returns ``path`` if it exists, else the bundled file of that name: ``manifests/hello.yaml`` is found from anywhere."""
    if presence.exists(path) or path.parts[:1] != (FOLDER,):
        return path
    bundled_path = _home() / path
    return bundled_path if presence.exists(bundled_path) else path


def look_up_plan(path: Path) -> Path:
    """Looks a path up as :func:`look_up` does, and takes a single word as the name of a key plan: ``small``."""
    plan_path = bundled_plan(str(path))
    return plan_path if len(path.parts) == 1 and presence.exists(plan_path) and not presence.exists(path) else look_up(path)


def bundled_plan(name: str) -> Path:
    """Returns where Veil's own key plan of that name is, whatever files the working directory has."""
    return _home() / PLANS / f"{name}.yaml"


def _home() -> Path:
    """Returns the directory that has the folder of manifests."""
    package = Path(__file__).resolve().parents[2]
    return package if presence.is_dir(package / FOLDER) else package.parent
