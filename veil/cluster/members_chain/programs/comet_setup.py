"""Writes CometBFT's settings, genesis and keys, before each of its starts."""

import base64
import hashlib
import json
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from veil.base.durable import replace_file
from veil.base.identity import Identity
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.peer_addresses import as_claim, write_address
from veil.cluster.members_chain.programs.user import ProgramsUser, lay_out, open_passage
from veil.cluster.members_chain.rules.blocks import IDLE_S, PROPOSAL_MAX_BYTES
from veil.cluster.members_chain.rules.genesis import Genesis
from veil.cluster.members_chain.rules.introductions import connection_key
from veil.cluster.members_chain.rules.power import powers_of

EVIDENCE_MAX_BYTES = 1 << 20

GOSSIP_PEER_MS = 5
GOSSIP_LEAST_MS = 30
GOSSIP_MOST_MS = 100
"""CometBFT polls for what each peer lacks, also at rest, and a block waits for three such polls.

The pause between them grows with the peers, so that they cost the same up to CometBFT's own default.
"""


@dataclass(frozen=True)
class BlockPace:
    """Holds the pauses between blocks. Timestamps are whole seconds and must grow, so faster blocks outrun the clock.

    After a block that all validators have signed, the pause ``busy_s`` is skipped, until the chain is LEAD_S ahead of the clock.
    """

    busy_s: float = 1
    idle_s: float = IDLE_S


def comet_id(key: bytes) -> str:
    """Returns CometBFT's name for the machine or the validator that has this Ed25519 key."""
    return hashlib.sha256(key).digest()[:20].hex()


def configure(files: ChainFiles, genesis: Genesis, pace: BlockPace, user: ProgramsUser, *, port: int, signs: bool) -> list[str]:
    """Returns the arguments that start CometBFT at ``port`` on loopback. Raises OSError.

    Unless it ``signs``, it gets a key that is no validator's.
    """
    home = files.consensus(genesis)
    settings = _settings(files, genesis, pace, port)
    lines = [f"{name} = {json.dumps(value, ensure_ascii=False)}\n" for name, value in settings.items()]
    documents = {
        "config.toml": "".join(lines),
        "genesis.json": json.dumps(_genesis(genesis)),
        "priv_validator_key.json": json.dumps(_key(files.validator() if signs else Identity.generate())),
    }
    lay_out(files, user)
    open_passage(home, home / "config")
    for name, text in documents.items():
        replace_file(home / "config" / name, text.encode())
        user.give(home / "config" / name)
    user.give_folder(home / "data")
    (files.programs / files.comet_socket.name).unlink(missing_ok=True)
    return ["start", "--home", files.for_programs(home)]


def node_key(files: ChainFiles, *, is_own: bool = True) -> bytes:
    """Returns the key with which CometBFT connects, for its standard input. The programs get no file of it.

    Unless it ``is_own``, it is the peer key: members of release 0.9.0 admit no other.
    """
    node = Identity.load(files.directory / "peer.key")
    return json.dumps(_key(connection_key(node) if is_own else node)).encode()


def _settings(files: ChainFiles, genesis: Genesis, pace: BlockPace, port: int) -> dict[str, Any]:
    address = files.read_address()
    gossip_ms = min(max(GOSSIP_LEAST_MS, GOSSIP_PEER_MS * len(files.read_peers())), GOSSIP_MOST_MS)
    return {
        "moniker": comet_id(files.validator().peer_id),
        "proxy_app": f"unix://{files.abci_socket.name}",
        "priv_validator_state_file": files.for_programs(files.last_signed(genesis)),
        "node_key_file": "/proc/self/fd/0",
        "log_level": "error",
        "filter_peers": True,
        "rpc.laddr": f"unix://{files.programs.name}/{files.comet_socket.name}",
        "rpc.unsafe": True,  # for dial_peers; only the service and its programs reach the socket
        "p2p.laddr": f"tcp://{address.rpc_host}:{port}",
        "p2p.external_address": as_claim(write_address(address.machine, address.port)),
        "p2p.addr_book_file": "data/addrbook.json",
        "p2p.addr_book_strict": False,
        "p2p.allow_duplicate_ip": True,
        "p2p.max_num_inbound_peers": 200,
        "p2p.flush_throttle_timeout": "1ms",
        "mempool.cache_size": 0,  # geth knows what it has seen
        "mempool.max_tx_bytes": 128 << 10,
        "mempool.max_txs_bytes": 32 << 20,
        "consensus.peer_gossip_sleep_duration": f"{gossip_ms}ms",
        "consensus.timeout_commit": f"{pace.busy_s}s",
        "consensus.skip_timeout_commit": True,  # once no vote is missing; the proposer keeps the pace then
        "consensus.create_empty_blocks_interval": f"{pace.idle_s}s",
        "storage.discard_abci_responses": True,
        "tx_index.indexer": "null",
    }


def _genesis(genesis: Genesis) -> dict[str, Any]:
    powers = powers_of(genesis.start.validators, genesis.start.machines)
    return {
        "genesis_time": datetime.fromtimestamp(genesis.time_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        "chain_id": f"veil-{genesis.digest.hex()[:32]}",
        "consensus_params": {
            "block": {"max_bytes": str(PROPOSAL_MAX_BYTES + EVIDENCE_MAX_BYTES), "max_gas": "-1"},
            "evidence": {
                "max_age_num_blocks": "100000",
                "max_age_duration": str(48 * 3600 * 10**9),
                "max_bytes": str(EVIDENCE_MAX_BYTES),
            },
            "validator": {"pub_key_types": ["ed25519"]},
        },
        "validators": [{"pub_key": _typed("PubKey", key), "power": str(power)} for key, power in powers.items()],
    }


def _key(identity: Identity) -> dict[str, Any]:
    return {"priv_key": _typed("PrivKey", identity.seed.reveal() + identity.peer_id)}


def _typed(kind: str, key: bytes) -> dict[str, str]:
    return {"type": f"tendermint/{kind}Ed25519", "value": base64.b64encode(key).decode()}
