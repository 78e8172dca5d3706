"""What a development cluster needs of its machine. Looked for before anything is made, and what is missing is named together."""

from collections.abc import Callable

from veil.chain.devchain import find_anvil
from veil.errors import ConfigInvalid, VeilError
from veil.fhe.evaluation import installed
from veil.runtime.daemon import available
from veil.runtime.images.busybox import find_busybox


def check_machine(runtime: str) -> None:
    """Raises VeilError: what is missing and how to install it."""
    of_containers = (_check_containerd, find_busybox) if runtime == "containerd" else ()
    missing = [error for look in (*of_containers, find_anvil, installed.check) if (error := _refusal(look)) is not None]
    if len(missing) == 1:
        raise missing[0]
    if missing:
        raise ConfigInvalid("\n".join(("this machine lacks what a development cluster needs", *map(_line, missing))))


def _check_containerd() -> None:
    if why := available():
        raise ConfigInvalid(
            f"containerd cannot run here: {why}",
            hint="run as root, or try `--runtime process` (plain processes, nothing isolated)",
        )


def _refusal(look: Callable[[], object]) -> VeilError | None:
    try:
        look()
    except VeilError as error:
        return error
    return None


def _line(error: VeilError) -> str:
    return f"  {error.message}\n    {error.hint}"
