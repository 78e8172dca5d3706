// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {VeilRegistry} from "../src/VeilRegistry.sol";
import {VeilRegistryExtension} from "../src/VeilRegistryExtension.sol";
import {VeilRegistryStakes} from "../src/VeilRegistryStakes.sol";
import {NodeStatus} from "../src/Storage.sol";
import {Receipt, VeilChannel} from "../src/VeilChannel.sol";
import {VM} from "./Fixture.sol";

/// @dev What forge calls at random: operators that sign, anchor, hand their nodes on and leave. The first is honest: it signs one update
/// for a number. The others sign whatever they like.
contract ChannelActor {
    uint256 public constant NODES = 3;
    VeilRegistry private immutable registry;
    VeilRegistryExtension private immutable extension;
    VeilRegistryStakes private immutable stakes;
    VeilChannel private immutable channel;
    address private immutable admin;

    /// @dev Each node's operator, by its key.
    uint256[3] public keys = [uint256(0xA11CE), 0xBAD1, 0xBAD2];
    uint256 private made;
    /// @dev The chain over anchors as a reader folds it, and who anchored how often.
    uint64 public last;
    bytes24 public acc;
    uint256[3] public anchored;
    uint256 public immutable begin = block.timestamp;
    /// @dev What forks took, and one that was judged though its receipts agree.
    uint256 public taken;
    bool public wrong;

    constructor(VeilRegistry registry_, VeilChannel channel_, address admin_) {
        (registry, channel, admin) = (registry_, channel_, admin_);
        extension = VeilRegistryExtension(payable(address(registry_)));
        stakes = VeilRegistryStakes(payable(address(registry_)));
    }

    function peer(uint256 node) public pure returns (bytes32) {
        return bytes32(0xBEE0 + node % NODES);
    }

    function operator(uint256 node) public view returns (address) {
        return VM.addr(keys[node % NODES]);
    }

    function anchor(uint256 node, bytes32 root, uint8 ahead) external {
        uint64 number = last + (ahead % 8 == 0 ? 2 : 1);
        VM.prank(operator(node));
        (bool done,) = address(channel).call(abi.encodeCall(channel.anchor, (number, root, 1, "data")));
        if (!done) return;
        last += 1;
        acc = bytes24(keccak256(abi.encode(acc, last, operator(node), root, uint32(1), bytes32("data"))));
        anchored[node % NODES] += 1;
    }

    /// @dev The honest one's receipts are a function of the number; anybody accuses anybody of anything that was signed.
    function fork(uint256 signer, uint256 accused, uint8 number, uint8 other, bytes32 one, bytes32 two) external {
        signer %= NODES;
        if (signer == 0) (one, two) = (keccak256(abi.encode(number % 4)), keccak256(abi.encode(other % 4)));
        (Receipt memory a, Receipt memory b) = (Receipt("space", number % 4, one), Receipt("space", other % 4, two));
        (bytes memory byA, bytes memory byB) = (_signed(signer, a), _signed(signer, b));
        uint256 amount = stakes.stakeOf(peer(accused)).amount;
        (bool done,) = address(channel).call(abi.encodeCall(channel.fork, (peer(accused), a, byA, b, byB)));
        if (!done) return;
        taken += amount;
        if (amount == 0 || a.number != b.number || one == two || signer != accused % NODES) wrong = true;
    }

    function stake(uint256 node, uint64 amount) external {
        VM.deal(address(this), amount);
        (bool done,) = address(registry).call{value: amount}(abi.encodeCall(stakes.stake, (peer(node))));
        if (!done) VM.deal(address(this), 0);
    }

    /// @dev To an account that is new.
    function hand(uint256 node) external {
        if (registry.getNode(peer(node)).status == NodeStatus.None) return;
        address next = VM.addr(0xC0DE + ++made);
        VM.prank(operator(node));
        extension.setOperator(peer(node), next, new bytes(64));
        VM.prank(next);
        extension.setOperator(peer(node), next, new bytes(64));
        keys[node % NODES] = 0xC0DE + made;
    }

    function pass(uint16 seconds_) external {
        VM.warp(block.timestamp + seconds_ % 120);
    }

    function _signed(uint256 node, Receipt memory receipt) private view returns (bytes memory) {
        (uint8 v, bytes32 r, bytes32 s) = VM.sign(keys[node], channel.digest(receipt));
        return abi.encodePacked(r, s, v);
    }
}
