// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {VeilRegistryStakes} from "../src/VeilRegistryStakes.sol";
import {NodeStatus} from "../src/Storage.sol";
import {Fixture, VM} from "./Fixture.sol";

/// @dev A Safe as the registry sees one: an account with code that says by ERC-1271 whose signatures are its own.
contract Multisig {
    address private immutable OWNER;

    constructor(address owner) {
        OWNER = owner;
    }

    function isValidSignature(bytes32 hash, bytes calldata signature) external view returns (bytes4) {
        (bytes32 r, bytes32 s) = abi.decode(signature, (bytes32, bytes32));
        return ecrecover(hash, uint8(signature[64]), r, s) == OWNER ? bytes4(0x1626ba7e) : bytes4(0);
    }

    function act(address to, bytes calldata call) external returns (bytes memory) {
        (bool done, bytes memory answer) = to.call(call);
        if (!done) assembly { revert(add(answer, 32), mload(answer)) }
        return answer;
    }

    receive() external payable {}
}

/// @dev Takes a lapsed dispute up again in the same transaction, so that nobody gets in between.
contract Renewer {
    VeilRegistryStakes private immutable REGISTRY;

    constructor(VeilRegistryStakes registry) payable {
        REGISTRY = registry;
    }

    function open(bytes32 accused) public returns (bytes32) {
        return REGISTRY.disputeAppend{value: 0.01 ether}(0, 1, accused, "junk");
    }

    function renew(bytes32 id, bytes32 accused) external {
        REGISTRY.lapseDispute(id);
        REGISTRY.withdraw(payable(address(this)));
        open(accused);
    }

    receive() external payable {}
}

/// @dev A registry with a namespace, and those who use it: some are honest.
abstract contract Accounts is Fixture {
    address internal constant OWNER = address(0x0E);
    address internal constant HONEST = address(0x07);
    address internal constant LIAR = address(0xBAD);
    address internal constant STRANGER = address(0x57);
    bytes32 internal constant PEER = bytes32("peer");
    bytes32 internal constant BAD_PEER = bytes32("bad peer");

    function setUp() public virtual {
        VM.warp(1_800_000_000);
        deploy(ADMIN);
        VM.prank(OWNER);
        registry.applyObject(1, SPACE_ID, 0, "space", 0);
        VM.deal(OWNER, 100 ether);
        VM.deal(HONEST, 100 ether);
        VM.deal(LIAR, 100 ether);
        VM.deal(STRANGER, 100 ether);
    }

    function staked(bytes32 peer, address operator, uint256 amount) internal {
        join(peer, operator);
        VM.prank(operator);
        stakes.stake{value: amount}(peer);
    }

    function tried(address as_, bytes memory call) internal returns (bool) {
        return tried(as_, 0, call);
    }

    function tried(address as_, uint256 value, bytes memory call) internal returns (bool done) {
        VM.prank(as_);
        (done,) = address(registry).call{value: value}(call);
    }

    function appends(address by, uint8 shard, uint64 seq) internal returns (bool) {
        return tried(by, abi.encodeCall(registry.appendPlacements, (shard, seq, "root", 1, "data")));
    }

    function disputes(address by, uint64 seq, bytes32 accused) internal returns (bool) {
        return tried(by, 0.01 ether, abi.encodeCall(stakes.disputeAppend, (0, seq, accused, "evidence")));
    }

    /// @dev `by` offers the node, and `to` accepts.
    function hands(address by, bytes32 peer, address to) internal returns (bool) {
        bytes memory call = abi.encodeCall(extension.setOperator, (peer, to, new bytes(64)));
        return tried(by, call) && (by == to || tried(to, call));
    }

    /// @dev `by` offers the namespace, and `to` accepts.
    function gives(address by, address to) internal returns (bool) {
        bytes memory call = abi.encodeCall(extension.setNamespaceOwner, (SPACE, to));
        return tried(by, call) && tried(to, call);
    }

    /// @dev An account that is nothing but a guardian pauses.
    function guard() internal {
        bytes32 role = registry.GUARDIAN();
        VM.prank(ADMIN);
        registry.grantRole(role, STRANGER);
        VM.prank(STRANGER);
        registry.pause();
    }

    /// @dev The id of the dispute that `disputes` opens.
    function disputeOf(uint64 seq, bytes32 accused) internal view returns (bytes32) {
        return stakes.disputeId(keccak256(abi.encode(uint8(0), seq)), accused);
    }

    function becomes(address by, bytes32 peer, NodeStatus status) internal returns (bool) {
        return tried(by, abi.encodeCall(extension.setNodeStatus, (peer, status)));
    }
}
