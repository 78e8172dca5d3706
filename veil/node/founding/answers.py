"""Stores what an operator has answered to `veil found` or `veil join`, so that the command resumes with the same answers."""

import os
from pathlib import Path

from msgspec import structs

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.settings.loading import ENV_FILE, read_env_file
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.mesh.own_address import own_address
from veil.errors import ConfigInvalid
from veil.model.wire.codec import Message, decode, encode
from veil.node.founding.invitation import AnyLine, Charter, SmallLine

FILE = "founding"


class OperatorAnswers(Message, frozen=True, tag="veil/founding.1"):
    """Holds an operator's answers.

    ``name`` is that of the organisation, the further node or the witness. A founder has no ``line``.
    """

    charter: Charter
    name: str
    address: str
    """The text of a :class:`MachineAddress`."""
    share_percent: int
    rpc: str
    """The endpoints of an outside chain; empty for the members' own."""
    line: AnyLine | None = None
    variables: tuple[tuple[str, str], ...] = ()
    """The settings that the command had in its environment. A new shell lacks them."""
    organisation: str = ""
    """The machine's organisation, once it is admitted and its files are complete."""

    @property
    def machine(self) -> MachineAddress:
        return MachineAddress.parse(self.address)

    @property
    def is_small(self) -> bool:
        return isinstance(self.line, SmallLine)

    @property
    def runs_chain(self) -> bool:
        """True if the machine keeps a copy of the members' chain."""
        return not (self.rpc or self.is_small)


def read_answers(directory: Path) -> OperatorAnswers | None:
    """Returns the stored answers, with the address and the endpoints that `node.env` has now; None if there are none.

    Raises ConfigInvalid, WireInvalid, OSError.
    """
    if not presence.exists(path := directory / FILE):
        return None
    answers = decode(path.read_bytes(), OperatorAnswers)
    rpc = answers.rpc and (read_env_file(directory / ENV_FILE).get("VEIL_CHAIN_RPC") or answers.rpc)
    return structs.replace(answers, address=str(own_address(directory, answers.machine)), rpc=rpc)


def members_answers(directory: Path) -> OperatorAnswers:
    """Returns the answers of a machine that has become a member. Raises ConfigInvalid."""
    answers = read_answers(directory)
    if answers is None:
        hint = "name that directory with --dir. Where an administrator runs the registry, use `veil node approve`"
        raise ConfigInvalid(f"{directory} was not made by `veil found` or `veil join`", hint=hint)
    if not answers.organisation:
        raise ConfigInvalid("this machine is no member yet", hint=f"run `veil {'join' if answers.line else 'found'}` again")
    return answers


def write_answers(directory: Path, answers: OperatorAnswers) -> None:
    """Raises OSError."""
    replace_file(directory / FILE, encode(answers))


def key_file(directory: Path, name: str) -> Path:
    """Returns the file of a key, and makes the key first if it is missing. A power cut leaves no partial key. Raises OSError."""
    if not presence.exists(path := directory / name):
        replace_file(path, f"{os.urandom(32).hex()}\n".encode())
    return path
