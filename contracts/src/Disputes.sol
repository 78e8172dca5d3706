// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {MerkleProof} from "@openzeppelin/contracts/utils/cryptography/MerkleProof.sol";
import {Stakes} from "./Stakes.sol";
import {
    Bond,
    Dispute,
    DisputeStatus,
    Node,
    NodeStatus,
    StakesStorage,
    TURNS_BIT,
    disputesStorage,
    nodesStorage,
    pauseStorage,
    placementsStorage,
    stakesStorage
} from "./Storage.sol";

/// @title Disputes over what is in the placement log or was anchored
/// @notice The accuser puts up a bond and names the evidence by its digest; the accused's stake stays until it is decided.
/// The arbiter upholds (the bond goes back, the stake may be slashed) or rejects (the bond is forfeited). What it does not
/// decide in time anybody may let lapse. Only an upheld dispute is final: a liar that accuses itself with junk is rejected, and
/// does not keep others from bringing the proof, which they add to the open dispute. A node can be accused of what happened since it
/// is a member, and until its stake is free. Disputes hold a leaver for one resolve period after that at most.
abstract contract Disputes is Stakes {
    event DisputeOpened(
        uint64 indexed rv, bytes32 indexed id, bytes32 indexed accused, address by, bytes32 subject, bytes32 evidence, uint128 bond
    );
    event EvidenceAdded(uint64 indexed rv, bytes32 indexed id, bytes32 indexed accused, address by, bytes32 evidence);
    event DisputeClosed(
        uint64 indexed rv, bytes32 indexed id, bytes32 indexed accused, DisputeStatus status, uint128 slashed, bytes32 reason
    );

    error NotInLog(uint8 shard, uint64 seq, bytes32 leaf);
    error NotAppended(uint8 shard, uint64 seq);
    error NotAnchored(bytes32 assignmentHash);
    error NotThere(bytes32 accused, uint8 shard, uint64 seq);
    error WrongDisputeStatus(bytes32 id, DisputeStatus status);
    error NotLapsed(bytes32 id, uint64 deadline);

    /// @notice Dispute one leaf of the placement log. `accused` is the responsible node.
    /// @return id of the dispute
    function disputePlacement(
        uint8 shard,
        uint64 seq,
        bytes32 leaf,
        bytes32[] calldata proof,
        bytes32 accused,
        bytes32 evidence
    ) external payable whenNotHalted returns (bytes32 id) {
        bytes32 root = placementsStorage().roots[shard][seq];
        if (root == 0 || !MerkleProof.verifyCalldata(proof, root, leaf)) revert NotInLog(shard, seq, leaf);
        _requireThere(accused, shard, seq);
        return _open(keccak256(abi.encode(shard, seq, leaf)), accused, evidence);
    }

    /// @notice Dispute a whole append: its sender was not among the shard's first ranks at the time, or its leaves are
    /// unavailable. `accused` is the responsible node.
    /// @return id of the dispute
    function disputeAppend(uint8 shard, uint64 seq, bytes32 accused, bytes32 evidence)
        external
        payable
        whenNotHalted
        returns (bytes32 id)
    {
        if (placementsStorage().roots[shard][seq] == 0) revert NotAppended(shard, seq);
        _requireThere(accused, shard, seq);
        return _open(keccak256(abi.encode(shard, seq)), accused, evidence);
    }

    /// @notice Dispute a record of anchorDeployment. `accused` is the responsible node.
    /// @return id of the dispute
    function disputeDeployment(bytes32 assignmentHash, bytes32 accused, bytes32 evidence)
        external
        payable
        whenNotHalted
        returns (bytes32 id)
    {
        if (placementsStorage().anchors[assignmentHash] == address(0)) revert NotAnchored(assignmentHash);
        return _open(noteSubject(assignmentHash), accused, evidence);
    }

    /// @notice Add evidence to an open dispute. Any account may. It needs no bond and moves no date.
    /// @param evidence the digest of the evidence, which the mesh keeps
    function addEvidence(bytes32 id, bytes32 evidence) external whenNotHalted {
        if (evidence == 0) revert ZeroValue("evidence");
        _record(EvidenceAdded.selector, id, _undecided(id).accused, abi.encode(msg.sender, evidence));
    }

    /// @notice Decide a dispute. The bond is returned if the dispute is upheld, and goes into the pool otherwise.
    /// @param slashAmount of the accused's stake, in wei, at most all of it; only where upheld
    /// @param reason the digest of the reasons
    function resolveDispute(bytes32 id, bool upheld, uint128 slashAmount, bytes32 reason)
        external
        whenNotHalted
        onlyRole(ARBITER)
    {
        DisputeStatus status = upheld ? DisputeStatus.Upheld : DisputeStatus.Rejected;
        Dispute storage d = _close(id, status);
        uint128 before = stakesStorage().bonds[d.accused].amount;
        uint128 slashed = upheld ? (slashAmount < before ? slashAmount : before) : 0;
        _record(DisputeClosed.selector, id, d.accused, abi.encode(status, slashed, reason));
        if (slashed != 0) _slash(d.accused, slashed, id);
    }

    /// @notice Close a dispute that the arbiter did not decide in time. The bond is returned, and the dispute can be opened
    /// again.
    function lapseDispute(bytes32 id) external whenNotHalted {
        Dispute storage d = _close(id, DisputeStatus.Lapsed);
        uint64 held = pauseStorage().heldUntil;
        uint64 end = _capped(d.accused, d.deadline);
        if (end < held) end = held;
        if (block.timestamp <= end) revert NotLapsed(id, end);
        _record(DisputeClosed.selector, id, d.accused, abi.encode(DisputeStatus.Lapsed, uint128(0), bytes32(0)));
    }

    /// @notice One dispute; status None when there is none.
    function getDispute(bytes32 id) external view returns (Dispute memory) {
        return disputesStorage().disputes[id];
    }

    /// @notice The id of the dispute over `subject` against `accused`. The subject of a leaf is
    /// keccak256(abi.encode(shard, seq, leaf)), that of an append keccak256(abi.encode(shard, seq)), that of a note
    /// noteSubject(assignmentHash).
    function disputeId(bytes32 subject, bytes32 accused) public pure returns (bytes32) {
        return keccak256(abi.encode(subject, accused));
    }

    /// @notice The subject of a dispute over a record of anchorDeployment: keccak256(abi.encode("note", assignmentHash)). A
    /// member chooses that hash freely, so it must not pass for the subject of an append.
    function noteSubject(bytes32 assignmentHash) public pure returns (bytes32) {
        return keccak256(abi.encode("note", assignmentHash));
    }

    /// @dev Whether that append came after the accused had become a member.
    function _requireThere(bytes32 accused, uint8 shard, uint64 seq) private view {
        if (seq < placementsStorage().since[accused][shard] & ~TURNS_BIT) revert NotThere(accused, shard, seq);
    }

    function _open(bytes32 subject, bytes32 accused, bytes32 evidence) private returns (bytes32 id) {
        if (evidence == 0) revert ZeroValue("evidence");
        Bond storage b = stakesStorage().bonds[accused];
        _requireLiable(accused, _known(accused), b);
        _requireBond();
        if (msg.value > type(uint128).max) revert TooMuch("value", msg.value, type(uint128).max);
        id = disputeId(subject, accused);
        Dispute storage d = disputesStorage().disputes[id];
        if (d.status == DisputeStatus.Open || d.status == DisputeStatus.Upheld) revert WrongDisputeStatus(id, d.status);
        d.accused = accused;
        d.by = msg.sender;
        (, uint32 resolve) = _periods();
        d.deadline = _capped(accused, uint64(block.timestamp) + resolve);
        d.status = DisputeStatus.Open;
        d.bond = uint128(msg.value);
        b.disputes += 1;
        _record(DisputeOpened.selector, id, accused, abi.encode(msg.sender, subject, evidence, uint128(msg.value)));
    }

    /// @dev A Pending node has done nothing yet, and disputes would keep a squatter from being removed. One whose stake is free may
    /// go: else whoever renews a dispute holds it for ever.
    function _requireLiable(bytes32 accused, Node storage n, Bond storage b) private view {
        bool free = n.status == NodeStatus.Leaving && block.timestamp >= _freeAt(b);
        if (free || n.status == NodeStatus.Pending) revert WrongNodeStatus(accused, n.status);
    }

    /// @dev No deadline holds a leaver longer than the resolve period under which it left, counted from when its stake is free.
    function _capped(bytes32 accused, uint64 deadline) private view returns (uint64) {
        if (nodesStorage().nodes[accused].status != NodeStatus.Leaving) return deadline;
        uint64 resolveBy = stakesStorage().resolveBy[accused];
        Bond storage b = stakesStorage().bonds[accused];
        if (resolveBy < b.unbondAt) return deadline;
        uint64 last = _freeAt(b) + (resolveBy - b.unbondAt);
        return deadline < last ? deadline : last;
    }

    function _undecided(bytes32 id) private view returns (Dispute storage d) {
        d = disputesStorage().disputes[id];
        if (d.status != DisputeStatus.Open) revert WrongDisputeStatus(id, d.status);
    }

    function _close(bytes32 id, DisputeStatus status) private returns (Dispute storage d) {
        d = _undecided(id);
        StakesStorage storage s = stakesStorage();
        d.status = status;
        s.bonds[d.accused].disputes -= 1;
        if (status == DisputeStatus.Rejected) s.pool += d.bond;
        else s.credits[d.by] += d.bond;
    }
}
