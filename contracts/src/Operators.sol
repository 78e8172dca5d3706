// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Admission} from "./Admission.sol";
import {Node, NodeStatus, NodesStorage, PauseStorage, nodesStorage, pauseStorage, stakesStorage} from "./Storage.sol";

/// @title Who speaks for a node, and who is paid for it
/// @notice Readers trust a node as they trust its operator, so no account becomes an operator without a call of its own.
abstract contract Operators is Admission {
    event PayeeChanged(uint64 indexed rv, bytes32 indexed peerID, address indexed payee, address by);

    /// @notice Set the account that gets a node's stake back instead of the operator, whose key is stored on the node. The
    /// operator sets the first payee; after that only the payee can change it. Set it before you stake. It ends an open
    /// offer of setOperator.
    function setPayee(bytes32 peerID, address payee) external whenNotPaused {
        _requireKeeper(peerID, _known(peerID));
        if (payee == address(0)) revert ZeroValue("payee");
        _endOperatorOffer(peerID);
        stakesStorage().payees[peerID] = payee;
        _record(PayeeChanged.selector, peerID, _topic(payee), abi.encode(msg.sender));
    }

    /// @notice The account that gets a node's stake back, 0 for its operator.
    function payeeOf(bytes32 peerID) external view returns (address) {
        return stakesStorage().payees[peerID];
    }

    /// @notice Change a node's operator, for example after a key was replaced or stolen. The payee calls this if there is
    /// one, otherwise the operator. That call is an offer, which `operator` accepts with the same call; naming the present
    /// operator withdraws it. The node keeps its status. Its info must then be published again, and its labels vouched for
    /// again.
    /// @param proof the peer key's Ed25519 signature (64 bytes) that this operator may speak for it
    function setOperator(bytes32 peerID, address operator, bytes calldata proof) external whenNotPaused {
        Node storage n = _known(peerID);
        if (msg.sender != operator || nodesStorage().offers[peerID] != operator) _requireKeeper(peerID, n);
        if (operator == address(0)) revert ZeroValue("operator");
        if (proof.length != PROOF_BYTES) revert WrongProofLength(proof.length);
        if (n.status == NodeStatus.Pending) revert WrongNodeStatus(peerID, n.status);
        if (operator == n.operator) {
            if (!_endOperatorOffer(peerID)) _announce(peerID, n, proof);
        } else if (operator == msg.sender) {
            _endOperatorOffer(peerID);
            _takeOver(peerID, n);
            _announce(peerID, n, proof);
        } else {
            _offerOperator(peerID, operator, proof);
        }
    }

    /// @notice The account that may take a node over with setOperator, 0 for none.
    function offeredOperator(bytes32 peerID) external view returns (address) {
        return nodesStorage().offers[peerID];
    }

    /// @notice Until when a node's stake is liable for what `operator` signed, in seconds: without end for its current
    /// operator, one unbonding period after the change for a former operator, 0 for all other accounts. An administrator's
    /// pause extends a period that had not ended when it began.
    function answersUntil(bytes32 peerID, address operator) external view returns (uint64) {
        if (_known(peerID).operator == operator) return type(uint64).max;
        uint64 end = nodesStorage().answers[peerID][operator];
        PauseStorage storage p = pauseStorage();
        return p.since != 0 && p.since < end && end < p.heldUntil ? p.heldUntil : end;
    }

    function _takeOver(bytes32 peerID, Node storage n) private {
        NodesStorage storage s = nodesStorage();
        address former = n.operator;
        (uint32 unbond,) = _periods();
        s.answers[peerID][former] = uint64(block.timestamp) + unbond;
        s.tookOver[msg.sender] = uint64(block.timestamp);
        if (_isMember(n.status)) {
            // Else it keeps the short wait for its next anchor that it had with more nodes (VeilChannel).
            s.tookOver[former] = uint64(block.timestamp);
            address organisation = _organisation(former);
            if (_isFounded()) _requireFree(msg.sender, organisation);
            _count(former, false);
            _enrol(msg.sender, organisation);
            _count(msg.sender, true);
            if (_organisation(msg.sender) != organisation) {
                _unlist(peerID, organisation);
                _list(peerID, msg.sender);
            }
        }
        n.operator = msg.sender;
    }

    /// @dev As a registration with the status that it has: readers of every release follow that.
    function _announce(bytes32 peerID, Node storage n, bytes calldata proof) private {
        n.down = false;
        _record(NodeRegistered.selector, peerID, _topic(n.operator), abi.encode(proof));
        _record(NodeStatusChanged.selector, peerID, _topic(n.operator), abi.encode(n.status));
        if (nodesStorage().labels[peerID] != 0) _label(peerID, 0);
    }

    function _requireKeeper(bytes32 peerID, Node storage n) private view {
        address payee = stakesStorage().payees[peerID];
        if (msg.sender != (payee == address(0) ? n.operator : payee)) revert NotOperator(peerID, msg.sender);
    }
}
