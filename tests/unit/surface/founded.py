"""What the commands of a founded cluster print with ``-o json``.

The registry in memory has no council, and nothing here starts a service. So the commands get fixed records, and print them.
"""

import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from unittest.mock import AsyncMock, MagicMock, Mock, patch

from tests.unit.node.founding.lines import CHARTER, LINE
from tests.unit.surface.administering import EPOCH, NOWHERE, SCHEDULED, SOMEBODY
from tests.unit.surface.entries import Entries
from tests.unit.surface.outputs import fields, merged, printed
from veil.base.identity import peer_id_text
from veil.base.settings.loading import write_settings
from veil.cluster.chain.governance.timelock import ContractCall
from veil.cluster.chain.organisations.council import CallVotes
from veil.cluster.chain.organisations.vote_words import VoteWords
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.status import ChainStatus, ValidatorStatus
from veil.model.store.rows import NodeRow, OrganisationRow
from veil.node.founding.answers import OperatorAnswers, write_answers
from veil.node.founding.approval import invitation_fields
from veil.secrecy.objects.agreed import key_epoch

SEAT = NodeRow(peer=b"s" * 32, operator=SOMEBODY, status="Active", proven=True, registered_rv=1)
CLINIC = OrganisationRow(id=SOMEBODY, name="clinic", key=SOMEBODY, seat=SEAT.peer, offered_key=SOMEBODY)
WITNESS = OrganisationRow(id="0x" + "33" * 20, name="notary", key=SOMEBODY, seat=b"w" * 32, witness=True)

COMMANDS = (
    ("status", ""),
    ("invite", "lab"),
    ("invite", "lab --revoke"),
    ("invite", "--list"),
    ("approve", ""),
    ("approve", "lab"),
    ("chain status", ""),
    ("organisation list", ""),
    ("organisation votes", ""),
    ("organisation votes", "--approve 0123456789abcdef"),
    ("organisation expel", "clinic"),
    ("organisation leave", "clinic"),
    ("organisation rename", "clinic hospital"),
    ("organisation set-key", f"clinic {SOMEBODY}"),
    ("organisation set-key", f"clinic {SOMEBODY} --timelock"),
    ("organisation set-seat", f"clinic {peer_id_text(SEAT.peer)}"),
    ("found", ""),
    ("join", "--yes"),
)


def founded() -> Entries:
    entries: Entries = {}
    with tempfile.TemporaryDirectory() as directory, _fixed_records():
        home = Path(directory)
        write_settings(home, {"VEIL_NODE_NAME": "clinic", "VEIL_CHAIN_RPC": NOWHERE, "VEIL_CONTRACT_ADDRESS": SOMEBODY})
        ChainFiles(home).genesis.parent.mkdir(parents=True)
        ChainFiles(home).genesis.touch()
        for command, arguments in COMMANDS:
            line = LINE if command == "join" else None
            write_answers(home, OperatorAnswers(CHARTER, "clinic", "127.0.0.1", 50, "", line, organisation="clinic"))
            code, answer = printed(*command.split(), *arguments.split(), "--dir", directory, "-o", "json")
            assert code == 0, answer
            entries = merged(entries, fields(f"veil {command}", answer))
    return entries


@contextmanager
def _fixed_records() -> Iterator[None]:
    invitation = Mock(kind="organisation", status="Asked", request=Mock(host="lab.example"), approvals=(), needed=2, expiry_s=1)
    invitation.name = "lab"
    council = AsyncMock()
    council.invitations.return_value = [invitation]
    council.organisations.return_value = [CLINIC]
    council.tallies.return_value = [CallVotes(call=ContractCall(SOMEBODY, b"call"), votes=(SOMEBODY,), needed=2, round=0)]
    council.newest_tallies.return_value = (council.tallies.return_value, False)
    council.vote.return_value = council.tallies.return_value[0]
    projection = Mock(policy=bytes, organisations=lambda: [CLINIC, WITNESS], members=lambda: {SEAT.peer: SEAT})
    chain, status = AsyncMock(encode=Mock()), _chain_status()
    client = MagicMock()
    client().__enter__().list.return_value = {"items": [key_epoch(1, "Active", EPOCH)]}
    replacements = {
        "cli.founding.report.BlockingClient": client,
        "cli.founding.firewall.BlockingClient": client,
        "cli.founding.report.registry_read": _opening((chain, projection)),
        "cli.founding.report.council_of": AsyncMock(return_value=council),
        "cli.founding.council.own_cluster": _opening(Mock(council=council)),
        "cli.founding.machine.NewMachine": Mock(),
        "cli.founding.found._found": AsyncMock(),
        "cli.founding.join._join": AsyncMock(),
        "cli.founding.invite._invite": AsyncMock(return_value=LINE),
        "cli.founding.invite._revoke": AsyncMock(),
        "cli.founding.approve._approve": AsyncMock(return_value=invitation_fields(invitation)),
        "cluster.chain.organisations.vote_words.VoteReader.words": AsyncMock(return_value=VoteWords(["a"], ["b"], [])),
        "cli.registry.organisation.registry_read": _opening((chain, projection)),
        "node.founding.report.chain_status": AsyncMock(return_value=status),
        "cluster.members_chain.status.chain_status": AsyncMock(return_value=status),
        "cluster.chain.organisations.council.council_of": AsyncMock(return_value=council),
        "cluster.chain.organisations.records.read_organisations": council.organisations,
        "cluster.chain.governance.upgrades.call_by_timelock": AsyncMock(return_value=SCHEDULED),
    }
    with ExitStack() as stack:
        for name, replacement in replacements.items():
            stack.enter_context(patch(f"veil.{name}", replacement))
        yield


def _chain_status() -> ChainStatus:
    validator = ValidatorStatus(key=SEAT.peer, name="clinic", signs=True, is_own=True, is_connected=True)
    return ChainStatus(height=7, age_s=1.0, catching_up=False, peers=1, validators=(validator,))


def _opening(opened: object) -> MagicMock:
    """Returns a function whose asynchronous context gives ``opened``."""
    function = MagicMock()
    function().__aenter__.return_value = opened
    return function
