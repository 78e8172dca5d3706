"""What the commands that administer a registry print with ``-o json``: each is run against a registry in memory."""

import asyncio
import contextlib
import json
import os
import tempfile
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock, patch

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from msgspec import inspect

from tests.doubles.chain.ledger import Ledger
from tests.doubles.chain.registry import FAKE_PARTS, FAKE_REGISTRY, FakeChain
from tests.doubles.image_archives import layer_with, write_archive
from tests.doubles.results import hold
from tests.unit.cli.node_reset.commands import make_node
from tests.unit.model.wire.examples import example
from tests.unit.surface.entries import Entries
from tests.unit.surface.outputs import fields, merged, printed
from veil.base.identity import Identity, peer_id_text
from veil.base.settings.loading import write_settings
from veil.base.types import Address, Digest, Epoch, Generation, PeerId
from veil.cli.dev_cluster.layout import ClusterRecord, Layout, NodeRecord
from veil.cli.dev_cluster.processes import record_of
from veil.cluster.chain.governance.deploy import Deployment
from veil.cluster.chain.governance.governor import Proposal
from veil.cluster.chain.governance.timelock import ContractCall, Operation
from veil.cluster.chain.governance.upgrades import Status
from veil.cluster.chain.ports import NODE_STATUSES
from veil.cluster.chain.records import StakeTerms
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.mesh.blobs import BlobStore
from veil.host.datasets.approvals import WaitingProgram
from veil.host.datasets.programs import DatasetProgram
from veil.host.datasets.site import DatasetFiles
from veil.model.released.node_info import NodeInfoV3
from veil.model.wire.codec import digest, encode
from veil.model.wire.nodes import KeyEpoch, NodeInfo
from veil.model.wire.objects import object_id
from veil.model.wire.signed import sign
from veil.secrecy.ceremony.dealing import Dealt

MONTH_S = 30 * 24 * 3600
SOMEBODY = "0x" + "22" * 20
NOTE = "6e" * 32
NOWHERE = "http://127.0.0.1:0"
"""Nothing asks it, and nothing could."""

SCHEDULED = Operation(b"o" * 32, Address(SOMEBODY), 1_700_000_000)
EPOCH: KeyEpoch = example(inspect.type_info(KeyEpoch), count(1))

PROPOSED = Proposal(Address(SOMEBODY), (ContractCall(Address(SOMEBODY), b"call"),), "why", 1_700_000_000)
VOTES = {"against": 0, "for": 1, "abstain": 0}

GOVERNANCE = {
    "status": Status(
        implementation=Address(SOMEBODY),
        administration=Address(SOMEBODY),
        paused=False,
        rv=1,
        members=3,
        down_signers=2,
        roles={"NODE_ADMIN": [Address(SOMEBODY)]},
        timelock=Address(SOMEBODY),
        delay_s=3600,
        terms=StakeTerms(min_stake_wei=0, dispute_bond_wei=0, unbond_period_s=60, resolve_period_s=60),
        timelock_roles={"PROPOSER_ROLE": [Address(SOMEBODY)]},
        released=["registry", "implementation", "timelock"],
    ),
    "role_holders": {"NODE_ADMIN": [Address(SOMEBODY)]},
    "governing_of": None,
    "change_delay": SCHEDULED,
    "role_admin": "DEFAULT_ADMIN_ROLE",
    "change_role": SCHEDULED,
    "change_role_admin": SCHEDULED,
    "schedule_upgrade": (Address(SOMEBODY), SCHEDULED),
    "execute_upgrade": SCHEDULED,
    "pay_pool": SCHEDULED,
    "unpause": SCHEDULED,
    "scheduled": [SCHEDULED],
    "execute": SCHEDULED,
    "cancel": SCHEDULED,
    "now_s_of": 1_700_000_000,
}
"""What the timelock's side of the registry answers: the one part that the registry in memory does not have."""

VOTING = {
    "voters_contract": SOMEBODY,
    "propose": PROPOSED,
    "proposals": [(PROPOSED, "Active", VOTES)],
    "vote": VOTES,
    "schedule": SCHEDULED,
}
"""And the organisations' votes on what it does."""


class _Registry(FakeChain):
    """Also what only the real client has and these commands use."""

    registry = FAKE_REGISTRY
    endpoints = Mock(complaints=["an endpoint lags"])
    sender = Mock()

    async def council(self) -> None:
        """An administrator runs it."""

    async def read_newer(self, function: str) -> tuple[list[Address], list[object]]:
        assert function == "organisations", function
        return [], []

    async def read(self, function: str, *arguments: PeerId) -> Any:
        if function == "paused":
            return self.ledger.paused
        if function == "imageRoot":
            return self.ledger.read().image_root
        assert function == "getNode", function
        node = self.ledger.read().nodes[arguments[0]]
        return node.operator, NODE_STATUSES.index(node.status)


class _Place:
    """A node's directory, whose operator holds every role."""

    def __init__(self, home: Path) -> None:
        identity, operator = Identity.generate(), LocalSigner.generate()
        identity.save(home / "peer.key")
        operator.save(home / "operator.key")
        settings = {"VEIL_NODE_NAME": "node-1", "VEIL_CHAIN_RPC": NOWHERE, "VEIL_CONTRACT_ADDRESS": FAKE_REGISTRY}
        write_settings(home, settings)
        self.home, self.identity, self.operator = home, identity, operator.address
        self.peer = peer_id_text(identity.peer_id)
        self.ledger = Ledger(operator.address)
        self.found: Entries = {}

    def chain(self, *_: object, **__: object) -> _Registry:
        return _Registry(self.ledger, self.operator)

    def told(self, *arguments: str, of: int = 2, directory: bool = True) -> Any:
        """Run a command, and keep the fields of its answer. ``of``: how many words are its name."""
        self.ledger.wake()  # whoever waited did so in the loop of the command before
        code, value = printed(*arguments, "-o", "json", *(("--dir", str(self.home)) if directory else ()))
        assert code == 0, value
        self.found = merged(self.found, fields(" ".join(["veil", *arguments[:of]]), value))
        return value


def administering() -> Entries:
    """Of every command that reads or changes a registry, of `veil dataset`, of `veil image` and of `veil dev status`."""
    with tempfile.TemporaryDirectory() as directory, _registry_in_memory(Path(directory)) as place:
        _nodes(place)
        _disputes(place)
        _policy(place)
        _signers(place)
        _datasets(place)
        _images(place)
        _rights(place)
        _governance(place)
        _epochs(place)
        _leaving(place)
        _dev(place)
        return place.found


@contextlib.contextmanager
def _registry_in_memory(home: Path) -> Iterator[_Place]:
    place = _Place(home)
    with contextlib.ExitStack() as stack:
        stack.enter_context(patch("veil.cluster.chain.client.RegistryChain", place.chain))
        for function, answer in GOVERNANCE.items():
            stack.enter_context(patch(f"veil.cluster.chain.governance.upgrades.{function}", AsyncMock(return_value=answer)))
        for function, answer in VOTING.items():
            stack.enter_context(patch(f"veil.cluster.chain.governance.votes.{function}", AsyncMock(return_value=answer)))
        stack.enter_context(patch("veil.cluster.chain.governance.unused.refuse_unused", AsyncMock()))
        yield place


def _nodes(place: _Place) -> None:
    chain, peer = place.chain(), place.identity.peer_id
    place.told("node", "init")
    place.told("node", "register")
    place.told("node", "approve", place.peer)
    place.told("node", "stake", "4")
    place.told("node", "payee", place.operator)
    place.told("node", "operator", place.operator)
    info = NodeInfo(peer=peer, sequence=1, name="node-1", addresses=("/ip4/192.0.2.1/tcp/1",), labels={"zone": "eu"})
    asyncio.run(chain.publish_node_info(peer, encode(sign(place.identity, chain.cluster, NodeInfoV3.of(info)))))
    place.told("node", "vouch", place.peer)
    place.told("node", "slash", place.peer, "1", "--reason", str(place.home / "node.env"))
    squatted = Identity.generate().peer_id
    asyncio.run(chain.register_node(squatted, place.operator))
    place.told("node", "mark-down", place.peer)
    asyncio.run(chain.mark_up(peer, 2))
    place.told("node", "reassign", peer_id_text(squatted), SOMEBODY)
    place.told("node", "remove", peer_id_text(squatted))


def _disputes(place: _Place) -> None:
    asyncio.run(place.chain().anchor_deployment(Digest(bytes.fromhex(NOTE))))
    why = str(place.home / "node.env")
    opened = place.told("dispute", "open", "--note", NOTE, "--accused", place.peer, "--evidence", why)["dispute"]
    place.told("dispute", "list", "--all")
    place.told("dispute", "add-evidence", opened, why)
    place.told("dispute", "show", opened)
    place.ledger.advance(MONTH_S)
    place.told("dispute", "lapse", opened)
    opened = place.told("dispute", "open", "--note", NOTE, "--accused", place.peer, "--evidence", why)["dispute"]
    place.told("dispute", "resolve", opened, "--uphold", "--reason", why)
    place.told("node", "withdraw")


def _leaving(place: _Place) -> None:
    place.told("node", "leave")
    place.ledger.advance(MONTH_S)
    place.told("node", "leave")


def _policy(place: _Place) -> None:
    image = "app:1@sha256:" + "33" * 32
    place.told("policy", "get")
    place.told("policy", "set", "--profile", "precise")
    place.told("policy", "stake-terms")
    place.told("policy", "limit", "--default")
    place.told("policy", "restrict")
    place.told("policy", "down-signers")
    place.told("policy", "pin-image", image)
    place.told("policy", "allow-image", image)


def _signers(place: _Place) -> None:
    key, root = place.home / "cosign.pub", place.home / "root.json"
    public = ec.generate_private_key(ec.SECP256R1()).public_key()
    key.write_bytes(public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo))
    kind = "application/vnd.dev.sigstore.trustedroot+json;version=0.1"
    root.write_text(json.dumps({"mediaType": kind, "certificateAuthorities": [{}], "tlogs": [{}]}))
    place.told("policy", "set", "--least-version", "0.6.0", "--force")
    place.told("policy", "trust-signer", "ours", "--key", str(key))
    place.told("policy", "trust-signer", "ci", "--issuer", "https://ci.example", "--subject", "ci", "--trusted-root", str(root))
    place.told("policy", "signers")


def _datasets(place: _Place) -> None:
    approved, refused = ("sha256:" + digits * 32 for digits in ("33", "44"))
    rules = {
        "path": str(place.home / "heart"),
        "contact": "data@example.org",
        "owners": [place.operator],
        "connectTo": ["study/collector"],
    }
    (place.home / "datasets.yaml").write_text(json.dumps({"datasets": {"heart": rules}}))
    program = DatasetProgram(image="app:1", digests=(refused,))
    waits = WaitingProgram(program=program, workload="study/count", owners=(place.operator,), why="not approved", at_s=1.0)
    DatasetFiles(place.home, None).waiting.add("heart", waits)
    place.told("dataset", "approve", "heart", approved)
    place.told("dataset", "approve", "heart", "--owner", SOMEBODY)
    hold(DatasetFiles(place.home, None), "5f1c0a7be214", {"results/mean.txt": b"60"})
    place.told("dataset", "review", "heart", "5f1c0a7be214")
    place.told("dataset", "review", "heart", "5f1c0a7be214", "--release", "results/mean.txt")
    place.told("dataset", "list")
    for what in (approved, SOMEBODY):
        place.told("dataset", "withdraw", "heart", what)
    place.told("dataset", "record")
    place.told("node", "reset", "--yes", "--dir", str(make_node(place.home / "old", VEIL_GRACE_MAX_S="long")), directory=False)


def _images(place: _Place) -> None:
    archive = write_archive(place.home / "app.tar", layer_with(b"x"), name="app:1")
    for words in (("load", str(archive)), ("list",), ("remove", "app:1")):
        place.told("image", *words, "-n", "team")


def _rights(place: _Place) -> None:
    asyncio.run(place.chain().apply_object(1, object_id("team", ""), Generation(0), b"team"))
    place.told("rights", "grant", "team", SOMEBODY, "edit", "view")
    place.told("rights", "list", "team")
    place.told("rights", "revoke", "team", SOMEBODY, "edit")
    place.told("rights", "transfer", "team", "--role", "NODE_ADMIN")


def _governance(place: _Place) -> None:
    place.told("role", "list")
    for verb in ("grant", "revoke"):
        place.told("role", verb, "NODE_ADMIN", SOMEBODY)
    place.told("role", "set-admin", "TEAM", "NODE_ADMIN")
    place.told("cluster", "status")
    place.told("cluster", "upgrade")
    place.told("cluster", "upgrade", "--execute", SOMEBODY)
    place.told("cluster", "pay-pool", SOMEBODY, "0.5")
    place.told("registry", "set-delay", str(MONTH_S))
    place.told("cluster", "pause")
    place.told("cluster", "unpause")
    place.ledger.paused = False
    place.told("cluster", "scheduled")
    for verb in ("execute", "cancel"):
        place.told("cluster", verb, SCHEDULED.id.hex())
    place.told("cluster", "propose", "--reason", "why", "--admit", SOMEBODY)
    place.told("cluster", "proposals")
    place.told("cluster", "vote", PROPOSED.id.hex(), "for")
    place.told("cluster", "schedule", PROPOSED.id.hex())
    with patch("veil.cli.registry.channel._deploy", AsyncMock(return_value=SOMEBODY)):
        place.told("cluster", "channel")
    deployed = Deployment(Address(SOMEBODY), 1, Address(SOMEBODY), Address(SOMEBODY))
    with (
        patch("veil.cluster.chain.governance.deploy.deploy_governed", AsyncMock(return_value=deployed)),
        patch("veil.cluster.chain.endpoints.finality.deepest", AsyncMock(return_value="finalized")),
    ):
        key = str(place.home / "operator.key")
        place.told("cluster", "deploy", "--rpc", NOWHERE, "--keystore", key, directory=False)


def _epochs(place: _Place) -> None:
    asyncio.run(place.chain().publish_epoch(Epoch(EPOCH.epoch), digest(EPOCH), FAKE_PARTS))
    BlobStore(place.home / "blobs").put(encode(EPOCH))
    place.told("key", "list")
    place.told("key", "show", str(EPOCH.epoch))
    with patch("veil.model.wire.dealers.check_dealers"):  # the example's signatures are made up
        for verb in ("consent", "accept"):
            place.told("key", verb, digest(EPOCH).hex())
    dealt = Dealt(EPOCH, digest(EPOCH), (place.identity.peer_id,), 1)
    with patch("veil.cli.registry.ceremony._ceremony", AsyncMock(return_value=(dealt, place.home))):
        place.told("key", "ceremony", "--threshold", "2", "--committee", str(place.home / "node.env"))


def _dev(place: _Place) -> None:
    node = NodeRecord(name="node-1", peer_id=place.peer, operator=place.operator, directory=str(place.home))
    running = [record_of(role, os.getpid()) for role in ("chain", "node-1/node")]
    record = ClusterRecord(runtime="containerd", rpc_url=NOWHERE, nodes=[node], processes=running)
    Layout(place.home).save(record)
    place.told("dev", "status")
    with patch("veil.cli.dev_cluster.start.start", AsyncMock()):
        place.told("dev", "start")
