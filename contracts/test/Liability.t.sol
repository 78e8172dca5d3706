// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Disputes} from "../src/Disputes.sol";
import {DisputeStatus, NodeStatus, StakeTerms} from "../src/Storage.sol";
import {Accounts, Renewer} from "./Accounts.sol";
import {VM, Vm} from "./Fixture.sol";

/// @dev Who answers for what, and for how long: stakes under disputes, pauses and new terms.
contract LiabilityTest is Accounts {
    // disputes

    function test_a_liar_does_not_use_up_the_dispute_against_itself() public {
        staked(BAD_PEER, LIAR, 1 ether);
        require(appends(LIAR, 0, 1), "the lie");
        VM.prank(LIAR);
        bytes32 id = stakes.disputeAppend{value: 0.01 ether}(0, 1, BAD_PEER, "junk");
        VM.prank(ADMIN);
        stakes.resolveDispute(id, false, 0, "that is junk");
        require(disputes(HONEST, 1, BAD_PEER), "the proof is taken");
        VM.prank(ADMIN);
        stakes.resolveDispute(id, true, 1 ether, "it lied");
        require(!disputes(HONEST, 1, BAD_PEER), "what is upheld is final");
    }

    /// @dev One bond, which always comes back, held a stake for as long as no arbiter decided.
    function test_one_bond_does_not_hold_a_stake_for_years() public {
        staked(PEER, HONEST, 10 ether);
        require(appends(HONEST, 0, 1), "an append");
        VM.prank(HONEST);
        extension.setNodeStatus(PEER, NodeStatus.Leaving);
        VM.deal(address(this), 0.01 ether);
        Renewer griefer = new Renewer{value: 0.01 ether}(stakes);
        bytes32 id = griefer.open(PEER);
        uint256 renewed = 0;
        for (uint256 day = 0; day < 10; ++day) {
            VM.warp(block.timestamp + 1 days + 1);
            (bool done,) = address(griefer).call(abi.encodeCall(griefer.renew, (id, PEER)));
            if (done) renewed += 1;
        }
        require(renewed == 2, "while the stake is liable");
        stakes.lapseDispute(id);
        require(becomes(HONEST, PEER, NodeStatus.Gone), "7 days and a resolve period later it may go");
        require(stakes.creditOf(HONEST) == 10 ether, "with its stake");
    }

    function test_a_newcomer_is_not_accused_of_what_was_before_it() public {
        staked(BAD_PEER, LIAR, 1 ether);
        require(appends(LIAR, 0, 1), "before");
        VM.prank(LIAR);
        extension.takeTurn(0); // which marks the log's next sequence
        staked(PEER, HONEST, 1 ether);
        require(!disputes(LIAR, 1, PEER), "it was not there");
        bytes32[] memory proof = new bytes32[](0);
        bytes memory leaf = abi.encodeCall(stakes.disputePlacement, (0, 1, "root", proof, PEER, "evidence"));
        require(!tried(LIAR, 0.01 ether, leaf), "nor for a leaf");
        require(disputes(HONEST, 1, BAD_PEER), "who was there is accused");
        require(appends(HONEST, 0, 2) && disputes(LIAR, 2, PEER), "and it, of what came since");
    }

    function test_a_newcomer_is_not_accused_of_an_append_through_a_note() public {
        join(PEER, HONEST);
        require(appends(HONEST, 0, 1), "long ago");
        staked("new", OWNER, 10 ether);
        bytes32 note = keccak256(abi.encode(uint8(0), uint64(1)));
        require(tried(HONEST, abi.encodeCall(registry.anchorDeployment, (note))), "a note with the append's subject");
        VM.prank(LIAR);
        bytes32 id = stakes.disputeDeployment{value: 0.01 ether}(note, "new", "evidence");
        require(stakes.getDispute(disputeOf(1, "new")).status == DisputeStatus.None, "the append's id is unused");
        require(id == stakes.disputeId(stakes.noteSubject(note), "new"), "a note has its own");
    }

    /// @dev One dispute over a lie is open at a time, and the liar is always first.
    function test_a_liar_does_not_keep_the_proof_out() public {
        staked(BAD_PEER, LIAR, 10 ether);
        require(appends(LIAR, 0, 1) && becomes(LIAR, BAD_PEER, NodeStatus.Leaving), "it lies and leaves");
        require(disputes(LIAR, 1, BAD_PEER) && !disputes(HONEST, 1, BAD_PEER), "its junk is first");
        bytes32 id = disputeOf(1, BAD_PEER);
        VM.recordLogs();
        require(_adds(HONEST, id, "proof"), "the proof is added");
        Vm.Log memory log = VM.getRecordedLogs()[0];
        require(log.topics[0] == Disputes.EvidenceAdded.selector && log.topics[2] == id && log.topics[3] == BAD_PEER, "to that dispute");
        require(keccak256(log.data) == keccak256(abi.encode(HONEST, bytes32("proof"))), "where the arbiter reads it");
        VM.prank(ADMIN);
        stakes.resolveDispute(id, false, 0, "the proof was not read yet");
        require(stakes.slashedPool() == 0.01 ether && HONEST.balance == 100 ether, "only the liar pays");
        require(!_adds(HONEST, id, "proof") && disputes(HONEST, 1, BAD_PEER), "a closed dispute is opened again");
    }

    function test_added_junk_changes_nothing_of_a_dispute() public {
        staked(BAD_PEER, LIAR, 10 ether);
        require(appends(LIAR, 0, 1) && disputes(HONEST, 1, BAD_PEER), "the proof");
        bytes32 id = disputeOf(1, BAD_PEER);
        bytes32 before = keccak256(abi.encode(stakes.getDispute(id), stakes.stakeOf(BAD_PEER)));
        VM.warp(block.timestamp + 2 days);
        require(_adds(LIAR, id, "junk") && !_adds(LIAR, id, 0) && !_adds(LIAR, "no dispute", "junk"), "junk");
        require(keccak256(abi.encode(stakes.getDispute(id), stakes.stakeOf(BAD_PEER))) == before, "same accuser, bond and dates");
    }

    function _adds(address by, bytes32 id, bytes32 evidence) private returns (bool) {
        return tried(by, abi.encodeCall(stakes.addEvidence, (id, evidence)));
    }

    function test_a_squatter_can_be_removed() public {
        staked(PEER, HONEST, 1 ether);
        require(appends(HONEST, 0, 1), "an append");
        VM.prank(LIAR);
        registry.registerNode("victim", LIAR);
        require(!disputes(LIAR, 1, "victim"), "a Pending node has done nothing");
        VM.prank(ADMIN);
        extension.removeNode("victim");
    }

    // pauses

    /// @dev A pause stopped arbiters, and neither the unbonding nor the deadline.
    function test_a_pause_does_not_free_the_stake_of_an_accused() public {
        staked(BAD_PEER, LIAR, 10 ether);
        staked(PEER, HONEST, 1 ether);
        require(appends(LIAR, 0, 1), "the lie");
        VM.prank(LIAR);
        extension.setNodeStatus(BAD_PEER, NodeStatus.Leaving);
        require(disputes(HONEST, 1, BAD_PEER), "the proof");
        bytes32 id = stakes.disputeId(keccak256(abi.encode(uint8(0), uint64(1))), BAD_PEER);
        VM.startPrank(ADMIN);
        registry.pause();
        VM.warp(block.timestamp + 7 days);
        registry.unpause();
        VM.stopPrank();
        require(!tried(LIAR, abi.encodeCall(stakes.lapseDispute, (id))), "no dispute lapses");
        require(!becomes(LIAR, BAD_PEER, NodeStatus.Gone), "and no stake is free");
        require(disputes(HONEST, 1, PEER), "others can be accused");
        VM.prank(ADMIN);
        stakes.resolveDispute(id, true, 10 ether, "it lied");
        require(stakes.slashedPool() == 10 ether, "the arbiter has its time");
    }

    function testFuzz_an_administrator_s_pause_of_any_length_frees_no_accused(uint32 before, uint32 length) public {
        staked(BAD_PEER, LIAR, 10 ether);
        require(appends(LIAR, 0, 1) && disputes(HONEST, 1, BAD_PEER) && becomes(LIAR, BAD_PEER, NodeStatus.Leaving), "accused");
        bytes32 id = disputeOf(1, BAD_PEER);
        VM.warp(block.timestamp + before % 3 days);
        VM.prank(ADMIN);
        registry.pause();
        VM.warp(block.timestamp + length % 60 days);
        VM.prank(ADMIN);
        registry.unpause();
        VM.warp(block.timestamp + 3 days - 1);
        require(!tried(LIAR, abi.encodeCall(stakes.lapseDispute, (id))) && !becomes(LIAR, BAD_PEER, NodeStatus.Gone), "not free");
        VM.prank(ADMIN);
        stakes.resolveDispute(id, true, 10 ether, "in time");
        require(stakes.slashedPool() == 10 ether, "all of it");
    }

    function test_a_guardian_s_pause_stops_neither_accusers_nor_arbiters() public {
        staked(BAD_PEER, LIAR, 10 ether);
        require(appends(LIAR, 0, 1), "the lie");
        guard();
        require(disputes(HONEST, 1, BAD_PEER) && _adds(OWNER, disputeOf(1, BAD_PEER), "more"), "the proof");
        VM.startPrank(ADMIN);
        stakes.resolveDispute(disputeOf(1, BAD_PEER), true, 4 ether, "it lied");
        stakes.slash(BAD_PEER, 6 ether, "twice");
        VM.stopPrank();
        require(stakes.slashedPool() == 10 ether, "all of it");
    }

    function test_a_stake_is_free_once_the_time_of_a_pause_was_made_up_for() public {
        staked(PEER, HONEST, 10 ether);
        require(becomes(HONEST, PEER, NodeStatus.Leaving), "it leaves");
        VM.startPrank(ADMIN);
        registry.pause();
        VM.warp(block.timestamp + 7 days);
        registry.unpause();
        VM.stopPrank();
        VM.warp(block.timestamp + 3 days - 1);
        require(!becomes(HONEST, PEER, NodeStatus.Gone), "not yet");
        VM.warp(block.timestamp + 1);
        require(becomes(HONEST, PEER, NodeStatus.Gone), "now");
    }

    // stakes

    function test_a_wei_of_a_stranger_does_not_hold_a_node() public {
        join(PEER, HONEST);
        require(!tried(STRANGER, 1, abi.encodeCall(stakes.stake, (PEER))), "too little of a stranger");
        require(becomes(HONEST, PEER, NodeStatus.Leaving) && becomes(HONEST, PEER, NodeStatus.Gone), "it leaves at once");
    }

    /// @dev The key on the node's disk is not the one that its stake is paid to, nor can it be kept.
    function test_the_key_on_a_node_is_not_paid_its_stake() public {
        join(PEER, HONEST);
        VM.prank(HONEST);
        extension.setPayee(PEER, OWNER);
        VM.prank(OWNER);
        stakes.stake{value: 32 ether}(PEER); // the organisation's cold account pays
        // Somebody reads the operator's key from the machine:
        require(!tried(HONEST, abi.encodeCall(extension.setPayee, (PEER, LIAR))), "the payee is the payee's");
        require(!tried(HONEST, abi.encodeCall(extension.setOperator, (PEER, LIAR, new bytes(64)))), "so is the operator");
        require(becomes(HONEST, PEER, NodeStatus.Leaving), "it can leave");
        VM.warp(block.timestamp + 7 days);
        require(becomes(HONEST, PEER, NodeStatus.Gone), "and go");
        require(!tried(HONEST, abi.encodeCall(stakes.withdraw, (payable(LIAR)))), "with nothing");
        VM.prank(OWNER);
        stakes.withdraw(payable(OWNER));
        require(OWNER.balance == 100 ether, "the organisation has its stake");
        require(extension.payeeOf(PEER) == address(0), "the next registration begins anew");
    }

    /// @dev Who sets terms acts at once, and held all stakes for a year or let them all go.
    function test_new_terms_do_not_reach_stakes_at_once() public {
        staked(PEER, HONEST, 10 ether);
        staked(BAD_PEER, LIAR, 10 ether);
        require(appends(LIAR, 0, 1), "the lie");
        VM.prank(ADMIN);
        stakes.setStakeTerms(StakeTerms(0, 0.01 ether, 365 days, 3 days));
        require(becomes(HONEST, PEER, NodeStatus.Leaving), "who disagrees leaves");
        require(stakes.stakeOf(PEER).unbondAt == block.timestamp + 7 days, "under the old terms");
        VM.warp(block.timestamp + 1 days);
        VM.prank(ADMIN);
        stakes.setStakeTerms(StakeTerms(0, 0.01 ether, 0, 0));
        (uint32 unbond, uint32 resolve, uint64 from) = stakes.stakePeriods();
        require(unbond == 7 days && resolve == 3 days && from == block.timestamp + 7 days, "still the old ones");
        require(becomes(LIAR, BAD_PEER, NodeStatus.Leaving) && !becomes(LIAR, BAD_PEER, NodeStatus.Gone), "no liar is freed");
        VM.warp(from);
        (unbond, resolve, from) = stakes.stakePeriods();
        require(unbond == 0 && resolve == 0 && from == 0, "the new ones");
    }

    function test_new_terms_do_not_keep_accusers_out_at_once() public {
        staked(BAD_PEER, LIAR, 10 ether);
        require(appends(LIAR, 0, 1), "the lie");
        VM.startPrank(ADMIN);
        stakes.setStakeTerms(StakeTerms(0, type(uint128).max, 7 days, 3 days));
        stakes.setStakeTerms(StakeTerms(0, 50 ether, 7 days, 3 days)); // nor by being set twice
        VM.stopPrank();
        VM.warp(block.timestamp + 7 days - 1);
        require(disputes(HONEST, 1, BAD_PEER), "for the old bond");
        VM.warp(block.timestamp + 1);
        require(stakes.disputeBond() == 50 ether, "then the new one");
        VM.prank(ADMIN);
        stakes.setStakeTerms(StakeTerms(0, 1, 7 days, 3 days));
        require(stakes.disputeBond() == 1, "a lower one applies at once");
    }

    function test_who_lost_its_stake_does_not_append() public {
        VM.prank(ADMIN);
        stakes.setStakeTerms(StakeTerms(1 ether, 0.01 ether, 7 days, 3 days));
        VM.startPrank(LIAR);
        registry.registerNodeWithProof(BAD_PEER, LIAR, new bytes(64));
        stakes.stake{value: 2 ether}(BAD_PEER);
        VM.stopPrank();
        VM.startPrank(ADMIN);
        extension.approveNode(BAD_PEER);
        stakes.slash(BAD_PEER, 1.5 ether, "it was careless");
        require(registry.getNode(BAD_PEER).status == NodeStatus.Cordoned, "too little is left");
        stakes.slash(BAD_PEER, 1 ether, "it lied");
        VM.stopPrank();
        require(!appends(LIAR, 0, 1), "it is no member");
    }

    function test_disputes_end_in_one_way_each() public {
        staked(PEER, HONEST, 1 ether);
        require(appends(HONEST, 0, 1) && disputes(LIAR, 1, PEER), "a dispute");
        bytes32 id = stakes.disputeId(keccak256(abi.encode(uint8(0), uint64(1))), PEER);
        VM.warp(block.timestamp + 3 days + 1);
        stakes.lapseDispute(id);
        require(stakes.getDispute(id).status == DisputeStatus.Lapsed, "it lapsed");
        require(!tried(ADMIN, abi.encodeCall(stakes.resolveDispute, (id, true, 1 ether, "late"))), "nobody decides it then");
    }
}
