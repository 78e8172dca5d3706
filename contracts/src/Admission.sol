// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Membership} from "./Membership.sol";
import {Node, NodeStatus, nodesStorage, stakesStorage} from "./Storage.sol";

/// @title How a node becomes a member, and how it leaves
abstract contract Admission is Membership {
    event NodeLabelsChanged(uint64 indexed rv, bytes32 indexed peerID, address indexed by, bytes32 digest);

    error NotProven(bytes32 peerID);
    error NotConfirmed(bytes32 peerID, address operator);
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
        if (nodesStorage().unconfirmed[peerID]) revert NotConfirmed(peerID, n.operator);
        if (_isFounded() && !_isOperator(n.operator)) _requireFree(n.operator, address(0));
        _activate(peerID, n, n.operator);
    }

    /// @notice Whether a Pending node was registered by an administrator and still needs its operator's proveNode or
    /// publishNodeInfo.
    function awaitsOperator(bytes32 peerID) external view returns (bool) {
        return nodesStorage().unconfirmed[peerID];
    }

    /// @notice Replace a squatter's Pending registration by one for `operator`, in one step, so that the squatter cannot
    /// register again in between. The squatter gets its stake back. `operator` then calls proveNode.
    function reassignNode(bytes32 peerID, address operator) external whenNotPaused onlyRole(NODE_ADMIN) {
        Node storage n = nodesStorage().nodes[peerID];
        if (n.status == NodeStatus.Pending) _setStatus(peerID, n, NodeStatus.Gone);
        else if (n.status != NodeStatus.None) revert WrongNodeStatus(peerID, n.status);
        _register(peerID, operator, "");
    }

    /// @notice Cordon, uncordon, leave or withdraw. The operator or an administrator may call this. Only approval makes a
    /// Pending node Active. Leaving starts the unbonding period; Gone requires that it is over and no dispute is open. The
    /// payee may set Leaving and Gone too, and a guardian's pause stops neither.
    function setNodeStatus(bytes32 peerID, NodeStatus status) external whenNotHalted {
        bool leaves = status == NodeStatus.Leaving || status == NodeStatus.Gone;
        if (!leaves) _requireNotPaused();
        Node storage n = _known(peerID);
        if (!leaves || msg.sender != stakesStorage().payees[peerID]) _requireOperatorOrAdmin(peerID, n);
        NodeStatus old = n.status;
        bool allowed = false;
        if (status == NodeStatus.Cordoned) allowed = old == NodeStatus.Active;
        else if (status == NodeStatus.Active) allowed = old == NodeStatus.Cordoned;
        else if (status == NodeStatus.Leaving) allowed = _isMember(old);
        else if (status == NodeStatus.Gone) allowed = old == NodeStatus.Leaving || old == NodeStatus.Pending;
        if (!allowed) revert WrongNodeStatus(peerID, old);
        _setStatus(peerID, n, status);
    }

    /// @notice Remove a node at once, such as a node whose operator is gone. A member with a stake or an open
    /// dispute becomes Leaving: the stake still belongs to its operator and can still be slashed.
    function removeNode(bytes32 peerID) external whenNotPaused onlyRole(NODE_ADMIN) {
        _remove(peerID);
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

    function _label(bytes32 peerID, bytes32 digest) internal {
        nodesStorage().labels[peerID] = digest;
        _record(NodeLabelsChanged.selector, peerID, _topic(msg.sender), abi.encode(digest));
    }
}
