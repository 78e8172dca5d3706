// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {VeilChannel} from "../src/VeilChannel.sol";
import {ChannelActor} from "./ChannelActor.sol";
import {Fixture, VM} from "./Fixture.sol";

/// @dev What holds of a channel whatever anybody does in whatever order.
contract ChannelInvariantTest is Fixture {
    uint32 private constant SPACING_S = 60;
    ChannelActor private actor;
    VeilChannel private channel;
    address[] private targets;

    function targetContracts() public view returns (address[] memory) {
        return targets;
    }

    function setUp() public {
        VM.warp(1_800_000_000);
        deploy(ADMIN);
        channel = new VeilChannel(registry, SPACING_S);
        actor = new ChannelActor(registry, channel, ADMIN);
        bytes32 arbiter = stakes.ARBITER();
        VM.prank(ADMIN);
        registry.grantRole(arbiter, address(channel));
        for (uint256 i = 0; i < actor.NODES(); ++i) join(actor.peer(i), actor.operator(i));
        VM.deal(address(this), 1 ether);
        stakes.stake{value: 1 ether}(actor.peer(0));
        targets.push(address(actor));
    }

    function invariant_anchors_are_one_chain() public view {
        (uint64 number, bytes24 acc) = channel.head();
        require(number == actor.last() && acc == actor.acc(), "anchors are one chain");
    }

    /// @dev A third of the nodes takes no more than a third of the numbers that there can be, and its first one.
    function invariant_nobody_takes_more_than_its_share() public view {
        uint256 most = (block.timestamp - actor.begin()) / SPACING_S / actor.NODES() + 1;
        for (uint256 i = 0; i < actor.NODES(); ++i) require(actor.anchored(i) <= most, "nobody takes more than its share");
    }

    function invariant_only_lies_cost_a_stake() public view {
        require(!actor.wrong(), "only lies cost a stake");
        require(stakes.stakeOf(actor.peer(0)).amount >= 1 ether, "the honest keep theirs");
        require(stakes.slashedPool() == actor.taken(), "what is taken is in the pool");
    }
}
