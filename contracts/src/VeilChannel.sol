// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {PausableUpgradeable} from "@openzeppelin/contracts-upgradeable/utils/PausableUpgradeable.sol";
import {EIP712} from "@openzeppelin/contracts/utils/cryptography/EIP712.sol";
import {Membership} from "./Membership.sol";
import {Operators} from "./Operators.sol";
import {Signatures} from "./Signatures.sol";
import {Stakes} from "./Stakes.sol";
import {VeilRegistry} from "./VeilRegistry.sol";

/// @dev What a home node's operator signs: that `update` is the only one with this number in this namespace for which it ever signs.
/// It names no node: an operator of several home nodes has one of them sign.
struct Receipt {
    bytes16 namespace;
    uint64 number;
    bytes32 update;
}

/// @notice The on-chain part of the state channel, for clusters on which a transaction for each update is too expensive. It
/// is deployed beside the registry and needs the role ARBITER to slash. Its code cannot be upgraded. It slashes for only one
/// offence, which the EVM can check by itself: two receipts that contradict each other.
contract VeilChannel is EIP712("Veil channel", "1") {
    VeilRegistry public immutable REGISTRY;
    /// @notice In seconds. After an anchor its sender waits so long, times all members, divided by its own. All members together that
    /// take numbers without a use for them take one in this time, so that the others always come through.
    uint32 public immutable SPACING_S;

    bytes32 private constant RECEIPT_TYPEHASH = keccak256("Receipt(bytes16 namespace,uint64 number,bytes32 update)");

    uint64 private last;
    bytes24 private acc;
    /// @notice From when an account may anchor again, in seconds.
    mapping(address operator => uint64) public freeAt;

    event Anchored(uint64 indexed number, address indexed by, bytes32 root, uint32 count, bytes32 data);
    event Forked(bytes32 indexed peerID, address indexed operator, bytes32 evidence);

    /// @dev `expected` is the number that the caller took for the next one, `actual` the last.
    error StaleAnchor(uint64 expected, uint64 actual);
    error TooSoon(address account, uint64 freeAt);
    error NoFork();
    /// @dev Only channels with older code give it. It is declared so that clients can decode it.
    error AlreadyJudged(bytes32 peerID);
    error NothingAtStake(bytes32 peerID);

    /// @dev Fails beside a registry that does not remember former operators: its code is replaced first.
    constructor(VeilRegistry registry, uint32 spacing) {
        REGISTRY = registry;
        SPACING_S = spacing;
        // Whether it answers is the question.
        // slither-disable-next-line unused-return
        registry.tookOverAt(address(this));
    }

    /// @notice Record one root over all updates and placements that were certified since the last anchor that readers
    /// accepted. Members' operators may call this. Readers skip an anchor whose data is unavailable or does not match, and
    /// the next anchor covers its contents.
    /// @param number the last + 1
    /// @param count how many leaves the root is over
    /// @param data the digest of the leaves' data, kept by the mesh
    function anchor(uint64 number, bytes32 root, uint32 count, bytes32 data) external {
        if (REGISTRY.paused()) revert PausableUpgradeable.EnforcedPause();
        (uint32 all, uint32 own) = REGISTRY.memberCount(msg.sender);
        if (own == 0) revert Membership.NotMember(msg.sender);
        uint64 pause = uint64(uint256(SPACING_S) * all / own);
        uint64 free = freeAt[msg.sender];
        // An account waits after each node that it takes over or hands on, so a node counts for one account at a time.
        uint64 tookOver = REGISTRY.tookOverAt(msg.sender);
        if (tookOver != 0 && tookOver + pause > free) free = tookOver + pause;
        if (block.timestamp < free) revert TooSoon(msg.sender, free);
        if (number != last + 1) revert StaleAnchor(number, last);
        freeAt[msg.sender] = uint64(block.timestamp) + pause;
        last = number;
        acc = bytes24(keccak256(abi.encode(acc, number, msg.sender, root, count, data)));
        emit Anchored(number, msg.sender, root, count, data);
    }

    /// @notice Slash a node's whole stake for two contradicting receipts of its operator. Any account may call this. The
    /// stake goes into the registry's pool, because a reward would also pay a cheater that accuses itself. A stolen key can
    /// cause this too; administrators can then repay the stake from the pool. A former operator stays liable for one
    /// unbonding period. An operator with several nodes is liable with each of them. The same receipts count against every
    /// later stake too, so an operator whose key was stolen takes another account. A contract (ERC-1271) can revoke its
    /// signature, so its receipts are only as reliable as its code.
    /// @param signatureA an account's 65 bytes, or a contract's address and what its isValidSignature takes
    function fork(
        bytes32 peerID,
        Receipt calldata a,
        bytes calldata signatureA,
        Receipt calldata b,
        bytes calldata signatureB
    ) external {
        if (a.namespace != b.namespace || a.number != b.number || a.update == b.update) revert NoFork();
        address operator = Signatures.signerOf(digest(a), signatureA);
        if (Signatures.signerOf(digest(b), signatureB) != operator) revert NoFork();
        if (block.timestamp >= Operators(address(REGISTRY)).answersUntil(peerID, operator)) {
            revert Membership.NotOperator(peerID, operator);
        }
        Stakes registry = Stakes(address(REGISTRY));
        uint128 stake = registry.stakeOf(peerID).amount;
        if (stake == 0) revert NothingAtStake(peerID);
        bytes32 evidence = keccak256(abi.encode(a, b));
        emit Forked(peerID, operator, evidence);
        registry.slash(peerID, stake, evidence);
    }

    /// @notice What an operator signs: the EIP-712 message Receipt(bytes16 namespace,uint64 number,bytes32 update) in the domain of "Veil
    /// channel", version 1, this chain and this contract.
    function digest(Receipt calldata receipt) public view returns (bytes32) {
        return _hashTypedDataV4(
            keccak256(abi.encode(RECEIPT_TYPEHASH, receipt.namespace, receipt.number, receipt.update))
        );
    }

    /// @notice The last anchor's number, and the chain over all: acc' = bytes24(keccak256(abi.encode(acc, number, by, root, count, data))).
    function head() external view returns (uint64 number, bytes24 chain) {
        return (last, acc);
    }
}
