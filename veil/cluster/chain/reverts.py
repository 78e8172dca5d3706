"""Turns the contract's custom errors into VeilErrors: what was refused, why, and what to do.

An error arrives as raw data, four bytes of selector and the arguments; the ABI says which it is.
"""

import functools
from typing import Any, NamedTuple

from eth_abi.abi import decode as abi_decode
from eth_hash.auto import keccak

from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.cluster.chain import artifacts
from veil.cluster.chain.arguments import wrong_argument
from veil.cluster.chain.endpoints.rpc import RpcRefused
from veil.cluster.chain.organisation_names import name_in
from veil.cluster.chain.ports import NODE_STATUSES
from veil.cluster.chain.records import DisputeStatus, EpochStatus, InvitationStatus, role_id
from veil.errors import AlreadyExists, Conflict, Forbidden, InvalidInput, LimitExceeded, NotFound, NotYet, Refused, VeilError

REVERTED = 3
"""An endpoint's error has this code if the contract refused."""

_REASON_SELECTOR = bytes.fromhex("08c379a0")
"""This is the selector of ``Error(string)``, which carries a reason as text. Safe multisigs use it."""

_READ_AGAIN = "another writer changed it first: read it again, then repeat your change"
_WRONG_ACCOUNT_HINT = "sign with the account that may do this, or ask its owner"
_LIST = "see `veil organisation list`"
_GRANT_HINT = (
    "only its owner (see `veil describe namespace`) changes the namespace itself and its rights; "
    "to write objects in it, ask the owner to run `veil namespace rights grant NAMESPACE ACCOUNT edit request --dir NODE_DIR`"
)


ROLES = ("DEFAULT_ADMIN_ROLE", "NODE_ADMIN", "POLICY_ADMIN", "KEY_ADMIN", "ARBITER", "GUARDIAN", "REQUESTER")
_ROLES = {role_id(name): name for name in ROLES}
"""Maps each role's hash in the contract to its name."""


class Meaning(NamedTuple):
    """Says what an error means; ``message`` takes the error's arguments, in their order."""

    kind: type[VeilError]
    message: str
    hint: str


_MEANINGS: dict[str, Meaning] = {
    "StaleGeneration": Meaning(Conflict, "object {0} is at generation {2}, not {1} (0: it does not exist)", _READ_AGAIN),
    "StaleSequence": Meaning(Conflict, "shard {0}: sequence {1} does not follow the log's last, {2}", _READ_AGAIN),
    "AnothersTurn": Meaning(NotYet, "shard {0}: it is the turn of {1} until {2} (Unix time)", "wait until then"),
    "HasTurn": Meaning(NotYet, "this account has a turn in shard {0} at {1} (Unix time)", "wait until then"),
    "AnotherOperator": Meaning(Conflict, "node {0} is operated by {1} now", "verify its proof and approve that operator"),
    "NotThere": Meaning(
        Conflict, "node {0} was not yet a member at append {2} of shard {1}", "accuse a node that was a member then"
    ),
    "StaleIncarnation": Meaning(Conflict, "node {0}: incarnation {1} cannot follow {2}", "use a higher incarnation"),
    "StaleEpoch": Meaning(Conflict, "epoch {0} is not higher than the last one, {1}", "use the next number"),
    "BeingDeleted": Meaning(Conflict, "object {1} of kind {0} is being deleted", "wait until it is gone"),
    "NamespaceNotEmpty": Meaning(Conflict, "namespace {0} has {1} objects", "delete its objects first"),
    "WrongNodeStatus": Meaning(Conflict, "node {0} has status {1}, which does not allow this step", "check the node's status"),
    "NotProven": Meaning(Conflict, "node {0} has given no proof of possession", "its operator runs `veil node register`"),
    "NotConfirmed": Meaning(
        Conflict, "{1} has not confirmed that it operates node {0}", "that account runs `veil node register` on the node"
    ),
    "WrongEpochStatus": Meaning(Conflict, "epoch {0} has status {1}, which does not allow this step", "see `veil key list`"),
    "WrongThreshold": Meaning(
        InvalidInput, "the threshold {0} does not fit a committee of {1}", "use at least 1 and at most the committee's size"
    ),
    "StakeTooLow": Meaning(Conflict, "node {0} has a stake of {1} wei, {2} are needed", "its operator must stake more"),
    "StillBonded": Meaning(Conflict, "node {0} is bonded until {1} (Unix time), {2} disputes are open", "wait until it is over"),
    "WrongDisputeStatus": Meaning(
        Conflict,
        "dispute {0} has status {1}, which does not allow this step",
        "check its status; `veil dispute add-evidence` adds to an open one",
    ),
    "NotLapsed": Meaning(Conflict, "dispute {0} may be decided until {1} (Unix time)", "wait until then"),
    "NotInLog": Meaning(NotFound, "leaf {2} is not in append {1} of shard {0}", "check the proof with `veil audit`"),
    "NotAppended": Meaning(NotFound, "shard {0} has no append {1}", "see `veil get placements`"),
    "NotAnchored": Meaning(NotFound, "assignment {0} was never anchored", "only what is on chain can be disputed"),
    "NothingToWithdraw": Meaning(NotFound, "{0} is credited with nothing", "stakes are credited when a node is Gone"),
    "BondTooLow": Meaning(InvalidInput, "a bond of {0} wei, {1} are needed", "send more"),
    "PoolTooSmall": Meaning(LimitExceeded, "{0} wei were requested, and the pool holds {1}", "ask for less"),
    "PlainEther": Meaning(InvalidInput, "the registry accepts ether only with a call", "stake for a node instead"),
    "FailedCall": Meaning(Refused, "the account does not accept ether", "withdraw to another account"),
    "InsufficientBalance": Meaning(Refused, "the registry has {0} wei, {1} are asked for", "report it: this must not happen"),
    "UnknownRights": Meaning(InvalidInput, "{0} has unknown bits", "EDIT is 1, VIEW 2, REQUEST 4"),
    "NotRequester": Meaning(
        Forbidden, "{0} may not create namespaces here: it does not hold the role REQUESTER", _WRONG_ACCOUNT_HINT
    ),
    "KindHasOwnFunctions": Meaning(InvalidInput, "{0} has functions of its own", "see docs/reference/contract.md"),
    "NodeExists": Meaning(
        AlreadyExists,
        "node {0} is already registered",
        "use a new peer key. Outside a founded cluster, an administrator can run `veil node reassign PEER ACCOUNT`",
    ),
    "AlreadyAnchored": Meaning(AlreadyExists, "assignment {0} is already anchored", "it needs no second note"),
    "UnknownNode": Meaning(NotFound, "node {0} is not registered", "register it first"),
    "UnknownObject": Meaning(NotFound, "object {1} of kind {0} does not exist", "it was never created, or is deleted"),
    "NamespaceMissing": Meaning(NotFound, "namespace {0} does not exist", "create the Namespace first"),
    "NotWriter": Meaning(Forbidden, "{1} has no such right in namespace {0}", _GRANT_HINT),
    "NotOperator": Meaning(Forbidden, "{1} does not operate node {0}", _WRONG_ACCOUNT_HINT),
    "NotMember": Meaning(
        Forbidden, "{0} operates no Active node", "join with an invitation, or register a node and have it approved"
    ),
    "TooFewSigners": Meaning(Forbidden, "{0} operators signed, {1} are needed", "collect more signatures"),
    "SignersNotAscending": Meaning(Forbidden, "the signature of {0} counts twice or is out of order", "one per operator"),
    "SameOrganisation": Meaning(
        Forbidden, "{0} belongs to the organisation of {1}, which has signed already", "ask an operator of another organisation"
    ),
    "AccessControlUnauthorizedAccount": Meaning(Forbidden, "{0} does not hold the role {1}", _WRONG_ACCOUNT_HINT),
    "WrongSignature": Meaning(
        Forbidden, "the contract {0} does not confirm the signature as its own", "its owners must sign again"
    ),
    "ECDSAInvalidSignature": Meaning(Forbidden, "a signature is invalid", "each operator must sign again"),
    "ECDSAInvalidSignatureLength": Meaning(Forbidden, "a signature of {0} bytes", "each operator must sign again"),
    "ECDSAInvalidSignatureS": Meaning(Forbidden, "a malleable signature", "each operator must sign again"),
    "GasTooLow": Meaning(LimitExceeded, "the gas ran out at object {0} of one transaction", "send fewer of them at once"),
    "TooMuch": Meaning(LimitExceeded, "{1} is over the registry's limit of {2}", "see the limits in docs/reference/contract.md"),
    "UnknownKind": Meaning(
        InvalidInput, "the registry knows no kind {0}", "it is older than this program: `veil registry upgrade`"
    ),
    "UnknownShard": Meaning(InvalidInput, "there is no shard {0}", "shards are numbered from 0 to 15"),
    "NotNamespaceId": Meaning(InvalidInput, "{0} is not the id of a Namespace", "its lower 16 bytes are zero"),
    "WrongProofLength": Meaning(InvalidInput, "a proof of {0} bytes", "an Ed25519 signature has 64"),
    "ZeroValue": Meaning(InvalidInput, "must not be zero", "see docs/reference/contract.md"),
    "StaleAnchor": Meaning(Conflict, "anchor {0} does not follow the channel's last, {1}", _READ_AGAIN),
    "TooSoon": Meaning(NotYet, "{0} may anchor again at {1} (Unix time)", "wait until then, or let another member anchor"),
    "NoFork": Meaning(
        InvalidInput,
        "these receipts do not contradict each other",
        "give two receipts with the same number from the same operator",
    ),
    "AlreadyJudged": Meaning(
        AlreadyExists, "node {0} was already judged for both receipts", "a new accusation needs a third receipt"
    ),
    "NothingAtStake": Meaning(Conflict, "node {0} has no stake", "the policy can require one: `veil policy stake-terms`"),
    "AccountTaken": Meaning(Conflict, "{0} belongs to the organisation {1}", "use a new account"),
    "PeerTaken": Meaning(Conflict, "peer {0} is already a node or a witness", "use a new peer key"),
    "UnknownOrganisation": Meaning(NotFound, "the registry has no record of the organisation {0}", _LIST),
    "NotOrganisationKey": Meaning(Forbidden, "{1} is not the key of the organisation {0}", "name its key with --keystore"),
    "ValidatorsChanged": Meaning(Conflict, "the validators have changed meanwhile", "see `veil chain status`"),
    "NotSeat": Meaning(Forbidden, "{0} is not the account of a seat or a witness", _LIST),
    "NoSeat": Meaning(Conflict, "{0} is a small organisation, which has no seat", "to get one, leave and join again"),
    "NotOwnNode": Meaning(Conflict, "node {0} is no member node of the organisation {1}", _LIST),
    "WrongName": Meaning(InvalidInput, "{0} cannot be the name of an organisation", "use a DNS label that begins with a letter"),
    "NameTaken": Meaning(AlreadyExists, "a member or an open invitation already has the name {0}", "choose another name"),
    "LastOrganisation": Meaning(Conflict, "{0} is the cluster's last organisation", "to end the cluster, stop its nodes"),
    "NotCouncil": Meaning(Forbidden, "{0} is not the council", "ask a member for an invitation"),
    "NotFounded": Meaning(Conflict, "an administrator runs this registry, and it has no council", "see `veil node leave`"),
    "NotNew": Meaning(Conflict, "the registry already has members or a council", "found a cluster with a new registry"),
    "NoVote": Meaning(Forbidden, "{0} casts no organisation's vote", "use the seat's node, or name the key with --keystore"),
    "StaleRound": Meaning(
        Conflict, "the council has made this call {1} times, not {0}", "other votes sufficed: check the result"
    ),
    "NeedsInvitation": Meaning(Forbidden, "a vote for a call admits no joiner", "invite it"),
    "WrongInvitationStatus": Meaning(
        Conflict, "invitation {0} has status {1}, which does not allow this step", "check the invitation, or make a new one"
    ),
    "NotInviter": Meaning(Forbidden, "the organisation of {1} did not make invitation {0}", "ask the inviter"),
    "NotSignedBy": Meaning(Forbidden, "{0} has not signed this request for this invitation", "ask for a new invitation"),
    "AnotherRequest": Meaning(Conflict, "invitation {0} has another request", "look at the invitation again"),
    "EnforcedPause": Meaning(
        Refused, "the registry is paused", "a guardian's pause ends by itself; a vote or an administrator can end it"
    ),
}


class BareRevert(Refused):
    """A call has reverted without naming an error."""

    @property
    def reason(self) -> str:
        """Returns the name under which conditions and the API report it."""
        return Refused.__name__


def meaning_of(error: str) -> Meaning | None:
    """Returns the meaning of an error by its name, or None for one that only a broken deployment can raise."""
    return _MEANINGS.get(error)


@functools.cache
def _selectors() -> dict[bytes, tuple[str, list[dict[str, str]]]]:
    errors = {}
    for item in (item for contract in ("VeilCouncil", "VeilChannel", "VeilRegistry") for item in artifacts.load(contract).abi):
        if item["type"] == "error":
            types = [part["type"] for part in item["inputs"]]
            errors[bytes(keccak(f"{item['name']}({','.join(types)})".encode())[:4])] = (item["name"], item["inputs"])
    return errors


def from_data(data: bytes, call: bytes = b"") -> VeilError:
    """Returns the VeilError for a contract's revert ``data``.

    Its ``field`` is the argument that was wrong, named by the error itself or found in ``call`` (calldata). An unknown error
    becomes Refused, with its selector.

    One that is not known by name becomes Refused with its selector.
    """
    if data[:4] == _REASON_SELECTOR:
        return Refused(f"a contract refused: {abi_decode(['string'], data[4:])[0]}", hint="see what that contract asks for")
    name, inputs = _selectors().get(data[:4], ("", []))
    meaning = _MEANINGS.get(name)
    if meaning is None:
        return Refused(f"the registry refused: {name or '0x' + data[:4].hex()}", hint="see docs/reference/contract.md")
    values = abi_decode([part["type"] for part in inputs], data[4:])
    message = meaning.message.format(*map(_text, values, inputs))
    names_field = inputs and inputs[0]["name"] == "field"
    field = bytes(values[0]).rstrip(b"\0").decode("ascii", "replace") if names_field else wrong_argument(name, call)
    if field and issubclass(meaning.kind, InvalidInput):
        message = f"{field}: {message}"
    error = meaning.kind(message, hint=meaning.hint)
    error.field = field
    if isinstance(error, Conflict):
        error.is_overtaken = name == "StaleGeneration"
    if isinstance(error, NotYet):
        error.at_s = int(values[-1])
    return error


def from_refusal(error: RpcRefused, call: bytes = b"") -> VeilError | None:
    """Returns the registry's error in an endpoint's refusal, None when no contract refused.

    ``call``: as for :func:`from_data`.
    """
    if len(error.revert) >= 4:
        return from_data(error.revert, call)
    if error.code == REVERTED or "revert" in error.said.lower():
        return BareRevert(f"the contract refused: {error.said}", hint="see docs/reference/contract.md")
    return None


_ENUMS = {
    "enum NodeStatus": NODE_STATUSES,
    "enum EpochStatus": tuple(EpochStatus),
    "enum DisputeStatus": tuple(DisputeStatus),
    "enum InvitationStatus": tuple(InvitationStatus),
}


def _text(value: Any, part: dict[str, str]) -> str:
    """Returns a value as people know it: a role by its name, a status by its word."""
    names = _ENUMS.get(part["internalType"])
    if names is not None and value < len(names):
        return str(names[value])
    if part["name"] in ("peerID", "accused"):
        return peer_id_text(PeerId(value))
    if part["name"] == "label" and name_in(value):
        return name_in(value)
    if isinstance(value, bytes):
        return _ROLES.get(value, "0x" + value.hex()) if part["name"] == "neededRole" else "0x" + value.hex()
    return str(value)
