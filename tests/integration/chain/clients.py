"""What other clients and providers answer where anvil answers otherwise, each put before a real anvil.

From their source and documentation; only geth was run (tests/integration/geth/test_refusals.py). A profile is data: add another
answer to the profile of the client that gives it, and every test over PROFILES meets it.
"""

import collections
import json
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

from aiohttp import web

from tests.integration.chain.liar import Answer, liar


@dataclass(frozen=True)
class Refusal:
    """An error object of JSON-RPC."""

    code: int
    message: str

    def to(self, answer: Answer, **named: object) -> Answer:
        error = {"code": self.code, "message": self.message.format(**named)}
        return {"jsonrpc": "2.0", "id": answer["id"], "error": error}


@dataclass(frozen=True)
class Throttled:
    """How a whole request is answered that comes too soon."""

    status: int
    refusal: Refusal
    headers: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Profile:
    """One client or provider."""

    name: str
    says: Mapping[str, Refusal] = field(default_factory=dict)
    """By words of anvil's refusal: what this one says instead."""
    header: Mapping[str, Any] = field(default_factory=dict)
    """Fields of blocks that differ; None: it has no such field."""
    levels: bool = True
    """Whether its chain has ``safe`` and ``finalized``."""
    no_level: Refusal | None = None
    """Its answer where the chain has none; None: ``null``."""
    no_state: Refusal = Refusal(-32000, "missing trie node")
    """Its answer to a call at a block whose state is gone."""
    states: int = 10**9
    """Of how many blocks it has the state."""
    range_max: int = 10**9
    """The most blocks that it searches for logs at once."""
    too_wide: Refusal = Refusal(-32600, "range too large")
    """Its answer to more. It may name ``limit``, ``blocks``, ``first``, and ``granted``, the last block of a range that works."""
    batch_max: int = 1000
    throttled: Throttled = Throttled(429, Refusal(429, "Too Many Requests"))
    calls_a_second: int = 10**9
    """Each call of a batch counts."""
    times_in_logs: bool = True
    """Whether logs have the timestamps of their blocks."""


PROOF_OF_AUTHORITY = {"extraData": "0x" + "ab" * 97}
"""The signatures of a block's makers, in chains of consortia: longer than Ethereum allows."""

PROFILES = [
    Profile("anvil"),
    Profile(
        "geth",
        no_level=Refusal(-32000, "finalized block not found"),
        no_state=Refusal(-32000, "historical state 5c1b is not available"),
        too_wide=Refusal(-32602, "exceed maximum block range {limit}"),
        says={
            "already imported": Refusal(-32000, "already known"),
            "insufficient funds": Refusal(-32000, "insufficient funds for gas * price + value: balance 0, tx cost 1, overshot 1"),
            "nonce too low": Refusal(-32000, "nonce too low: next nonce 1, tx nonce 0"),
        },
    ),
    Profile(
        "besu",
        says={
            "already imported": Refusal(-32000, "Known transaction"),
            "insufficient funds": Refusal(-32004, "Upfront cost exceeds account balance"),
            "nonce too low": Refusal(-32001, "Nonce too low"),
            "less than block base fee": Refusal(-32009, "Gas price below current base fee"),
        },
        header=PROOF_OF_AUTHORITY,
        levels=False,
        no_level=Refusal(-39001, "Unknown block"),
        no_state=Refusal(-32000, "World state unavailable"),
        range_max=5000,
        too_wide=Refusal(-32005, "Requested range exceeds maximum RPC range limit"),
    ),
    Profile(
        "erigon",
        says={
            "already imported": Refusal(-32000, "INTERNAL_ERROR: existing txn with same hash"),
            "replacement transaction underpriced": Refusal(-32000, "INTERNAL_ERROR: could not replace existing tx"),
            "less than block base fee": Refusal(-32000, "INTERNAL_ERROR: fee too low"),
        },
        no_level=Refusal(-39001, "Unknown block"),
    ),
    Profile(
        "nethermind",
        says={
            "already imported": Refusal(-32010, "AlreadyKnown"),
            "insufficient funds": Refusal(-32010, "InsufficientFunds, Account balance: 0, cumulative cost: 42000"),
            "nonce too low": Refusal(-32010, "OldNonce"),
            "replacement transaction underpriced": Refusal(-32010, "ReplacementNotAllowed"),
            "less than block base fee": Refusal(-32010, "FeeTooLow, MaxFeePerGas too low"),
        },
        levels=False,
        no_state=Refusal(-32002, "No state available for block 9 (0xe7b1)"),
    ),
    Profile("no base fee", header=PROOF_OF_AUTHORITY | {"baseFeePerGas": None}, levels=False),
    Profile("reth", no_state=Refusal(-32001, "request beyond head block: requested 9, head 8"), range_max=100_000),
    Profile(
        "infura",
        range_max=10_000,
        too_wide=Refusal(-32602, "range {blocks} exceeds limit of {limit}"),
        throttled=Throttled(429, Refusal(429, "Too Many Requests"), {"Retry-After": "1"}),
    ),
    Profile(
        "alchemy",
        range_max=10,
        too_wide=Refusal(
            -32600,
            "Under the Free tier plan, you can make eth_getLogs requests with up to a 10 block range. "
            "Based on your parameters, this block range should work: [{first:#x}, {granted:#x}]",
        ),
        throttled=Throttled(429, Refusal(429, "Your app has exceeded its compute units per second capacity.")),
    ),
    Profile(
        "quicknode",
        range_max=10_000,
        too_wide=Refusal(-32614, "eth_getLogs is limited to a 10,000 range"),
        throttled=Throttled(429, Refusal(-32007, "15/second request limit reached - reduce calls per second or upgrade")),
    ),
]


class Endpoint:
    """An anvil that answers as ``profile`` says. It refuses every request while ``busy``, and counts all calls by method."""

    def __init__(self, profile: Profile) -> None:
        self.profile = profile
        self.url = ""
        self.busy = False
        self.calls: collections.Counter[str] = collections.Counter()
        self.searched: list[int] = []
        """The first block of each range of logs that was asked for."""
        self.refused_ranges = 0
        self._taken: list[float] = []
        """When each call of the last second came."""
        self._newest: list[str] = []
        """The hashes of the newest blocks that it has told of, one for each state that it has."""

    def whole(self, calls: list[dict[str, Any]]) -> web.Response | None:
        """The answer to a request of which nothing gets to anvil."""
        self.calls.update(call["method"] for call in calls)
        now_s = time.monotonic()
        lately = [when for when in self._taken if when > now_s - 1]
        if not self.busy and len(lately) + len(calls) <= self.profile.calls_a_second:
            self._taken = lately + [now_s] * len(calls)
            return None
        told = self.profile.throttled
        text = json.dumps(told.refusal.to({"id": None}))
        return web.Response(status=told.status, text=text, headers=told.headers, content_type="application/json")

    def __call__(self, method: str, params: list[Any], answer: Answer) -> Answer:
        if "error" in answer:
            return self._refused(answer)
        if method in ("eth_getBlockByNumber", "eth_getBlockByHash"):
            return self._block(params[0], answer)
        if method == "eth_call" and isinstance(params[1], dict) and self._newest and params[1]["blockHash"] not in self._newest:
            return self.profile.no_state.to(answer)
        return self._logs(params[0], answer) if method == "eth_getLogs" else answer

    def _refused(self, answer: Answer) -> Answer:
        text = answer["error"]["message"].lower()
        if "blockoutofrange" in text:
            return self.profile.no_state.to(answer)
        said = (refusal for words, refusal in self.profile.says.items() if words.lower() in text)
        return next((refusal.to(answer) for refusal in said), answer)

    def _block(self, asked: str, answer: Answer) -> Answer:
        if asked in ("safe", "finalized") and not self.profile.levels:
            return self.profile.no_level.to(answer) if self.profile.no_level else {**answer, "result": None}
        if answer["result"] is None:
            return answer
        block = {**answer["result"], **self.profile.header}
        if asked == "latest" and self.profile.states < 10**9 and block["hash"] not in self._newest:
            self._newest = [*self._newest, block["hash"]][-self.profile.states :]
        return {**answer, "result": {name: value for name, value in block.items() if value is not None}}

    def _logs(self, where: dict[str, Any], answer: Answer) -> Answer:
        if not self.profile.times_in_logs:
            answer = {**answer, "result": [log | {"blockTimestamp": None} for log in answer["result"]]}
        if "blockHash" in where:
            return answer
        first, last = int(where["fromBlock"], 16), int(where["toBlock"], 16)
        self.searched.append(first)
        limit, blocks = self.profile.range_max, last - first + 1
        if blocks <= limit:
            return answer
        self.refused_ranges += 1
        return self.profile.too_wide.to(answer, limit=limit, blocks=blocks, first=first, granted=first + limit - 1)


@asynccontextmanager
async def answering(profile: Profile, upstream: str) -> AsyncIterator[Endpoint]:
    """Such an endpoint before the anvil at ``upstream`` while the block runs."""
    endpoint = Endpoint(profile)
    async with liar(upstream, endpoint, batch_max=profile.batch_max, whole=endpoint.whole) as url:
        endpoint.url = url
        yield endpoint
