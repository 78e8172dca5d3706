// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Ballots} from "../src/Ballots.sol";
import {InvitationStatus, Invitations, JoinRequest} from "../src/Invitations.sol";
import {Organisations} from "../src/Organisations.sol";
import {FOUNDED_MEMBERS_MAX, Roster} from "../src/Roster.sol";
import {NODES_SLOT, NodeStatus} from "../src/Storage.sol";
import {VeilCouncil} from "../src/VeilCouncil.sol";
import {JoinKind, Joiner, VeilRegistryOrganisations} from "../src/VeilRegistryOrganisations.sol";
import {VM} from "./Fixture.sol";
import {Founded} from "./Founded.sol";

contract CouncilTest is Founded {
    bytes private restrict = abi.encodeWithSignature("setRestricted(bool)", true);

    // votes

    function test_keys_seats_and_further_nodes_cast_one_vote() public {
        admit(4, JoinKind.Node, 3);
        vote(3, restrict);
        VM.expectPartialRevert(Ballots.NoVote.selector);
        vote(4, restrict);
        by(3);
        records.setSeat(VM.addr(3), peer(4));
        vote(4, restrict);
        _setKey(3, 5);
        _setKey(5, 5);
        vote(5, restrict);
        VM.expectPartialRevert(Ballots.NoVote.selector);
        vote(3, restrict);
        require(!extension.isRestricted(), "one of three");
        vote(1, restrict);
        require(extension.isRestricted(), "two of three");
    }

    function test_votes_expire_can_be_withdrawn_and_count_once() public {
        bytes32 call = keccak256(abi.encode(registry, restrict));
        vote(1, restrict);
        VM.warp(block.timestamp + council.VOTE_S());
        vote(2, restrict);
        by(2);
        council.withdrawVote(call);
        vote(3, restrict);
        require(!extension.isRestricted(), "only the last counts");
        vote(1, restrict);
        VM.expectPartialRevert(VeilCouncil.StaleRound.selector);
        vote(2, restrict);
        (uint64[] memory votes,, uint256 round) = council.votesFor(call);
        require(votes.length == 0 && round == 1, "used up");
    }

    function test_a_majority_admits_only_by_invitation() public {
        Joiner memory joiner = Joiner(JoinKind.Node, 0, peer(4), VM.addr(4), new bytes(64));
        VM.expectPartialRevert(VeilCouncil.NeedsInvitation.selector);
        vote(1, abi.encodeCall(records.admit, (joiner, VM.addr(3))));
        refused(1, VeilRegistryOrganisations.NotCouncil.selector);
        records.admit(joiner, VM.addr(3));
    }

    function test_a_replaced_council_has_no_power() public {
        address next = address(new VeilCouncil(records));
        VM.prank(ADMIN);
        records.setCouncil(next);
        bytes32 role = registry.NODE_ADMIN();
        require(registry.hasRole(role, next) && !registry.hasRole(role, address(council)), "the roles move");
        ask(4, JoinKind.Node, 1);
        VM.expectPartialRevert(VeilRegistryOrganisations.NotCouncil.selector);
        approve(1);
    }

    // invitations

    function test_a_request_needs_both_signatures_of_its_terms_and_comes_once() public {
        invite(JoinKind.Node, 3);
        JoinRequest memory r = request(peer(4), 4);
        r.consent = signed(3);
        _refuse(r, Invitations.NotSignedBy.selector);
        r.consent = r.signature = signed(4);
        _refuse(r, Invitations.NotSignedBy.selector);
        r.host = new bytes(council.HOST_MAX_BYTES() + 1);
        _refuse(r, Roster.TooMuch.selector);
        kind = JoinKind.Organisation;
        _refuse(request(peer(4), 4), Invitations.NotSignedBy.selector);
        kind = JoinKind.Node;
        _refuse(request(peer(4), 2), Roster.AccountTaken.selector);
        _refuse(request(peer(2), 4), Roster.PeerTaken.selector);
        council.relay(VM.addr(ticket), request(peer(4), 4));
        _refuse(request(peer(5), 5), Invitations.WrongInvitationStatus.selector);
        VM.expectPartialRevert(Invitations.AnotherRequest.selector);
        approve(3);
    }

    function test_an_account_of_an_organisation_begins_no_second_one() public {
        _setKey(3, 4);
        _setKey(4, 4);
        invite(JoinKind.Witness, 3);
        _refuse(request(peer(4), 4), Roster.AccountTaken.selector);
        _register(peer(4), 4);
        VM.prank(address(council));
        VM.expectPartialRevert(Roster.AccountTaken.selector);
        extension.approveNode(peer(4));
    }

    function test_a_pending_registration_gives_way_only_to_a_majority() public {
        _register(peer(4), 9);
        ask(4, JoinKind.Node, 3);
        VM.expectPartialRevert(Roster.PeerTaken.selector);
        approve(3);
        admit(4, JoinKind.Organisation, 1);
        require(registry.getNode(peer(4)).operator == VM.addr(4), "the joiner's");
    }

    function test_own_nodes_beyond_the_limit_need_a_majority_and_their_organisation() public {
        for (uint256 i = 1; i < council.OWN_NODES_MAX(); ++i) admit(100 + i, JoinKind.Node, 3);
        ask(4, JoinKind.Node, 3);
        approve(3);
        require(status() == InvitationStatus.Requested, "not alone");
        ask(5, JoinKind.Node, 3);
        approve(1);
        approve(2);
        require(status() == InvitationStatus.Requested, "not without it");
        approve(3);
        require(status() == InvitationStatus.Admitted, "together");
    }

    function test_invitations_are_few_and_end() public {
        uint64 late = uint64(block.timestamp + council.INVITATION_MAX_S() + 1);
        refused(3, Roster.TooMuch.selector);
        council.invite("late", JoinKind.Witness, ADMIN, late);
        for (uint256 i = 0; i < council.INVITATIONS_MAX(); ++i) invite(JoinKind.Witness, 3);
        refused(3, Roster.TooMuch.selector);
        council.invite("more", JoinKind.Witness, ADMIN, late - 1);
        refused(1, Invitations.NotInviter.selector);
        council.revoke(VM.addr(ticket));
        by(3);
        council.revoke(VM.addr(ticket));
        _refuse(request(peer(4), 4), Invitations.WrongInvitationStatus.selector);
        ask(4, JoinKind.Node, 3);
        VM.warp(block.timestamp + 1 days);
        VM.expectPartialRevert(Invitations.WrongInvitationStatus.selector);
        approve(3);
        require(council.openTickets().length == 0, "none is open");
    }

    // records

    function test_an_expulsion_ends_all_for_good_despite_a_stake() public {
        admit(4, JoinKind.Node, 3);
        stakes.stake{value: 1 ether}(peer(4));
        _validate(3, "three");
        by(3);
        registry.applyObject(1, SPACE_ID, 0, "", 0);
        vote(3, restrict);
        ask(5, JoinKind.Node, 3);
        expel(3);
        (bytes32[] memory peers, address[] memory accounts) = records.chainMembers();
        require(peers.length == 2 && accounts.length == 2 && records.validators().length == 0, "off the chain");
        require(registry.getNode(peer(4)).status == NodeStatus.Leaving && extension.rightsOf(SPACE, VM.addr(3)) == 0, "no rights");
        admit(3, JoinKind.Organisation, 1);
        ticket -= 1;
        vote(1, restrict);
        require(status() == InvitationStatus.Revoked && !extension.isRestricted(), "nothing comes back");
    }

    function test_a_witness_only_validates() public {
        admit(4, JoinKind.Witness, 1);
        _validate(4, "four");
        (bytes32[] memory peers, address[] memory accounts) = records.chainMembers();
        require(peers[3] == peer(4) && accounts[3] == VM.addr(4) && records.validators()[0] == "four", "on the chain");
        VM.expectPartialRevert(Ballots.NoVote.selector);
        vote(4, restrict);
        invite(JoinKind.Node, 3);
        _refuse(request(peer(4), 5), Roster.PeerTaken.selector);
        expel(4);
        require(records.validators().length == 0, "two votes of three end it");
    }

    function test_a_small_organisation_has_a_node_and_gets_no_vote_seat_or_validator() public {
        admit(4, JoinKind.Small, 1);
        (bytes32[] memory peers,) = records.chainMembers();
        require(peers[3] == peer(4) && records.voters().length == 3, "a member without a vote");
        VM.expectPartialRevert(Ballots.NoVote.selector);
        vote(4, restrict);
        refused(4, Organisations.NotSeat.selector);
        records.setValidator("four");
        refused(4, Organisations.NoSeat.selector);
        records.setSeat(VM.addr(4), peer(4));
        expel(4);
        require(records.nodesOf(VM.addr(4)).length == 0, "two votes of three end it");
    }

    function test_a_small_organisation_can_leave_the_last_one_with_a_vote() public {
        admit(4, JoinKind.Small, 1);
        for (uint256 machine = 2; machine <= 4; ++machine) {
            by(machine);
            records.leaveCluster(VM.addr(machine));
        }
        require(records.nodesOf(VM.addr(4)).length == 0, "it has left");
    }

    function test_of_two_validators_that_withdraw_at_once_one_stays() public {
        _validate(1, "one");
        _validate(2, "two");
        _validate(3, "three");
        bytes32 seen = keccak256(abi.encodePacked(records.validators()));
        refused(9, Organisations.NotSeat.selector);
        records.withdrawValidator(seen);
        by(1);
        records.withdrawValidator(seen);
        refused(2, Organisations.ValidatorsChanged.selector);
        records.withdrawValidator(seen);
        require(records.validators().length == 2, "a majority");
    }

    function test_only_a_seat_has_a_validator_and_a_copy_counts_once() public {
        admit(4, JoinKind.Node, 3);
        VM.expectPartialRevert(Organisations.NotSeat.selector);
        _validate(4, "four");
        _validate(3, "one");
        _validate(1, "one");
        require(records.validators().length == 1, "distinct");
        _validate(3, "three");
        refused(3, Organisations.NotOwnNode.selector);
        records.setSeat(VM.addr(3), peer(1));
        by(3);
        records.removeOwnNode(VM.addr(3), peer(3));
        require(records.validators().length == 1, "a new seat clears it");
        _validate(4, "four");
    }

    function test_only_its_key_changes_an_organisation_and_the_last_one_stays() public {
        VM.expectPartialRevert(Organisations.NotOrganisationKey.selector);
        _setKey(4, 4);
        VM.expectPartialRevert(Roster.AccountTaken.selector);
        _setKey(3, 1);
        VM.prank(address(council));
        VM.expectPartialRevert(Organisations.NotOrganisationKey.selector);
        records.setOrganisationKey(VM.addr(3), VM.addr(4));
        refused(1, Organisations.NotOrganisationKey.selector);
        records.leaveCluster(VM.addr(3));
        for (uint256 machine = 1; machine <= 3; ++machine) {
            if (machine == 3) VM.expectPartialRevert(Organisations.LastOrganisation.selector);
            by(machine);
            records.leaveCluster(VM.addr(machine));
        }
    }

    function test_no_member_blocks_an_admission_by_taking_the_invited_name() public {
        admit(4, JoinKind.Witness, 1);
        ask(5, JoinKind.Organisation, 1);
        for (uint256 machine = 3; machine <= 4; ++machine) {
            refused(machine, Organisations.NameTaken.selector);
            records.renameOrganisation(VM.addr(machine), label());
        }
        approve(1);
        approve(2);
        require(status() == InvitationStatus.Admitted, "the majority admits");
    }

    function test_an_invitation_keeps_its_name_only_while_it_is_open_and_not_from_a_majority() public {
        invite(JoinKind.Witness, 1);
        VM.warp(block.timestamp + 1 days);
        by(3);
        records.renameOrganisation(VM.addr(3), label());
        invite(JoinKind.Node, 1);
        by(3);
        records.renameOrganisation(VM.addr(3), label());
        invite(JoinKind.Organisation, 3);
        for (uint256 voter = 1; voter <= 2; ++voter) vote(voter, abi.encodeCall(records.renameOrganisation, (VM.addr(1), label())));
        refused(1, Organisations.NameTaken.selector);
        records.checkName(label());
    }

    function test_names_are_unique_labels() public {
        bytes32[6] memory wrong = [bytes32(0), "Upper", "0x12", "end-", "a.b", "a\x00b"];
        for (uint256 i = 0; i < wrong.length; ++i) {
            refused(3, Organisations.WrongName.selector);
            records.renameOrganisation(VM.addr(3), wrong[i]);
        }
        refused(3, Organisations.NameTaken.selector);
        records.renameOrganisation(VM.addr(3), "first");
        by(1);
        records.renameOrganisation(VM.addr(1), "a-name-of-32-bytes-is-the-limit0");
        records.checkName("first");
    }

    function test_records_and_members_are_bounded() public {
        for (uint256 machine = 4; machine <= records.ORGANISATIONS_MAX(); ++machine) _force(JoinKind.Witness, machine, machine);
        VM.expectPartialRevert(Roster.TooMuch.selector);
        _force(JoinKind.Witness, 99, 99);
        // The count of members stands in the third slot of NodesStorage.
        VM.store(address(registry), bytes32(uint256(NODES_SLOT) + 2), bytes32(FOUNDED_MEMBERS_MAX - 1));
        _force(JoinKind.Node, 100, 3);
        VM.expectPartialRevert(Roster.TooMuch.selector);
        _force(JoinKind.Node, 101, 3);
    }

    /// @dev Organisation 3 has the accounts 3 to 7, and tries them on all peers.
    function testFuzz_one_organisation_gains_nothing_alone(uint256 seed) public {
        admit(4, JoinKind.Node, 3);
        admit(5, JoinKind.Node, 3);
        for (uint256 step = 0; step < 60; ++step) {
            seed = uint256(keccak256(abi.encode(seed)));
            uint256 other = 3 + (seed >> 8) % 5;
            bytes memory call = _move(seed >> 32, peer(1 + (seed >> 16) % 5), VM.addr(other));
            by(3 + seed % 5);
            (bool done,) = address(registry).call(call);
            by(other);
            (done,) = address(registry).call(call);
            (, uint64 number) = records.voterOf(VM.addr(other));
            (bytes32[] memory peers,) = records.chainMembers();
            (uint32 members,) = registry.memberCount(address(0));
            require((number == 0 || number == 3) && records.voters().length <= 3, "one vote");
            require(records.validators().length <= 1 && peers.length == members, "one validator, and true members");
            require(records.nodesOf(VM.addr(1)).length == 1 && records.nodesOf(VM.addr(2)).length == 1, "the others keep theirs");
        }
    }

    function _move(uint256 seed, bytes32 peerID, address account) private view returns (bytes memory) {
        uint256 move = seed % 14;
        if (move < 4) return abi.encodeCall(extension.setOperator, (peerID, account, new bytes(64)));
        if (move < 7) return abi.encodeCall(records.setValidator, (bytes32(seed)));
        if (move < 10) return abi.encodeCall(records.setSeat, (VM.addr(3), peerID));
        if (move < 12) return abi.encodeCall(records.setOrganisationKey, (VM.addr(3), account));
        if (move < 13) return abi.encodeCall(records.removeOwnNode, (VM.addr(3), peerID));
        return abi.encodeCall(extension.setNodeStatus, (peerID, NodeStatus.Leaving));
    }

    function _force(JoinKind kind_, uint256 machine, uint256 account) private {
        ticket += 1;
        VM.prank(address(council));
        records.admit(Joiner(kind_, label(), peer(machine), VM.addr(account), new bytes(64)), VM.addr(account));
    }

    function _register(bytes32 peerID, uint256 account) private {
        by(account);
        registry.registerNodeWithProof(peerID, VM.addr(account), new bytes(64));
    }

    function _setKey(uint256 caller, uint256 key) private {
        by(caller);
        records.setOrganisationKey(VM.addr(3), VM.addr(key));
    }

    function _validate(uint256 machine, bytes32 key) private {
        by(machine);
        records.setValidator(key);
    }

    function _refuse(JoinRequest memory r, bytes4 reason) private {
        VM.expectPartialRevert(reason);
        council.relay(VM.addr(ticket), r);
    }
}
