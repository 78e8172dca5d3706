"""Detects forks: two receipts which prove that an operator signed two updates with one number.

The contract slashes the operator's stake for that, and also a stake that it deposits later. A node reports each fork once.
"""

import logging
from dataclasses import dataclass

from veil.base.bounded_dict import BoundedDict
from veil.base.types import Address, NamespaceId
from veil.cluster.channel.signatures import ChannelSignatures
from veil.model.wire.channel import Attested, Update
from veil.model.wire.codec import digest

log = logging.getLogger(__name__)

REMEMBERED = 4096
"""How many of the newest receipts are remembered. An update is contested while it is new."""

TAKE_ANOTHER_ACCOUNT = (
    "that is this node's operator: its key was stolen, or the node runs twice or on an old journal. Every later stake of this "
    "account can be taken too, so move the node to another account before you stake again: `veil node set-operator`"
)


@dataclass(frozen=True, slots=True)
class UpdateReceipt:
    """Holds an operator's receipt for ``update``."""

    update: Update
    signature: bytes


@dataclass(frozen=True, slots=True)
class Fork:
    """Holds two receipts by ``operator`` for different updates with one number."""

    operator: Address
    first: UpdateReceipt
    second: UpdateReceipt


class Forks:
    """Inspects every receipt that passes this node. ``found`` has the forks that are not reported to the contract yet."""

    def __init__(self, signatures: ChannelSignatures) -> None:
        self._signatures = signatures
        self._seen = BoundedDict[tuple[NamespaceId, int, Address], UpdateReceipt](REMEMBERED)
        self._reported: set[tuple[NamespaceId, int, Address]] = set()
        self.found: list[Fork] = []

    def see(self, attested: Attested) -> None:
        """Compares the receipts of ``attested`` with those for other updates of the same number."""
        update = attested.update
        for signature in attested.receipts:
            operator = self._signatures.receiver_of(update, signature)
            if operator is None:
                continue
            key = (update.namespace, update.number, operator)
            receipt = UpdateReceipt(update, signature)
            before = self._seen.setdefault(key, receipt)
            if digest(before.update) != digest(update) and key not in self._reported:
                log.error("%s signed for two updates with number %d: its stake is liable", operator, update.number)
                if operator == self._signatures.account:
                    log.error(TAKE_ANOTHER_ACCOUNT)
                self._reported.add(key)
                self.found.append(Fork(operator, before, receipt))
