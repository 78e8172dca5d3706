"""Draws and keeps the room that a node never offers to other organisations.

A tenant sees every change of the reserve as a change of the offered room, and several draws average out. So the node draws once
and stores absolute amounts, not percentages. They stay when the setting or the machine's size changes. The draw comes from the
node's key: a backup from before the draw gives the same amounts on a machine of the same size.

A node could also hide when its replicas end, by offering freed room only once in a period. That hides little for its price, so
Veil does not do it. The change from period to period would still show, and so would most starts, because a node must refuse what
no longer fits. In ``python -m bench.leakage --party rounding``, with 3.5 replicas ending in each period, 10.5 % less demand is
placed, and 59 % of the starts still show at once.
"""

import hmac
import logging
from collections.abc import Callable
from dataclasses import astuple
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import NOTHING, Figures, Secret
from veil.errors import ConfigInvalid

log = logging.getLogger(__name__)

FILE = "reserve.json"

SIZE_BITS = 6
"""How many leading bits of a size count: a machine's memory differs a little from one kernel to the next."""


class SecretReserve(msgspec.Struct, frozen=True, tag="secret-reserve/1"):
    """Holds the amounts, and the setting with which they were drawn."""

    percent: int
    amounts: Figures


NO_RESERVE = SecretReserve(0, NOTHING)


def draw(key: Secret, percent: int, size: Figures) -> SecretReserve:
    """Returns for each resource a uniform amount below ``percent`` of ``size``. GPUs are too few to hide. Pure."""

    def amount(resource: str) -> int:
        whole: int = getattr(size, resource)
        dropped = max(0, whole.bit_length() - SIZE_BITS)
        most = (whole >> dropped << dropped) * percent // 100
        # The bound ``most`` goes into the hash, so that each bound gets an unrelated random number. If two draws with different
        # bounds used the same number, their difference would reveal both.
        random_bytes = hmac.digest(key.reveal(), f"veil/secret-reserve.1 {resource} {most}".encode(), "sha256")
        return int.from_bytes(random_bytes) % max(1, most)

    amounts = {resource: amount(resource) for resource in ("cpu_milli", "memory_bytes", "disk_bytes")}
    return SecretReserve(percent, Figures(**amounts, gpu_count=0))


def load_reserve(directory: Path, key: Secret, percent: int, size: Callable[[], Figures]) -> SecretReserve:
    """Returns the node's reserve, and draws it if ``percent`` asks for the first one. Blocks. Raises ConfigInvalid."""
    path = directory / FILE
    try:
        if not presence.exists(path):
            if not percent:
                return NO_RESERVE
            replace_file(path, msgspec.json.encode(draw(key, percent, size())))
            log.info("the secret reserve is drawn: repeat the node's backup, with %s", path)
        reserve = msgspec.json.decode(path.read_bytes(), type=SecretReserve)
    except OSError as error:
        raise ConfigInvalid(f"{path}: {error.strerror}", hint="let the node's user read and write it") from error
    except msgspec.DecodeError as error:
        raise _damaged(path) from error
    if min(reserve.percent, *astuple(reserve.amounts)) < 0:
        raise _damaged(path)
    if reserve.percent != percent:
        log.warning(
            "VEIL_SECRET_RESERVE_PERCENT is %d, but the reserve stays as drawn with %d, because tenants would see a change. "
            "To change it anyway, delete %s and restart the node",
            percent,
            reserve.percent,
            path,
        )
    return reserve


def _damaged(path: Path) -> ConfigInvalid:
    return ConfigInvalid(f"{path} is damaged", hint="restore it from the node's backup, or delete it to draw the reserve again")
