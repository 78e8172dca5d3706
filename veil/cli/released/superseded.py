"""Finds the contracts beside a registry that an upgrade does not replace, and that do not have this release's code."""

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from veil.cluster.chain.client import RegistryChain
    from veil.cluster.chain.governance.upgrades import Governing


class Superseded(NamedTuple):
    """Says which contract is not this release's, and how to replace it."""

    message: str
    todo: str

    def __str__(self) -> str:
        return f"{self.message}: {self.todo}"


def old_governor(address: str) -> Superseded:
    return Superseded(
        f"the Governor {address} is not this release's, so accepted proposals may never expire",
        "run `veil registry governor > governor.json`, and propose that file",
    )


def old_channel(address: str) -> Superseded:
    return Superseded(
        f"the channel {address} is not this release's, so a node that signs twice may keep its stake",
        "once the registry is upgraded, run `veil registry channel` and follow its steps",
    )


async def superseded(chain: RegistryChain, governing: Governing | None) -> list[Superseded]:
    """Returns the registry's Governor and its channel, where they are not this release's."""
    from veil.base.types import Address
    from veil.cluster.chain.governance.released_code import is_released_governor
    from veil.cluster.channel.contract import is_released
    from veil.model.wire.policy import read_policy

    outdated = []
    if governing is not None and (governor := governing.governor) is not None:
        is_current = await is_released_governor(chain.endpoints, governor.address, governing.timelock.address)
        outdated += [] if is_current else [old_governor(governor.address)]
    channel = read_policy(await chain.get_policy()).channel_address
    if channel and not await is_released(chain, Address(channel)):
        outdated.append(old_channel(channel))
    return outdated
