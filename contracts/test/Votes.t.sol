// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {IGovernor} from "@openzeppelin/contracts-5.3/governance/IGovernor.sol";
import {TimelockController} from "@openzeppelin/contracts-5.3/governance/TimelockController.sol";
import {VeilGovernor} from "../src/VeilGovernor.sol";
import {VeilVotes} from "../src/VeilVotes.sol";
import {Fixture, VM} from "./Fixture.sol";

/// @dev A cluster of eleven organisations: what its timelock does is decided by vote.
contract VotesTest is Fixture {
    uint256 private constant ORGANISATIONS = 11;
    uint256 private constant DELAY_S = 14 days;
    uint256 private constant VOTING_S = 7 days;
    address private constant OUTSIDER = address(0xBAD);
    uint8 private constant AGAINST = 0;
    uint8 private constant FOR = 1;
    uint8 private constant ABSTAIN = 2;

    TimelockController private timelock;
    VeilVotes private votes;
    VeilGovernor private governor;

    function setUp() public {
        VM.warp(1_000_000);
        deploy(address(this));
        timelock = new TimelockController(DELAY_S, new address[](0), new address[](0), address(this));
        votes = new VeilVotes(address(timelock), _organisations(ORGANISATIONS));
        governor = new VeilGovernor(votes, timelock);
        timelock.grantRole(timelock.PROPOSER_ROLE(), address(governor));
        timelock.grantRole(timelock.EXECUTOR_ROLE(), address(governor));
        timelock.renounceRole(0x00, address(this));
        registry.grantRole(0x00, address(timelock));
        registry.renounceRole(0x00, address(this));
        VM.warp(block.timestamp + 1);
    }

    function _organisation(uint256 number) private pure returns (address) {
        return address(uint160(0x1000 + number));
    }

    function _organisations(uint256 count) private pure returns (address[] memory found) {
        found = new address[](count);
        for (uint256 i = 0; i < count; ++i) {
            found[i] = _organisation(i);
        }
    }

    function _one(address to, bytes memory data) private pure returns (address[] memory, uint256[] memory, bytes[] memory) {
        address[] memory targets = new address[](1);
        bytes[] memory calls = new bytes[](1);
        (targets[0], calls[0]) = (to, data);
        return (targets, new uint256[](1), calls);
    }

    function _propose(address to, bytes memory data) private returns (uint256 id) {
        (address[] memory targets, uint256[] memory values, bytes[] memory calls) = _one(to, data);
        VM.prank(_organisation(0));
        id = governor.propose(targets, values, calls, "why");
        VM.warp(block.timestamp + 1);
    }

    /// @dev By the organisations from `first` on.
    function _vote(uint256 id, uint256 first, uint256 count, uint8 choice) private {
        for (uint256 i = first; i < first + count; ++i) {
            VM.prank(_organisation(i));
            governor.castVote(id, choice);
        }
    }

    function _finish(address to, bytes memory data) private {
        (address[] memory targets, uint256[] memory values, bytes[] memory calls) = _one(to, data);
        governor.queue(targets, values, calls, keccak256("why"));
        VM.warp(block.timestamp + DELAY_S);
        governor.execute(targets, values, calls, keccak256("why"));
    }

    function _decide(address to, bytes memory data) private {
        uint256 id = _propose(to, data);
        _vote(id, 0, 6, FOR);
        VM.warp(block.timestamp + VOTING_S);
        _finish(to, data);
    }

    function _is(uint256 id, IGovernor.ProposalState state) private view returns (bool) {
        return governor.state(id) == state;
    }

    function test_a_majority_grants_a_role_after_the_delay() public {
        bytes32 role = registry.NODE_ADMIN();
        bytes memory grant = abi.encodeCall(registry.grantRole, (role, OUTSIDER));
        uint256 id = _propose(address(registry), grant);
        _vote(id, 0, 6, FOR);
        _vote(id, 6, 5, AGAINST);
        assert(_is(id, IGovernor.ProposalState.Active));
        VM.warp(block.timestamp + VOTING_S);
        assert(_is(id, IGovernor.ProposalState.Succeeded));
        (address[] memory targets, uint256[] memory values, bytes[] memory calls) = _one(address(registry), grant);
        governor.queue(targets, values, calls, keccak256("why"));
        VM.warp(block.timestamp + DELAY_S - 1);
        VM.expectPartialRevert(TimelockController.TimelockUnexpectedOperationState.selector);
        governor.execute(targets, values, calls, keccak256("why"));
        VM.warp(block.timestamp + 1);
        governor.execute(targets, values, calls, keccak256("why"));
        assert(registry.hasRole(role, OUTSIDER));
    }

    function test_what_too_few_want_is_not_done(uint8 inFavour, uint8 against, uint8 abstaining) public {
        uint256 yes = inFavour % (ORGANISATIONS + 1);
        uint256 no = against % (ORGANISATIONS + 1 - yes);
        uint256 neither = abstaining % (ORGANISATIONS + 1 - yes - no);
        bytes memory call = abi.encodeCall(registry.pause, ());
        uint256 id = _propose(address(registry), call);
        _vote(id, 0, yes, FOR);
        _vote(id, yes, no, AGAINST);
        _vote(id, yes + no, neither, ABSTAIN);
        VM.warp(block.timestamp + VOTING_S);
        bool wanted = yes > no && 2 * (yes + neither) > ORGANISATIONS;
        assert(_is(id, wanted ? IGovernor.ProposalState.Succeeded : IGovernor.ProposalState.Defeated));
        if (wanted) return;
        (address[] memory targets, uint256[] memory values, bytes[] memory calls) = _one(address(registry), call);
        VM.expectPartialRevert(IGovernor.GovernorUnexpectedProposalState.selector);
        governor.queue(targets, values, calls, keccak256("why"));
    }

    function test_each_has_one_vote_and_hands_it_to_nobody() public {
        assert(votes.getVotes(_organisation(1)) == 1 && votes.getVotes(OUTSIDER) == 0);
        VM.startPrank(_organisation(1));
        VM.expectRevert(VeilVotes.NotDelegated.selector);
        votes.delegate(_organisation(2));
        VM.expectRevert(VeilVotes.NotDelegated.selector);
        votes.delegate(_organisation(1));
        VM.expectPartialRevert(VeilVotes.NotTimelock.selector);
        votes.setVote(OUTSIDER, true);
        VM.stopPrank();
        uint256 key = 7;
        bytes32 what = keccak256("Delegation(address delegatee,uint256 nonce,uint256 expiry)");
        (uint8 v, bytes32 r, bytes32 s) = VM.sign(key, keccak256(abi.encode(what, OUTSIDER, 0, block.timestamp)));
        VM.expectRevert(VeilVotes.NotDelegated.selector);
        votes.delegateBySig(OUTSIDER, 0, block.timestamp, v, r, s);
    }

    function test_nobody_votes_twice() public {
        uint256 id = _propose(address(registry), abi.encodeCall(registry.pause, ()));
        _vote(id, 1, 1, FOR);
        VM.prank(_organisation(1));
        VM.expectPartialRevert(IGovernor.GovernorAlreadyCastVote.selector);
        governor.castVote(id, FOR);
    }

    function test_an_outsider_proposes_nothing_and_its_vote_counts_nothing() public {
        (address[] memory targets, uint256[] memory values, bytes[] memory calls) =
            _one(address(registry), abi.encodeCall(registry.pause, ()));
        VM.prank(OUTSIDER);
        VM.expectPartialRevert(IGovernor.GovernorInsufficientProposerVotes.selector);
        governor.propose(targets, values, calls, "why");
        uint256 id = _propose(targets[0], calls[0]);
        VM.prank(OUTSIDER);
        governor.castVote(id, FOR);
        (, uint256 yes,) = governor.proposalVotes(id);
        assert(yes == 0);
    }

    /// @dev Who leaves and who comes: by a vote of the others, and for what is proposed afterwards.
    function test_a_vote_ends_with_membership_and_begins_with_it() public {
        address gone = _organisation(10);
        address come = address(0x2000);
        _decide(address(votes), abi.encodeCall(votes.setVote, (gone, false)));
        _decide(address(votes), abi.encodeCall(votes.setVote, (come, true)));
        assert(votes.getVotes(gone) == 0 && votes.getVotes(come) == 1);
        VM.warp(block.timestamp + 1);
        assert(votes.getPastTotalSupply(block.timestamp - 1) == ORGANISATIONS);
        uint256 id = _propose(address(registry), abi.encodeCall(registry.pause, ()));
        VM.prank(gone);
        governor.castVote(id, FOR);
        VM.prank(come);
        governor.castVote(id, AGAINST);
        (uint256 no, uint256 yes,) = governor.proposalVotes(id);
        assert(no == 1 && yes == 0);
    }

    /// @dev Given twice it is one vote, and taken from one without it changes nothing.
    function test_a_vote_is_held_once() public {
        VM.startPrank(address(timelock));
        votes.setVote(_organisation(0), true);
        votes.setVote(OUTSIDER, false);
        VM.stopPrank();
        VM.warp(block.timestamp + 1);
        assert(votes.getVotes(_organisation(0)) == 1 && votes.getPastTotalSupply(block.timestamp - 1) == ORGANISATIONS);
    }

    function test_the_organisations_change_how_they_vote() public {
        _decide(address(governor), abi.encodeCall(governor.setVotingPeriod, (uint32(14 days))));
        assert(governor.votingPeriod() == 14 days);
        VM.expectPartialRevert(IGovernor.GovernorOnlyExecutor.selector);
        governor.setVotingPeriod(1);
    }

    /// @dev As many as `veil registry deploy` takes, in a block that has room for the registry's code.
    function test_fifty_organisations_fit_into_one_transaction() public {
        uint256 before = gasleft();
        new VeilVotes(address(timelock), _organisations(50));
        assert(before - gasleft() < 5_300_000);
    }

    function _accepted(bytes memory data) private returns (uint256 id) {
        id = _propose(address(registry), data);
        _vote(id, 0, 6, FOR);
        VM.warp(governor.proposalDeadline(id) + 1);
    }

    /// @dev A release had a hole, and its successor was accepted in its place.
    function test_what_was_accepted_long_ago_is_not_scheduled() public {
        bytes memory holed = abi.encodeCall(registry.upgradeToAndCall, (newCode(), ""));
        uint256 id = _accepted(holed);
        _decide(address(registry), abi.encodeCall(registry.upgradeToAndCall, (newCode(), "")));
        VM.warp(governor.proposalDeadline(id) + 30 days);
        assert(_is(id, IGovernor.ProposalState.Succeeded));
        VM.warp(block.timestamp + 1);
        assert(_is(id, IGovernor.ProposalState.Expired));
        (address[] memory targets, uint256[] memory values, bytes[] memory calls) = _one(address(registry), holed);
        VM.expectPartialRevert(IGovernor.GovernorUnexpectedProposalState.selector);
        governor.queue(targets, values, calls, keccak256("why"));
    }

    function test_what_was_scheduled_long_ago_is_not_executed() public {
        bytes memory grant = abi.encodeCall(registry.grantRole, (0, OUTSIDER));
        uint256 id = _accepted(grant);
        (address[] memory targets, uint256[] memory values, bytes[] memory calls) = _one(address(registry), grant);
        governor.queue(targets, values, calls, keccak256("why"));
        VM.warp(block.timestamp + DELAY_S + 30 days);
        assert(_is(id, IGovernor.ProposalState.Queued));
        VM.warp(block.timestamp + 1);
        VM.expectPartialRevert(IGovernor.GovernorUnexpectedProposalState.selector);
        governor.execute(targets, values, calls, keccak256("why"));
    }

    /// @dev An organisation that sees a proposal in the pool makes it first and cancels it, which uses its words up. The commands
    /// therefore end each reason with its proposer.
    function test_one_organisation_does_not_keep_others_from_proposing() public {
        (address[] memory targets, uint256[] memory values, bytes[] memory calls) = _one(address(registry), "");
        VM.startPrank(_organisation(4));
        governor.propose(targets, values, calls, "why");
        governor.cancel(targets, values, calls, keccak256("why"));
        string memory reason = "why #proposer=0x0000000000000000000000000000000000001001";
        VM.expectPartialRevert(IGovernor.GovernorRestrictedProposer.selector);
        governor.propose(targets, values, calls, reason);
        VM.stopPrank();
        VM.prank(_organisation(1));
        assert(_is(governor.propose(targets, values, calls, reason), IGovernor.ProposalState.Pending));
    }
}
