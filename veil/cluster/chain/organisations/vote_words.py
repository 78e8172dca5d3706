"""Puts a call that is voted on into words: what differs from today, what it weakens, and what cannot be read.

The words come from the call's bytes and the registry, never from its proposer. Any member can vote for any bytes, so whatever
is not exactly a known function of a known contract is reported as unreadable, also inside a call to the timelock.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import astuple, dataclass, field
from typing import Any

from eth_utils.address import to_checksum_address

from veil.base.identity import peer_id_text
from veil.base.output.account_names import accounts_in, with_names
from veil.base.output.printable import printable
from veil.base.types import Address, Digest, Obj
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.contract import Contract
from veil.cluster.chain.governance.call_text import NESTING_MAX, DecodedCall, decode_exactly
from veil.cluster.chain.governance.released_code import check_code
from veil.cluster.chain.governance.timelock import ContractCall, Operation
from veil.cluster.chain.governance.timelock_queue import effects
from veil.cluster.chain.governance.upgrades import scheduled
from veil.cluster.chain.organisations.accounts import checked_names
from veil.cluster.chain.organisations.vote_sentences import CHECKED_BY, SENTENCES, WEAKENS
from veil.cluster.chain.records import ASK_FREELY, organisation_role, role_id
from veil.errors import NotFound, Untrusted, VeilError
from veil.model.store.readers import ProjectionReader
from veil.model.store.weakening import raises_limit, weakened
from veil.model.wire.codec import decode
from veil.model.wire.images import ImageList
from veil.model.wire.objects import namespace_id
from veil.model.wire.policy import NOTICE_S, policy_fields, read_policy

CALLS_MAX = 32
"""How many calls of one vote get words, with those inside others. Each can cost several requests to the chain."""

_UNSET_POLICY = {"noticeSeconds": NOTICE_S, "channelStandby": False, "ownNodesFirst": False, "sealedByDefault": False}
_FINALITIES = ("", "latest", "safe", "finalized")
_PERIODS = ("the unbonding period in s", "the time to decide in s")
_STAKE_TERMS = ("the least stake in wei", "a dispute's bond in wei", *_PERIODS)


@dataclass(slots=True)
class VoteWords:
    """Holds the lines that a voter reads. A member must not approve by ID while ``unreadable`` has any."""

    changes: list[str] = field(default_factory=list)
    weakens: list[str] = field(default_factory=list)
    unreadable: list[str] = field(default_factory=list)

    @property
    def fields(self) -> Obj:
        return {"changes": self.changes, "weakens": self.weakens, "unreadable": self.unreadable}

    @property
    def lines(self) -> list[str]:
        """Returns all lines, those that warn of unreadable parts first."""
        warnings = [f"UNREADABLE: {problem}" for problem in self.unreadable]
        return [*warnings, *self.changes, *(f"WEAKENS: {risk}" for risk in self.weakens)]


@dataclass(slots=True)
class VoteReader:
    """Compares calls with the registry as it is now. ``voters`` is the Governor's contract of votes, where there is one."""

    chain: RegistryChain
    projection: ProjectionReader
    read_blob: Callable[[Digest], bytes]
    """Returns the content with that digest. Raises NotFound, Untrusted."""
    voters: Address | None = None
    _scheduled: list[Operation] | None = field(default=None, init=False)
    """What waits in the timelock. It is read once, because that replays the registry's history."""

    async def words(self, *calls: ContractCall) -> VoteWords:
        """Returns the words for the calls of one vote. What cannot be checked is unreadable."""
        words = VoteWords()
        pending = [(call, 0) for call in calls]
        for _ in range(CALLS_MAX):
            if pending:
                call, depth = pending.pop(0)
                pending[:0] = [(inner, depth + 1) for inner in await self._add(words, call, depth)]
        if pending:
            words.unreadable.append(f"it has more than CALLS_MAX={CALLS_MAX} calls")
        names = checked_names(self.projection, accounts_in(" ".join(words.lines)))
        for lines in (words.changes, words.weakens, words.unreadable):
            # Backticks mark Veil's own commands, on a terminal and in the console.
            lines[:] = [printable(with_names(line, names)).replace("`", r"\x60") for line in lines]
        return words

    async def _add(self, words: VoteWords, call: ContractCall, depth: int) -> list[ContractCall]:
        """Adds the words for one call, and returns the calls inside it."""
        try:
            if depth > NESTING_MAX:
                raise Untrusted(f"calls lie more than NESTING_MAX={NESTING_MAX} deep inside each other")
            contract = await self._contract_at(call.to)
            decoded = decode_exactly(call.data, contract)
            if decoded.name not in SENTENCES[contract]:
                raise Untrusted(f"{decoded.name} is no function that is voted on")
            sentence = SENTENCES[contract][decoded.name].format(**self._texts(decoded))
            if decoded.name in WEAKENS:
                words.weakens.append(WEAKENS[decoded.name])
            if decoded.name in CHECKED_BY:
                words.unreadable.append(f"words cannot show that the next keys are sound: {CHECKED_BY[decoded.name]} checks them")
            words.changes += await self._differences(words, call.to, decoded, sentence)
            if call.value_wei:
                words.changes.append(f"{call.to} is sent {call.value_wei} wei")
            return await self._inner_calls(call.to, decoded)
        except VeilError as error:  # a proposer's contract can make a read fail in any way
            words.unreadable.append(error.message)
            return []

    async def _contract_at(self, address: Address) -> str:
        if address == self.chain.registry:
            return "VeilRegistry"
        if address == self.voters:
            return "VeilVotes"
        if await self.chain.has_role("DEFAULT_ADMIN_ROLE", address):
            return "TimelockController"
        raise Untrusted(f"it calls {address}, which is neither the registry nor its timelock")

    def _texts(self, call: DecodedCall) -> dict[str, str]:
        """Returns the arguments as text, with the names that this node knows for organisations, nodes, roles and namespaces."""
        known: dict[tuple[str, Any], str] = {("role", role_id(ASK_FREELY)): ASK_FREELY}
        for row in self.projection.organisations():
            known["organisation", row.id.lower()] = row.display_name
            known["role", organisation_role(row.id)] = f"the nodes of {row.display_name}"
            if row.name:
                known["namespace", namespace_id(row.name)] = row.name
        for node in self.projection.nodes():
            known["peerID", node.peer] = f"{node.name} ({peer_id_text(node.peer)}, {node.status}, of {node.operator})"
        if call.name == "setDecisionLimit":
            known["namespace", bytes(16)] = "* (each that has no limit of its own)"
        return {name: known.get((name, call.values[name]), text) for name, text in call.texts.items()}

    async def _differences(self, words: VoteWords, to: Address, call: DecodedCall, sentence: str) -> list[str]:
        """Returns the lines for one call, with today's values where it replaces any. It adds to ``words`` what that weakens."""
        values = call.values
        today: object = None
        is_weaker = False
        match call.name:
            case "setClusterPolicy":
                return _policy_changes(words, self.projection.announced_policy(), values["policy"]) or [sentence]
            case "setImageRoot":
                return self._image_changes(words, values["root"], values["listDigest"]) or [sentence]
            case "setStakeTerms":
                old = dict(zip(_STAKE_TERMS, astuple(await self.chain.stake_terms()), strict=True))
                new = dict(zip(_STAKE_TERMS, values["terms"], strict=True))
                words.weakens += [name for name in old if new[name] < old[name]]
                words.weakens += [f"{name}: leaving takes longer" for name in _PERIODS if new[name] > old[name]]
                return _changes(old, new) or [sentence]
            case "setDownSigners":
                signers = await self.chain.down_signers()
                today = signers
                majority = min(3, len({node.organisation for node in self.projection.members().values()}) // 2 + 1)
                sentence += "" if values["count"] else f", which means a majority of at most 3: {majority}"
                is_weaker = (values["count"] or majority) < signers
            case "setDecisionLimit":
                limit = await self.chain.decision_limit(values["namespace"])
                today = limit or "no limit"
                sentence += "" if values["perEpoch"] else ", which means no limit of its own"
                is_weaker = raises_limit(limit, values["perEpoch"])
            case "setRestricted":
                today = await self.chain.is_restricted()
                is_weaker = today and not values["restricted"]
            case "commitImage":
                pinned = await self.chain.image_manifest(values["name"])
                today = f"0x{pinned.hex()}" if any(pinned) else "any image"
                sentence += "" if any(values["manifest"]) else ", which means any image"
                is_weaker = any(pinned) and pinned != values["manifest"]
            case "updateDelay":
                delay_s = await Contract(self.chain.endpoints, to, "TimelockController").read("getMinDelay")
                today = delay_s
                is_weaker = values["newDelay"] < delay_s
            case "setNamespaceOwner" | "setNamespaceOwnerRole":
                today = (await self.chain.namespace_owner(values["namespace"])).address
            case "activateEpoch" | "retireEpoch":
                active = self.projection.active_epoch()
                today = f"epoch {active.epoch} is in use" if active else "no keys are in use"
            case "cancel":
                today = await self._cancelled(values["id"])
            case "upgradeToAndCall":
                await check_code(self.chain.endpoints, _address(values["newImplementation"]))
                sentence += ", which is this release's"
        if is_weaker:
            words.weakens.append("today's rule is stricter")
        return [sentence if today is None else f"{sentence} (today: {today})"]

    def _image_changes(self, words: VoteWords, root: bytes, list_digest: Digest) -> list[str]:
        present = self.projection.images()
        if present is not None and not any(present.root):
            present = None
        if not any(root):
            words.weakens += ["the list of allowed images ends"] * (present is not None)
            return ["every image may run"]
        new = self._image_list(root, list_digest, "the proposed").names
        if present is None:
            return ["only listed images may run (today: every image)", *(f"the image {name} may run" for name in new)]
        old = self._image_list(present.root, present.images, "today's").names
        added = sorted({*new} - {*old})
        words.weakens += ["more images may run"] * bool(added)
        removed = sorted({*old} - {*new})
        return [*(f"the image {name} may run" for name in added), *(f"the image {name} may no longer run" for name in removed)]

    def _image_list(self, root: bytes, list_digest: Digest, which: str) -> ImageList:
        """Returns the list that a root stands for. Raises NotFound, Untrusted."""
        try:
            images = decode(self.read_blob(list_digest), ImageList)
        except NotFound as error:
            raise NotFound(f"{which} list of allowed images, {list_digest.hex()}, is not on this node") from error
        if images.root != root:
            raise Untrusted(f"{which} list of allowed images does not match the root that the registry would enforce")
        return images

    async def _inner_calls(self, to: Address, call: DecodedCall) -> list[ContractCall]:
        values = call.values
        match call.name:
            case "schedule" | "execute":
                data = values["data" if call.name == "schedule" else "payload"]
                return [ContractCall(_address(values["target"]), data, values["value"])]
            case "scheduleBatch" | "executeBatch":
                if not len(values["targets"]) == len(values["payloads"]) == len(values["values"]):
                    raise Untrusted("the lists of a batch have different lengths")
                return list(map(ContractCall, map(_address, values["targets"]), values["payloads"], values["values"]))
            case "upgradeToAndCall" if values["data"]:
                return [ContractCall(to, values["data"])]
        return []

    async def _cancelled(self, operation_id: bytes) -> str:
        """Returns what a scheduled change would do. Its risks end with it, so they are left out."""
        if self._scheduled is None:
            self._scheduled = await scheduled(self.chain, self.chain.deploy_block)
        operation = next((operation for operation in self._scheduled if operation.id == operation_id), None)
        if operation is None:
            return "it is not scheduled"
        return "it waits: " + "; ".join(effects(operation.calls, self.chain.registry, operation.timelock))


def _policy_changes(words: VoteWords, before: bytes, after: bytes) -> list[str]:
    """Returns the settings that differ. Raises Untrusted if this release cannot read all that differs."""
    try:
        old = read_policy(before)
        new = read_policy(after)
    except Untrusted as error:
        raise Untrusted(f"this release cannot read the proposed policy, or today's: {error.message}") from error
    words.weakens += weakened(before, after)
    if old.unknown != new.unknown:
        words.unreadable.append("the policy changes settings that this release does not know")
    if new.channel and not new.has_channel:
        words.unreadable.append("the policy's channel is no address")
    if new.has_channel and not new.channel_standby and (old.channel != new.channel or old.channel_standby):
        words.weakens.append("a channel that is always on can lose a write")
    if new.transcript_retention_s < old.transcript_retention_s:
        words.weakens.append("transcriptRetentionSeconds")
    if _FINALITIES.index(new.finality) < _FINALITIES.index(old.finality):
        words.weakens.append("finality")
    return _changes(_UNSET_POLICY | policy_fields(old), _UNSET_POLICY | policy_fields(new))


def _changes(old: Mapping[str, Any], new: Mapping[str, Any]) -> list[str]:
    def text(value: Any) -> str:
        return "none" if value is None else value if isinstance(value, str) else json.dumps(value)

    names = [name for name in {**old, **new} if old.get(name) != new.get(name)]
    return [f"{name} becomes {text(new.get(name))} (today: {text(old.get(name))})" for name in names]


def _address(value: str) -> Address:
    return Address(to_checksum_address(value))
