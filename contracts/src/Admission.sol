// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Membership} from "./Membership.sol";
import {Nodes} from "./Nodes.sol";
import {Node, NodeStatus, nodesStorage, placementsStorage, stakesStorage} from "./Storage.sol";

/// @title Who becomes a member, who speaks for a node, and who is paid for it
abstract contract Admission is Membership {
    event NodeLabelsChanged(uint64 indexed rv, bytes32 indexed peerID, address indexed by, bytes32 digest);
    event PayeeChanged(uint64 indexed rv, bytes32 indexed peerID, address indexed payee, address by);

    error NotProven(bytes32 peerID);
    error AnotherOperator(bytes32 peerID, address operator);

    /// @notice Make a Pending node Active. It needs at least the minimum stake. The caller must have verified its proof.
    function approveNode(bytes32 peerID) external whenNotPaused onlyRole(NODE_ADMIN) {
        _approve(peerID, _known(peerID));
    }

    /// @notice Like approveNode, but only if `operator` still operates the node. Use it when time passes between verifying
    /// the proof and the call, as with a multisig.
    function approveNodeOf(bytes32 peerID, address operator) external whenNotPaused onlyRole(NODE_ADMIN) {
        Node storage n = _known(peerID);
        if (n.operator != operator) revert AnotherOperator(peerID, n.operator);
        _approve(peerID, n);
    }

    function _approve(bytes32 peerID, Node storage n) private {
        if (n.status != NodeStatus.Pending) revert WrongNodeStatus(peerID, n.status);
        if (!n.proven) revert NotProven(peerID);
        placementsStorage().since[peerID] = placementsStorage().next;
        _setStatus(peerID, n, NodeStatus.Active);
    }

    /// @notice Remove a node at once, such as a squatter or a node whose operator is gone. A member with a stake or an open
    /// dispute becomes Leaving: the stake still belongs to its operator and can still be slashed.
    function removeNode(bytes32 peerID) external whenNotPaused onlyRole(NODE_ADMIN) {
        Node storage n = _known(peerID);
        bool liable = stakesStorage().bonds[peerID].amount != 0 || stakesStorage().bonds[peerID].disputes != 0;
        _setStatus(peerID, n, liable && _isMember(n.status) ? NodeStatus.Leaving : NodeStatus.Gone);
    }

    /// @notice Vouch for a node's labels by their digest. An administrator or the node's operator may call this. The event
    /// names the caller, and readers never let an operator's digest replace an administrator's.
    function setNodeLabels(bytes32 peerID, bytes32 digest) external whenNotPaused {
        _requireOperatorOrAdmin(peerID, _known(peerID));
        _label(peerID, digest);
    }

    /// @notice The digest of a node's labels that was set last, 0 for none.
    function nodeLabels(bytes32 peerID) external view returns (bytes32) {
        return nodesStorage().labels[peerID];
    }

    /// @notice Set the account that gets a node's stake back instead of the operator, whose key is stored on the node. The
    /// operator sets the first payee; after that only the payee can change it. Set it before you stake.
    function setPayee(bytes32 peerID, address payee) external whenNotPaused {
        _requireKeeper(peerID, _known(peerID));
        if (payee == address(0)) revert ZeroValue("payee");
        stakesStorage().payees[peerID] = payee;
        _record(PayeeChanged.selector, peerID, _topic(payee), abi.encode(msg.sender));
    }

    /// @notice The account that gets a node's stake back, 0 for its operator.
    function payeeOf(bytes32 peerID) external view returns (address) {
        return stakesStorage().payees[peerID];
    }

    /// @notice Change a node's operator, for example after a key was replaced or stolen. The node keeps its status. The
    /// payee calls this if there is one, otherwise the operator. The node's info must then be published again, and its
    /// labels vouched for again.
    /// @param proof the peer key's Ed25519 signature (64 bytes) that this operator may speak for it
    function setOperator(bytes32 peerID, address operator, bytes calldata proof) external whenNotPaused {
        Node storage n = _known(peerID);
        _requireKeeper(peerID, n);
        if (operator == address(0)) revert ZeroValue("operator");
        if (proof.length != PROOF_BYTES) revert WrongProofLength(proof.length);
        NodeStatus status = n.status;
        if (status == NodeStatus.Pending) revert WrongNodeStatus(peerID, status);
        (uint32 unbond,) = _periods();
        nodesStorage().answers[peerID][n.operator] = uint64(block.timestamp) + unbond;
        if (!_isOperator(operator)) nodesStorage().tookOver[operator] = uint64(block.timestamp);
        if (_isMember(status)) {
            _count(n.operator, false);
            _count(operator, true);
        }
        n.operator = operator;
        n.down = false;
        // As a registration with the status that it has: readers of every release follow that.
        _record(Nodes.NodeRegistered.selector, peerID, _topic(operator), abi.encode(proof));
        _record(NodeStatusChanged.selector, peerID, _topic(operator), abi.encode(status));
        if (nodesStorage().labels[peerID] != 0) _label(peerID, 0);
    }

    /// @notice Until when a node's stake is liable for what `operator` signed, in seconds: without end for its current
    /// operator, one unbonding period after the change for a former operator, 0 for all other accounts.
    function answersUntil(bytes32 peerID, address operator) external view returns (uint64) {
        if (_known(peerID).operator == operator) return type(uint64).max;
        return nodesStorage().answers[peerID][operator];
    }

    function _label(bytes32 peerID, bytes32 digest) private {
        nodesStorage().labels[peerID] = digest;
        _record(NodeLabelsChanged.selector, peerID, _topic(msg.sender), abi.encode(digest));
    }

    function _requireKeeper(bytes32 peerID, Node storage n) private view {
        address payee = stakesStorage().payees[peerID];
        if (msg.sender != (payee == address(0) ? n.operator : payee)) revert NotOperator(peerID, msg.sender);
    }
}
