"""A node's directory records the key epochs that its operator has agreed to, and those that the node has accepted.

They are files and not rows of the journal: commands write them while the node runs, and a node that has to delete its journal
still knows whom it trusts. A *standing consent* lets the node take part in key renewals without asking its operator. Commands
write `standing`, `membership` and NUMBER.consent. The node writes the rest, and under a standing consent NUMBER.consent too.
"""

import os
from pathlib import Path
from typing import Any, TypeVar, cast

from veil.base import presence
from veil.base.durable import replace_file, sync_folder
from veil.base.types import Epoch
from veil.errors import ConfigInvalid, StorageUnavailable, WireInvalid
from veil.model.wire.codec import Message, decode, encode
from veil.model.wire.peers.consents import AcceptedEpoch, OperatorConsent
from veil.model.wire.peers.key_renewal import FOUNDERS_MIN, SEATS_MAX, MembershipTerms, StandingConsent

FOLDER = "consents"

M = TypeVar("M", bound=Message)


class ConsentFiles:
    """Reads and writes the records of the node in ``directory``. All methods block, and raise StorageUnavailable."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._folder = directory / FOLDER

    def consents(self) -> dict[Epoch, OperatorConsent]:
        """Returns the operator's latest consent for each epoch number."""
        return self._read("consent", OperatorConsent)

    def put_consent(self, epoch: Epoch, consent: OperatorConsent) -> None:
        self._write(f"{epoch}.consent", encode(consent))

    def consent_path(self, epoch: Epoch) -> Path:
        return self._folder / f"{epoch}.consent"

    def drop_consent(self, epoch: Epoch, digest: bytes) -> None:
        """Removes the consent to the epoch with ``digest``, if there is one."""
        if self.consents().get(epoch) == OperatorConsent(digest=digest, alone=False):
            self._remove(self.consent_path(epoch))

    def standing(self) -> StandingConsent | None:
        """Returns the operator's consent to renewals. One that cannot be read is none."""
        try:
            return decode((self._folder / "standing").read_bytes(), StandingConsent)
        except OSError, WireInvalid:
            return None

    def give_standing(self) -> None:
        self._write("standing", encode(StandingConsent(nonce=os.urandom(16))))

    def withdraw_standing(self) -> None:
        self._remove(self._folder / "standing")

    def follow_members(self, plan: str, founders: int) -> None:
        """Gives a standing consent under which the keys follow a founded cluster's organisations. Raises ConfigInvalid."""
        content = encode(MembershipTerms(plan=cast(Any, plan), founders=founders))
        try:
            decode(content, MembershipTerms)
        except WireInvalid as error:
            raise ConfigInvalid(
                f"no first keys have the plan {plan} and {founders} founders",
                hint=f"name the plan small or standard, and {FOUNDERS_MIN} to {SEATS_MAX} founders",
            ) from error
        self._write("membership", content)
        self.give_standing()

    @property
    def follows_members(self) -> bool:
        """True after :meth:`follow_members`, also once the standing consent is withdrawn."""
        return presence.exists(self._folder / "membership")

    def membership(self) -> MembershipTerms | None:
        path = self._folder / "membership"
        try:
            return decode(path.read_bytes(), MembershipTerms) if self.follows_members else None
        except (OSError, WireInvalid) as error:
            raise StorageUnavailable(
                f"{path} cannot be read: {error}",
                hint="check that the node's user owns it. If it is damaged, copy it from another node of the cluster",
            ) from error

    def accepted(self) -> dict[Epoch, AcceptedEpoch]:
        return self._read("accepted", AcceptedEpoch)

    def put_accepted(self, epoch: Epoch, accepted: AcceptedEpoch) -> None:
        self._write(f"{epoch}.accepted", encode(accepted))

    @property
    def has_begun(self) -> bool:
        """True once the node has read the chain to its end with a release that asks for consent."""
        return presence.exists(self._folder / "begun")

    def begin(self) -> None:
        self._write("begun", b"")

    def _read(self, suffix: str, kind: type[M]) -> dict[Epoch, M]:
        records = {}
        for path in presence.glob(self._folder, f"[0-9]*.{suffix}"):
            try:
                records[Epoch(int(path.stem))] = decode(path.read_bytes(), kind)
            except (OSError, ValueError, WireInvalid) as error:
                raise StorageUnavailable(
                    f"{path} cannot be read: {error}",
                    hint="check that the node's user owns it. If it is damaged, remove it and run `veil key accept DIGEST`",
                ) from error
        return records

    def _remove(self, path: Path) -> None:
        try:
            path.unlink()
            sync_folder(self._folder)
        except FileNotFoundError:
            return
        except OSError as error:
            raise StorageUnavailable(f"{path} cannot be removed: {error.strerror}", hint="act as the node's user") from error

    def _write(self, name: str, content: bytes) -> None:
        try:
            replace_file(self._folder / name, content)
            if os.geteuid() == 0:  # an operator may run a command as root, while the node runs as the owner of its directory
                owner = self._directory.stat()
                for path in (self._folder, self._folder / name):
                    os.chown(path, owner.st_uid, owner.st_gid, follow_symlinks=False)
        except OSError as error:
            raise StorageUnavailable(
                f"{self._folder / name} cannot be written: {error.strerror}",
                hint="check that the disk has room, and that the node's user owns this folder",
            ) from error
