"""Asks CometBFT through its Unix socket."""

import base64
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import aiohttp

from veil.cluster.chain.endpoints.rpc import RpcRefused
from veil.cluster.members_chain.files import short_path
from veil.cluster.members_chain.peer_addresses import in_claim
from veil.errors import ChainUnavailable

ANSWER_DEADLINE_S = 60.0

PROPOSE = 1
PREVOTE = 2
PRECOMMIT = 3
"""CometBFT numbers the steps in which a validator signs like this."""

_FOR_THE_BLOCK = 2
_WAITS_FOR_TRANSACTIONS = 2
_NO_BLOCK = ") 000000000000 "


class VotingStep(NamedTuple):
    height: int
    round: int
    step: int = PROPOSE


class CometPeer(NamedTuple):
    """Describes a connected machine. It has proved its ``id``, and only claims the rest."""

    id: str
    address: str
    validator: str
    quiet_s: float = 0.0
    """How long nothing has come over its connection."""


@dataclass(frozen=True)
class VotingState:
    """Describes the height that is being decided: the last vote of each validator that has voted, and where each peer is."""

    at: VotingStep
    validators: dict[bytes, int]
    """The power of each validator's key, in CometBFT's order."""
    votes: dict[bytes, VotingStep]
    peers_at: dict[str, VotingStep]
    has_begun: bool = False
    """True once this machine or a validator works on the block."""
    in_favour: frozenset[bytes] = frozenset()
    """The validators that have voted for some block at this height."""


class CometClient:
    """Calls CometBFT. Raises ChainUnavailable if it is unreachable, and RpcRefused if it answers with an error."""

    def __init__(self, socket: Path) -> None:
        self._socket = socket

    async def call(self, method: str, **params: Any) -> Any:
        body = {"jsonrpc": "2.0", "id": 0, "method": method, "params": params}
        try:
            with short_path(self._socket) as path:
                async with (
                    aiohttp.ClientSession(connector=aiohttp.UnixConnector(path)) as session,  # noqa: TID251 - the service's child
                    session.post("http://cometbft/", json=body, timeout=aiohttp.ClientTimeout(ANSWER_DEADLINE_S)) as response,
                ):
                    answer = await response.json()
        except (OSError, aiohttp.ClientError) as error:
            raise ChainUnavailable("CometBFT does not answer", hint="see `systemctl status veil-chain`") from error
        if "error" in answer:
            raise RpcRefused(method, answer["error"]["code"], str(answer["error"].get("data")))
        return answer["result"]

    async def broadcast(self, transaction: bytes) -> bool:
        """True if the application has accepted the transaction."""
        return not (await self.call("broadcast_tx_sync", tx=base64.b64encode(transaction).decode()))["code"]

    async def is_catching_up(self) -> bool:
        return bool((await self.call("status"))["sync_info"]["catching_up"])

    async def peers(self) -> list[CometPeer]:
        peers = []
        for peer in (await self.call("net_info"))["peers"]:
            claims = peer["node_info"]
            quiet_ns = int(peer["connection_status"]["RecvMonitor"]["Idle"])
            peers.append(CometPeer(claims["id"], in_claim(claims["listen_addr"]), claims["moniker"], quiet_ns / 1e9))
        return peers

    async def signers(self, height: int) -> set[str]:
        """Returns the ids of the validators that voted for a block. Votes against it are stored with it too."""
        votes = (await self._commit(height))["signatures"]
        return {vote["validator_address"].lower() for vote in votes if vote["block_id_flag"] == _FOR_THE_BLOCK}

    async def block_hash(self, height: int) -> bytes:
        return bytes.fromhex((await self._commit(height))["block_id"]["hash"])

    async def _commit(self, height: int) -> Any:
        return (await self.call("commit", height=str(height)))["signed_header"]["commit"]

    async def voting(self) -> VotingState:
        dump = await self.call("dump_consensus_state")
        own = dump["round_state"]
        validators = {
            base64.b64decode(validator["pub_key"]["value"]): int(validator["voting_power"])
            for validator in own["validators"]["validators"]
        }
        votes = {
            key: VotingStep(int(own["height"]), int(round_votes["round"]), step)
            for round_votes in own["votes"]
            for step, name in ((PREVOTE, "prevotes"), (PRECOMMIT, "precommits"))
            for key, vote in zip(validators, round_votes[name], strict=True)
            if vote != "nil-Vote"
        }
        peers = {
            peer["node_address"].partition("@")[0]: _step(peer["peer_state"]["round_state"])
            for peer in dump["peers"]
            if peer["peer_state"]
        }
        in_favour = frozenset(
            key
            for round_votes in own["votes"]
            for key, vote in zip(validators, round_votes["prevotes"], strict=True)
            if vote != "nil-Vote" and _NO_BLOCK not in vote
        )
        has_begun = bool(votes) or own["step"] > _WAITS_FOR_TRANSACTIONS
        return VotingState(_step(own), validators, votes, peers, has_begun, in_favour)


def _step(state: dict[str, Any]) -> VotingStep:
    return VotingStep(int(state["height"]), int(state["round"]))
