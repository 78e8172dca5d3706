// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {PausableUpgradeable} from "@openzeppelin/contracts-upgradeable/utils/PausableUpgradeable.sol";
import {Roster} from "./Roster.sol";
import {
    Bond,
    Node,
    NodeStatus,
    NodesStorage,
    StakesStorage,
    nodesStorage,
    pauseStorage,
    placementsStorage,
    stakesStorage
} from "./Storage.sol";

/// @title What the registry and its extensions share: roles, pauses, limits, and what becomes of a node and its stake
abstract contract Membership is Roster, PausableUpgradeable {
    /// @notice A proof of possession: an Ed25519 signature.
    uint256 public constant PROOF_BYTES = 64;
    /// @notice May approve, cordon and remove nodes.
    bytes32 public constant NODE_ADMIN = keccak256("NODE_ADMIN");
    /// @notice May set the policy, the allowed images, the terms of stakes and the limits.
    bytes32 public constant POLICY_ADMIN = keccak256("POLICY_ADMIN");

    event NodeRegistered(uint64 indexed rv, bytes32 indexed peerID, address indexed operator, bytes proof);
    event NodeStatusChanged(uint64 indexed rv, bytes32 indexed peerID, address indexed operator, NodeStatus status);
    /// @dev `operator` 0: the offer has ended.
    event OperatorOffered(uint64 indexed rv, bytes32 indexed peerID, address indexed operator, address by, bytes proof);
    /// @dev `operator` is who may withdraw it: the node's operator, or the payee that was named for it.
    event StakeReleased(uint64 indexed rv, bytes32 indexed peerID, address indexed operator, uint128 amount);

    error UnknownNode(bytes32 peerID);
    error NodeExists(bytes32 peerID);
    error WrongNodeStatus(bytes32 peerID, NodeStatus status);
    error NotOperator(bytes32 peerID, address account);
    error NotMember(address account);
    error WrongProofLength(uint256 length);
    error StakeTooLow(bytes32 peerID, uint128 amount, uint128 minStake);
    error StillBonded(bytes32 peerID, uint64 unbondAt, uint32 disputes);
    error PlainEther();
    /// @dev `field`: the argument's name, in ASCII.
    error ZeroValue(bytes32 field);

    /// @dev The operator of an Active or Cordoned node: a cordoned node takes no new work and keeps its duties.
    modifier onlyMember() {
        if (!_isOperator(msg.sender)) revert NotMember(msg.sender);
        _;
    }

    /// @dev For leaving and for holding a leaver to account. A guardian's pause stops neither, so it has no date to hold back.
    modifier whenNotHalted() {
        _requireNotHalted();
        _;
    }

    /// @notice Whether writes are stopped. A guardian's pause ends by itself at pauseEnd().
    function paused() public view override returns (bool) {
        if (!super.paused()) return false;
        uint64 end = pauseStorage().end;
        return end == 0 || block.timestamp < end;
    }

    /// @dev Whether an administrator has paused the registry.
    function _halted() internal view returns (bool) {
        return super.paused() && pauseStorage().end == 0;
    }

    function _requireNotHalted() internal view {
        if (_halted()) revert EnforcedPause();
    }

    function _isMember(NodeStatus status) internal pure returns (bool) {
        return status == NodeStatus.Active || status == NodeStatus.Cordoned;
    }

    function _known(bytes32 peerID) internal view returns (Node storage n) {
        n = nodesStorage().nodes[peerID];
        if (n.status == NodeStatus.None) revert UnknownNode(peerID);
    }

    function _own(bytes32 peerID) internal view returns (Node storage n) {
        n = _known(peerID);
        if (n.operator != msg.sender) revert NotOperator(peerID, msg.sender);
    }

    function _requireOperatorOrAdmin(bytes32 peerID, Node storage n) internal view {
        if (n.operator != msg.sender && !hasRole(NODE_ADMIN, msg.sender)) revert NotOperator(peerID, msg.sender);
    }

    /// @dev How long a stake is liable after its node left, and how long an arbiter has. New terms count for stakes that are there
    /// only once everybody could have left under the old ones.
    function _periods() internal view returns (uint32 unbond, uint32 resolve) {
        StakesStorage storage t = stakesStorage();
        if (block.timestamp < t.termsFrom) return (t.unbondBefore, t.resolveBefore);
        return (t.terms.unbondPeriod, t.terms.resolvePeriod);
    }

    /// @dev From when the stake of a Leaving node may go. Until then its node can be accused.
    function _freeAt(Bond storage b) internal view returns (uint64) {
        uint64 held = pauseStorage().heldUntil;
        return b.unbondAt > held ? b.unbondAt : held;
    }

    /// @dev One member more or less of `operator`, and so of its organisation. An account changes its organisation only while it
    /// operates no member.
    function _count(address operator, bool more) internal {
        NodesStorage storage s = nodesStorage();
        address organisation = _organisation(operator);
        uint32 own = s.handedOn[organisation];
        if (_organisation(organisation) == organisation) own += s.membersOf[organisation];
        if (more) {
            s.membersOf[operator] += 1;
            s.members += 1;
            if (operator != organisation) s.handedOn[organisation] += 1;
            if (own != 0) s.further += 1;
            if (_isFounded()) _grantRole(_roleOf(organisation), operator);
        } else {
            s.membersOf[operator] -= 1;
            s.members -= 1;
            if (operator != organisation) s.handedOn[organisation] -= 1;
            if (own != 1 && s.further != 0) s.further -= 1;
            if (_isFounded() && !_isOperator(operator)) _revokeRole(_roleOf(organisation), operator);
        }
    }

    function _register(bytes32 peerID, address operator, bytes memory proof) internal {
        if (operator == address(0)) revert ZeroValue("operator");
        if (peerID == 0) revert ZeroValue("peerID");
        if (msg.sender != operator) {
            if (!hasRole(NODE_ADMIN, msg.sender)) revert NotOperator(peerID, msg.sender);
            nodesStorage().unconfirmed[peerID] = true;
        }
        Node storage n = nodesStorage().nodes[peerID];
        if (n.status != NodeStatus.None) revert NodeExists(peerID);
        _makePending(peerID, n, operator, proof);
    }

    function _makePending(bytes32 peerID, Node storage n, address operator, bytes memory proof) internal {
        n.operator = operator;
        n.status = NodeStatus.Pending;
        n.proven = proof.length != 0;
        _record(NodeRegistered.selector, peerID, _topic(operator), abi.encode(proof));
    }

    /// @dev `organisation`: the one that an operator joins with its first member.
    function _activate(bytes32 peerID, Node storage n, address organisation) internal {
        _enrol(n.operator, organisation);
        placementsStorage().since[peerID] = placementsStorage().next;
        _setStatus(peerID, n, NodeStatus.Active);
        _list(peerID, n.operator);
    }

    function _remove(bytes32 peerID) internal {
        Node storage n = _known(peerID);
        bool liable = stakesStorage().bonds[peerID].amount != 0 || stakesStorage().bonds[peerID].disputes != 0;
        _setStatus(peerID, n, liable && _isMember(n.status) ? NodeStatus.Leaving : NodeStatus.Gone);
    }

    function _endOperatorOffer(bytes32 peerID) internal returns (bool wasOpen) {
        wasOpen = nodesStorage().offers[peerID] != address(0);
        if (wasOpen) _offerOperator(peerID, address(0), "");
    }

    function _offerOperator(bytes32 peerID, address operator, bytes memory proof) internal {
        nodesStorage().offers[peerID] = operator;
        _record(OperatorOffered.selector, peerID, _topic(operator), abi.encode(msg.sender, proof));
    }

    /// @dev The only place that changes a status once there is one: what it means for membership and stake happens here.
    function _setStatus(bytes32 peerID, Node storage n, NodeStatus status) internal {
        NodesStorage storage s = nodesStorage();
        address operator = n.operator;
        NodeStatus old = n.status;
        bool was = _isMember(old);
        bool becomes = _isMember(status);
        if (becomes != was) _count(operator, becomes);
        if (status == NodeStatus.Gone) {
            _endOperatorOffer(peerID);
            _release(peerID, operator, old);
            n.operator = address(0);
            n.status = NodeStatus.None;
            n.proven = false;
            n.down = false;
            s.labels[peerID] = 0;
            s.unconfirmed[peerID] = false;
        } else {
            StakesStorage storage t = stakesStorage();
            if (status == NodeStatus.Leaving) {
                (uint32 unbond, uint32 resolve) = _periods();
                t.bonds[peerID].unbondAt = uint64(block.timestamp) + unbond;
                t.resolveBy[peerID] = uint64(block.timestamp) + unbond + resolve;
            } else if (status == NodeStatus.Active) {
                uint128 amount = t.bonds[peerID].amount;
                if (amount < t.terms.minStake) revert StakeTooLow(peerID, amount, t.terms.minStake);
            }
            n.status = status;
        }
        _record(NodeStatusChanged.selector, peerID, _topic(operator), abi.encode(status));
        if (was && !becomes) _unlist(peerID, _organisation(operator));
    }

    /// @dev A node's stake becomes its operator's, or its payee's, to withdraw: at once if it was never a member, else when it is
    /// unbonded. (Members with a stake become Leaving first.)
    function _release(bytes32 peerID, address operator, NodeStatus from) private {
        StakesStorage storage t = stakesStorage();
        Bond storage b = t.bonds[peerID];
        uint128 amount = b.amount;
        bool bonded = amount != 0 && from == NodeStatus.Leaving && block.timestamp < _freeAt(b);
        if (bonded || b.disputes != 0) revert StillBonded(peerID, _freeAt(b), b.disputes);
        address payee = t.payees[peerID];
        if (payee != address(0)) t.payees[peerID] = address(0);
        else payee = operator;
        if (amount == 0) return;
        b.amount = 0;
        t.credits[payee] += amount;
        _record(StakeReleased.selector, peerID, _topic(payee), abi.encode(amount));
    }
}
