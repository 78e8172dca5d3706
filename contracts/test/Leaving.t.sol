// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {TimelockController} from "@openzeppelin/contracts/governance/TimelockController.sol";
import {NodeStatus, StakeTerms} from "../src/Storage.sol";
import {Accounts} from "./Accounts.sol";
import {VM} from "./Fixture.sol";

/// @dev An operator that disagrees with an upgrade has its stake back before it, whatever guardians, strangers and new terms do.
contract LeavingTest is Accounts {
    /// @dev The default: 3 days to notice, 7 to unbond, 3 for a dispute, and one to spare.
    uint256 private constant DELAY_S = 14 days;
    uint64 private constant APPENDS = 40;

    function setUp() public override {
        super.setUp();
        staked(PEER, HONEST, 10 ether);
        for (uint64 seq = 1; seq <= APPENDS; ++seq) require(appends(HONEST, 0, seq), "it does its work");
    }

    function _leaves() private returns (uint256 since) {
        require(becomes(HONEST, PEER, NodeStatus.Leaving), "it leaves");
        return block.timestamp;
    }

    /// @dev It lets the first `opened` disputes lapse, goes, and withdraws.
    function _out(uint64 opened) private returns (bool) {
        for (uint64 seq = 1; seq <= opened; ++seq) tried(HONEST, abi.encodeCall(stakes.lapseDispute, (disputeOf(seq, PEER))));
        return becomes(HONEST, PEER, NodeStatus.Gone) && tried(HONEST, abi.encodeCall(stakes.withdraw, (payable(HONEST))));
    }

    function _terms(uint32 unbond, uint32 resolve) private {
        VM.prank(ADMIN);
        stakes.setStakeTerms(StakeTerms(0, 0.01 ether, unbond, resolve));
    }

    function testFuzz_a_leaver_is_out_before_an_upgrade(uint32 notice, bool pause, bool dispute) public {
        address[] memory proposers = new address[](1);
        proposers[0] = ADMIN;
        TimelockController timelock = new TimelockController(DELAY_S, proposers, proposers, address(0));
        bytes memory upgrade = abi.encodeCall(registry.upgradeToAndCall, (newCode(), ""));
        VM.startPrank(ADMIN);
        registry.grantRole(0, address(timelock));
        registry.renounceRole(0, ADMIN); // it stays the guardian
        timelock.schedule(address(registry), 0, upgrade, 0, 0, DELAY_S);
        VM.stopPrank();
        uint256 due = block.timestamp + DELAY_S;
        VM.warp(block.timestamp + notice % (3 days + 1));
        VM.warp(_leaves() + 7 days - 1);
        if (dispute) require(disputes(LIAR, 1, PEER), "in the last second");
        VM.warp(due - 2 days);
        if (pause) require(tried(ADMIN, abi.encodeCall(registry.pause, ())), "until after the upgrade");
        VM.warp(due - 1 days);
        require(_out(1) && HONEST.balance == 100 ether, "it has its stake a day before");
        VM.warp(due);
        VM.prank(ADMIN);
        timelock.execute(address(registry), 0, upgrade, 0, 0);
    }

    function test_a_guardian_and_a_stranger_do_not_hold_a_leaver_in_turns() public {
        uint256 since = _leaves();
        VM.warp(since + 7 days - 1);
        require(disputes(LIAR, 1, PEER), "in the last second");
        VM.warp(since + 10 days - 1);
        guard();
        require(!disputes(LIAR, 2, PEER), "the pause does not make it liable again");
        require(!_out(1), "the arbiter has its three days");
        VM.warp(since + 10 days);
        require(_out(1), "and no more");
    }

    function testFuzz_no_number_of_guardians_and_strangers_holds_a_leaver(uint256 seed) public {
        uint256 since = _leaves();
        uint64 opened = 0;
        while (!_out(opened)) {
            require(block.timestamp < since + 10 days, "ten days at most");
            seed = uint256(keccak256(abi.encode(seed)));
            if (seed % 4 == 0 && !registry.paused()) guard();
            if (seed >> 8 & 1 == 0 && disputes(LIAR, opened + 1, PEER)) ++opened;
            tried(LIAR, abi.encodeCall(stakes.addEvidence, (disputeOf(opened, PEER), "junk")));
            VM.warp(block.timestamp + 6 hours);
        }
        require(block.timestamp >= since + 7 days, "and seven at least");
    }

    function test_a_guardian_s_pause_stops_all_but_leaving() public {
        guard();
        require(!becomes(HONEST, PEER, NodeStatus.Cordoned) && !appends(HONEST, 0, APPENDS + 1), "work is stopped");
        require(!hands(HONEST, PEER, LIAR) && !tried(HONEST, 1, abi.encodeCall(stakes.stake, (PEER))), "and so are changes");
        uint256 since = _leaves();
        VM.prank(ADMIN);
        registry.unpause();
        (, uint64 heldUntil) = stakes.pauseEnd();
        require(heldUntil == 0 && stakes.stakeOf(PEER).unbondAt == since + 7 days, "no date is held back");
    }

    function test_an_administrator_s_pause_stops_leaving_too() public {
        guard();
        VM.prank(ADMIN);
        registry.pause();
        require(!tried(ADMIN, abi.encodeCall(registry.pause, ())), "once is enough");
        VM.warp(block.timestamp + 30 days);
        require(!becomes(HONEST, PEER, NodeStatus.Leaving) && !disputes(LIAR, 1, PEER), "it replaced the guardian's");
    }

    /// @dev A pause stops setOperator, so a payee whose operator key is lost needs this.
    function test_a_payee_leaves_without_its_operator() public {
        VM.prank(HONEST);
        extension.setPayee(PEER, OWNER);
        require(!becomes(OWNER, PEER, NodeStatus.Cordoned), "it does not run the node");
        guard();
        require(!becomes(LIAR, PEER, NodeStatus.Leaving) && becomes(OWNER, PEER, NodeStatus.Leaving), "it leaves");
        VM.warp(block.timestamp + 7 days);
        require(becomes(OWNER, PEER, NodeStatus.Gone) && stakes.creditOf(OWNER) == 10 ether, "with the stake");
    }

    function test_a_longer_resolve_period_does_not_reach_a_leaver() public {
        _terms(7 days, 365 days);
        VM.warp(block.timestamp + 3 days);
        uint256 since = _leaves();
        VM.warp(since + 7 days - 1);
        require(disputes(LIAR, 1, PEER), "under the new terms");
        require(stakes.getDispute(disputeOf(1, PEER)).deadline == since + 10 days, "the leaver's own period");
        VM.warp(since + 10 days + 1);
        require(_out(1), "it is out");
    }

    function test_a_dispute_from_former_terms_does_not_hold_a_leaver() public {
        _terms(7 days, 365 days);
        VM.warp(block.timestamp + 7 days);
        require(disputes(LIAR, 1, PEER), "for a year");
        _terms(7 days, 3 days);
        VM.warp(block.timestamp + 7 days);
        VM.warp(_leaves() + 10 days);
        require(!_out(1), "the arbiter has its time");
        VM.warp(block.timestamp + 1);
        require(_out(1), "it is out");
    }

    function test_short_terms_are_no_way_to_long_ones_without_notice() public {
        _terms(0, 0);
        VM.warp(block.timestamp + 7 days);
        _terms(365 days, 0);
        VM.warp(block.timestamp + 7 days - 1);
        _leaves();
        require(_out(0), "under the terms that it knew");
    }

    function test_stakes_slashes_and_removals_do_not_move_a_leaver_s_date() public {
        uint256 since = _leaves();
        VM.warp(since + 7 days - 1);
        require(!tried(STRANGER, 1 ether, abi.encodeCall(stakes.stake, (PEER))), "no stake");
        require(!tried(ADMIN, abi.encodeCall(extension.removeNode, (PEER))) && !becomes(ADMIN, PEER, NodeStatus.Leaving), "no new start");
        require(tried(ADMIN, abi.encodeCall(stakes.slash, (PEER, 1 ether, "proof"))), "an arbiter needs no dispute");
        VM.warp(since + 7 days);
        require(_out(0) && HONEST.balance == 99 ether, "with the rest");
    }
}
