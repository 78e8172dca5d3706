// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {EIP712Upgradeable} from "@openzeppelin/contracts-upgradeable/utils/cryptography/EIP712Upgradeable.sol";
import {Membership} from "./Membership.sol";
import {Signatures} from "./Signatures.sol";
import {Node, NodeStatus, NodesStorage, nodesStorage} from "./Storage.sol";

/// @title Membership and down marks
/// @notice A peerID is a raw Ed25519 public key. The EVM cannot verify Ed25519, so the proof of possession travels in the
/// event and every reader verifies it; the contract only knows that one was given. A registration never replaces
/// another: a squatted peerID stays Pending until an administrator gives it to its owner (reassignNode).
abstract contract Nodes is Membership, EIP712Upgradeable {
    uint256 public constant INFO_MAX_BYTES = 1024;
    uint256 public constant DOWN_SIGNERS_MAX = 16;
    /// @notice How far an incarnation may be ahead of the block's time. It begins as the second of a node's start, so that
    /// neither accusers nor the node itself can use up those that will be needed.
    uint256 public constant INCARNATION_AHEAD_MAX_S = 1 days;
    bytes32 private constant MARK_DOWN_TYPEHASH = keccak256("MarkDown(bytes32 peerID,uint64 incarnation)");

    event NodeInfoPublished(uint64 indexed rv, bytes32 indexed peerID, address indexed operator, bytes info);
    event NodeMarkedDown(uint64 indexed rv, bytes32 indexed peerID, address indexed by, uint64 incarnation);
    event NodeMarkedUp(uint64 indexed rv, bytes32 indexed peerID, address indexed by, uint64 incarnation);
    event DownSignersChanged(uint64 indexed rv, uint8 indexed count, address indexed by);

    error StaleIncarnation(bytes32 peerID, uint64 incarnation, uint64 floor);
    error TooFewSigners(uint256 given, uint256 needed);
    error SignersNotAscending(address signer);
    error SameOrganisation(address signer, address organisation);

    /// @notice Register a Pending node without a proof. The operator or an administrator may call this.
    function registerNode(bytes32 peerID, address operator) external whenNotPaused {
        _register(peerID, operator, "");
    }

    /// @notice Register a Pending node and give its proof in one step. If an administrator calls this for another
    /// account, the node can be approved only after that account has called proveNode or publishNodeInfo.
    /// @param proof the peer key's Ed25519 signature (64 bytes) that this operator may speak for it
    function registerNodeWithProof(bytes32 peerID, address operator, bytes calldata proof) external whenNotPaused {
        if (proof.length != PROOF_BYTES) revert WrongProofLength(proof.length);
        _register(peerID, operator, proof);
    }

    /// @notice Give the proof for a node that was registered without one. It can be replaced while the node is Pending.
    function proveNode(bytes32 peerID, bytes calldata proof) external whenNotPaused {
        if (proof.length != PROOF_BYTES) revert WrongProofLength(proof.length);
        Node storage n = _own(peerID);
        if (n.status != NodeStatus.Pending) revert WrongNodeStatus(peerID, n.status);
        n.proven = true;
        nodesStorage().unconfirmed[peerID] = false;
        _record(NodeRegistered.selector, peerID, _topic(msg.sender), abi.encode(proof));
    }

    /// @notice Publish the node's addresses, labels and name. They are stored only in the event.
    function publishNodeInfo(bytes32 peerID, bytes calldata info) external whenNotPaused {
        if (info.length > INFO_MAX_BYTES) revert TooMuch("info", info.length, INFO_MAX_BYTES);
        if (_own(peerID).status == NodeStatus.Pending) nodesStorage().unconfirmed[peerID] = false;
        _record(NodeInfoPublished.selector, peerID, _topic(msg.sender), abi.encode(info));
    }

    /// @notice Declare a node dead, with the EIP-712 signatures of members' operators from downSigners() different
    /// organisations.
    /// @param signatures ordered by signer address, ascending, so that none counts twice. Each is an account's 65 bytes, or
    /// a contract's 20-byte address followed by the input of its isValidSignature (ERC-1271)
    function markDown(bytes32 peerID, uint64 incarnation, bytes[] calldata signatures) external whenNotPaused {
        Node storage n = _known(peerID);
        _requireIncarnation(peerID, incarnation, n.floor);
        if (signatures.length < downSigners()) revert TooFewSigners(signatures.length, downSigners());
        if (signatures.length > DOWN_SIGNERS_MAX) revert TooMuch("signatures", signatures.length, DOWN_SIGNERS_MAX);
        _requireSigners(_hashTypedDataV4(keccak256(abi.encode(MARK_DOWN_TYPEHASH, peerID, incarnation))), signatures);
        n.down = true;
        n.floor = incarnation;
        _record(NodeMarkedDown.selector, peerID, _topic(msg.sender), abi.encode(incarnation));
    }

    /// @notice The operator declares its node alive again. Signatures for lower incarnations become invalid; `incarnation`
    /// itself can be marked down again.
    function markUp(bytes32 peerID, uint64 incarnation) external whenNotPaused {
        Node storage n = _own(peerID);
        if (!n.down) revert StaleIncarnation(peerID, incarnation, n.floor);
        _requireIncarnation(peerID, incarnation, n.floor);
        n.down = false;
        n.floor = incarnation - 1;
        _record(NodeMarkedUp.selector, peerID, _topic(msg.sender), abi.encode(incarnation));
    }

    /// @notice Set how many organisations must sign for markDown; 0 for min(3, floor(organisations with members / 2) + 1).
    function setDownSigners(uint8 count) external whenNotPaused onlyRole(POLICY_ADMIN) {
        if (count > DOWN_SIGNERS_MAX) revert TooMuch("count", count, DOWN_SIGNERS_MAX);
        nodesStorage().downSigners = count;
        _record(DownSignersChanged.selector, bytes32(uint256(count)), _topic(msg.sender), "");
    }

    /// @notice How many organisations a down mark needs now.
    function downSigners() public view returns (uint256) {
        NodesStorage storage s = nodesStorage();
        if (s.downSigners != 0) return s.downSigners;
        uint256 majority = uint256(s.members - s.further) / 2 + 1;
        return majority < 3 ? majority : 3;
    }

    /// @notice One node; status None when there is none.
    function getNode(bytes32 peerID) external view returns (Node memory) {
        return nodesStorage().nodes[peerID];
    }

    /// @notice How many Active and Cordoned nodes there are, and how many of them `operator` runs.
    function memberCount(address operator) external view returns (uint32 all, uint32 own) {
        return (nodesStorage().members, nodesStorage().membersOf[operator]);
    }

    /// @notice When `operator` last took over a node or handed a member on, in seconds; 0 for never.
    function tookOverAt(address operator) external view returns (uint64) {
        return nodesStorage().tookOver[operator];
    }

    /// @notice The organisation that `account` counts for in turns and down marks. That is the account itself, unless it got
    /// its first member by setOperator: then it is the former operator's organisation.
    function organisationOf(address account) external view returns (address) {
        return _organisation(account);
    }

    function _requireSigners(bytes32 digest, bytes[] calldata signatures) private view {
        address[] memory organisations = new address[](signatures.length);
        address last = address(0);
        for (uint256 i = 0; i < signatures.length; ++i) {
            address signer = Signatures.signerOf(digest, signatures[i]);
            if (signer <= last) revert SignersNotAscending(signer);
            if (!_isOperator(signer)) revert NotMember(signer);
            address organisation = _organisation(signer);
            for (uint256 j = 0; j < i; ++j) {
                if (organisations[j] == organisation) revert SameOrganisation(signer, organisation);
            }
            organisations[i] = organisation;
            last = signer;
        }
    }

    function _requireIncarnation(bytes32 peerID, uint64 incarnation, uint64 floor) private view {
        if (incarnation <= floor) revert StaleIncarnation(peerID, incarnation, floor);
        uint256 limit = block.timestamp + INCARNATION_AHEAD_MAX_S;
        if (incarnation > limit) revert TooMuch("incarnation", incarnation, limit);
    }
}
