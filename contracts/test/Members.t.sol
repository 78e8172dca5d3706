// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Membership} from "../src/Membership.sol";
import {Nodes} from "../src/Nodes.sol";
import {PlacementLog} from "../src/PlacementLog.sol";
import {Signatures} from "../src/Signatures.sol";
import {NodeStatus} from "../src/Storage.sol";
import {Accounts, Multisig} from "./Accounts.sol";
import {VM} from "./Fixture.sol";

interface Etch {
    function etch(address target, bytes calldata code) external;
}

Etch constant ETCH = Etch(address(uint160(uint256(keccak256("hevm cheat code")))));

/// @dev What one member can do to the others, and who speaks for a node.
contract MembersTest is Accounts {
    uint64 private constant TURN_S = 120;

    function _accusation(bytes32 peer, uint64 incarnation) private view returns (bytes32) {
        bytes32 kind = keccak256("EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)");
        bytes32 domain = keccak256(abi.encode(kind, keccak256("Veil"), keccak256("1"), block.chainid, address(registry)));
        bytes32 what = keccak256(abi.encode(keccak256("MarkDown(bytes32 peerID,uint64 incarnation)"), peer, incarnation));
        return keccak256(abi.encodePacked(bytes2(0x1901), domain, what));
    }

    function _signature(uint256 key, bytes32 digest) private pure returns (bytes memory) {
        (uint8 v, bytes32 r, bytes32 s) = VM.sign(key, digest);
        return abi.encodePacked(r, s, v);
    }

    function _turn(address by) private returns (bool) {
        return tried(by, abi.encodeCall(extension.takeTurn, (0)));
    }

    // the placement log

    /// @dev Whoever lost the next sequence again and again takes a turn, in which nobody else is faster.
    function test_one_member_does_not_stop_a_shard() public {
        staked(PEER, HONEST, 1 ether);
        staked(BAD_PEER, LIAR, 1 ether);
        uint256 landed = 0;
        for (uint256 i = 0; i < 100; ++i) {
            // Both take every turn that they get, the liar first.
            tried(LIAR, abi.encodeCall(extension.takeTurn, (0)));
            tried(HONEST, abi.encodeCall(extension.takeTurn, (0)));
            uint64 next = registry.placementSequence(0) + 1; // what the coordinator reads, and signs for
            appends(LIAR, 0, next); // seen in the pool, sent with a higher tip
            if (appends(HONEST, 0, next)) landed += 1;
            VM.warp(block.timestamp + 12);
        }
        require(landed >= 40, "one of two leaves the other half of the time");
        require(registry.placementSequence(0) == 100, "no time is lost");
    }

    function testFuzz_turns_come_in_their_order(uint8 shard, uint32 wait) public {
        shard %= 16;
        staked(PEER, HONEST, 1 ether);
        staked(BAD_PEER, LIAR, 1 ether);
        VM.warp(block.timestamp + wait);
        VM.prank(HONEST);
        uint64 first = extension.takeTurn(shard);
        VM.prank(LIAR);
        uint64 second = extension.takeTurn(shard);
        require(first > block.timestamp && first <= block.timestamp + TURN_S && second == first + TURN_S, "one after the other");
        require(!tried(HONEST, abi.encodeCall(extension.takeTurn, (shard))), "one each");
        require(appends(LIAR, shard, 1), "until then the faster");
        VM.warp(first);
        VM.expectRevert(abi.encodeWithSelector(PlacementLog.AnothersTurn.selector, shard, HONEST, second));
        VM.prank(LIAR);
        registry.appendPlacements(shard, 2, "root", 1, "data");
        require(appends(HONEST, shard, 2) && appends(LIAR, (shard + 1) % 16, 1), "other shards go on");
        VM.warp(second);
        require(!appends(HONEST, shard, 3) && appends(LIAR, shard, 3), "the other's");
        VM.warp(second + TURN_S);
        require(appends(HONEST, shard, 4) && appends(LIAR, shard, 5), "nobody's");
        require(registry.placementSequence(shard) == 5, "the sequence is what it was");
    }

    /// @dev Each account takes a turn while it has the node, and has the node again when its turn comes.
    function test_one_node_does_not_take_every_turn() public {
        join(PEER, HONEST);
        join(BAD_PEER, LIAR);
        VM.prank(LIAR);
        extension.setPayee(BAD_PEER, LIAR); // so that it can move the node from any account
        uint256 taken = 0;
        for (uint160 i = 0; i < 30; ++i) {
            require(hands(LIAR, BAD_PEER, address(0xA000 + i)), "another account");
            if (_turn(address(0xA000 + i))) taken += 1;
        }
        require(taken == 1, "one turn for all of them");
        VM.prank(HONEST);
        uint64 from = extension.takeTurn(0);
        require(from <= block.timestamp + 2 * TURN_S, "the next turn is the honest member's");
        VM.warp(from);
        require(appends(HONEST, 0, 1), "and it appends");
    }

    function test_a_turn_is_for_all_accounts_of_an_organisation() public {
        join(PEER, HONEST);
        join("second", HONEST);
        join(BAD_PEER, LIAR);
        require(hands(HONEST, "second", OWNER), "a second account");
        VM.prank(HONEST);
        VM.warp(extension.takeTurn(0));
        require(!_turn(OWNER) && !appends(LIAR, 0, 1) && appends(OWNER, 0, 1), "they share the turn");
    }

    function testFuzz_members_that_hinder_leave_another_its_turns(uint8 liars) public {
        liars = liars % 6 + 1;
        join(PEER, HONEST);
        for (uint160 i = 0; i < liars; ++i) join(bytes32(500 + uint256(i)), address(0xC000 + i));
        uint64 seq = 1;
        uint256 landed = 0;
        for (uint256 slot = 0; slot < 10 * (uint256(liars) + 1) * 3; ++slot) {
            VM.warp(block.timestamp + TURN_S / 3);
            for (uint160 i = 0; i < liars; ++i) {
                _turn(address(0xC000 + i));
                if (appends(address(0xC000 + i), 0, seq)) ++seq;
            }
            _turn(HONEST);
            if (appends(HONEST, 0, seq)) (++seq, ++landed);
        }
        require(landed >= 9, "one turn in m + 1");
    }

    function test_a_turn_ends_with_the_membership() public {
        staked(PEER, HONEST, 1 ether);
        join(BAD_PEER, LIAR);
        VM.prank(LIAR);
        VM.warp(extension.takeTurn(0));
        require(!appends(HONEST, 0, 1), "its turn");
        VM.prank(ADMIN);
        extension.removeNode(BAD_PEER);
        require(appends(HONEST, 0, 1), "not any more");
        require(!tried(LIAR, abi.encodeCall(extension.takeTurn, (0))), "nor another");
    }

    function test_an_inner_node_is_no_leaf() public {
        staked(PEER, HONEST, 1 ether);
        bytes32 digest = keccak256("a leaf");
        bytes32[] memory proof = new bytes32[](1);
        proof[0] = keccak256("its sibling");
        bytes32 leaf = keccak256(abi.encode(digest));
        bytes32 root = leaf < proof[0] ? keccak256(abi.encode(leaf, proof[0])) : keccak256(abi.encode(proof[0], leaf));
        VM.prank(HONEST);
        registry.appendPlacements(0, 1, root, 2, "data");
        require(registry.isPlaced(0, 1, digest, proof) && registry.verifyPlacement(0, 1, leaf, proof), "a leaf is");
        require(!registry.isPlaced(0, 1, root, new bytes32[](0)), "the root is not");
        require(!registry.isPlaced(0, 2, digest, proof), "there is no second append");
    }

    // down marks

    function test_multisigs_sign_down_marks() public {
        address one = address(new Multisig(VM.addr(1)));
        address other = address(new Multisig(VM.addr(2)));
        (uint256 lowKey, uint256 highKey) = one < other ? (uint256(1), uint256(2)) : (uint256(2), uint256(1));
        (address low, address high) = one < other ? (one, other) : (other, one);
        join(PEER, low);
        join("other", high);
        uint64 incarnation = uint64(block.timestamp);
        bytes32 digest = _accusation(PEER, incarnation);
        bytes[] memory signatures = new bytes[](2);
        signatures[0] = abi.encodePacked(low, _signature(lowKey, digest));
        signatures[1] = abi.encodePacked(high, _signature(lowKey, digest));
        VM.expectRevert(abi.encodeWithSelector(Signatures.WrongSignature.selector, high));
        registry.markDown(PEER, incarnation, signatures);
        signatures[1] = abi.encodePacked(VM.addr(3), _signature(highKey, digest));
        VM.expectRevert(abi.encodeWithSelector(Signatures.WrongSignature.selector, VM.addr(3))); // no contract at all
        registry.markDown(PEER, incarnation, signatures);
        signatures[1] = abi.encodePacked(high, _signature(highKey, digest));
        registry.markDown(PEER, incarnation, signatures);
        require(registry.getNode(PEER).down, "marked");
    }

    /// @dev An account that delegated its code (EIP-7702) signs as any other.
    function test_delegated_accounts_sign_down_marks() public {
        (uint256 low, uint256 high) = VM.addr(1) < VM.addr(2) ? (uint256(1), uint256(2)) : (uint256(2), uint256(1));
        join(PEER, VM.addr(low));
        join("other", VM.addr(high));
        ETCH.etch(VM.addr(low), abi.encodePacked(hex"ef0100", address(new Multisig(LIAR))));
        uint64 incarnation = uint64(block.timestamp);
        bytes[] memory signatures = new bytes[](2);
        signatures[0] = _signature(low, _accusation(PEER, incarnation));
        signatures[1] = _signature(high, _accusation(PEER, incarnation));
        registry.markDown(PEER, incarnation, signatures);
        require(registry.getNode(PEER).down, "marked");
    }

    function test_two_operators_of_many_nodes_can_mark() public {
        for (uint256 i = 1; i <= 4; ++i) join(bytes32(i), VM.addr(1 + i % 2));
        require(registry.downSigners() == 2, "of two operators both");
        join(bytes32(uint256(5)), VM.addr(3));
        join(bytes32(uint256(6)), VM.addr(4));
        require(registry.downSigners() == 3, "of four three");
        for (uint256 i = 1; i <= 4; ++i) {
            VM.prank(ADMIN);
            extension.removeNode(bytes32(i));
        }
        require(registry.downSigners() == 2, "of the two that are left both");
    }

    function test_one_organisation_does_not_mark_others_down() public {
        uint256[3] memory keys = [uint256(2), 3, 1]; // in the order of their addresses
        address lead = VM.addr(keys[0]);
        for (uint256 i = 0; i < 3; ++i) join(bytes32(100 + i), lead);
        for (uint160 i = 0; i < 3; ++i) join(bytes32(200 + uint256(i)), address(0x7000 + i));
        bytes32 victim = bytes32(uint256(200));
        bytes[] memory signatures = new bytes[](3);
        for (uint256 i = 0; i < 3; ++i) {
            require(hands(lead, bytes32(100 + i), VM.addr(keys[i])), "to an account of its own");
            signatures[i] = _signature(keys[i], _accusation(victim, 1));
        }
        VM.expectRevert(abi.encodeWithSelector(Nodes.SameOrganisation.selector, VM.addr(keys[1]), lead));
        registry.markDown(victim, 1, signatures);
    }

    /// @dev Else an organisation could make a down mark need more signers than there are organisations.
    function test_more_accounts_do_not_raise_the_number_of_signers() public {
        join(PEER, HONEST);
        for (uint256 i = 1; i <= 3; ++i) join(bytes32(i), LIAR);
        for (uint256 i = 1; i <= 3; ++i) {
            require(hands(LIAR, bytes32(i), VM.addr(i)) && registry.downSigners() == 2, "two organisations");
        }
        require(hands(VM.addr(1), bytes32(uint256(1)), VM.addr(4)) && registry.organisationOf(VM.addr(4)) == LIAR, "also at second hand");
        for (uint256 i = 1; i <= 3; ++i) require(tried(ADMIN, abi.encodeCall(extension.removeNode, (bytes32(i)))), "removed");
        require(registry.downSigners() == 1, "one is left");
    }

    function test_only_an_approval_makes_an_organisation() public {
        join(PEER, HONEST);
        join(BAD_PEER, LIAR);
        require(hands(LIAR, BAD_PEER, HONEST) && registry.organisationOf(HONEST) == HONEST, "an operator stays what it is");
        require(registry.downSigners() == 1, "the node counts for its new organisation");
        require(hands(HONEST, BAD_PEER, LIAR) && registry.organisationOf(LIAR) == HONEST, "the old one does not come back");
        join("second", LIAR);
        require(registry.organisationOf(LIAR) == HONEST && registry.downSigners() == 1, "nor with a further node");
        require(becomes(LIAR, BAD_PEER, NodeStatus.Leaving) && becomes(LIAR, "second", NodeStatus.Leaving), "it has no member");
        join("third", LIAR);
        require(registry.organisationOf(LIAR) == LIAR && registry.downSigners() == 2, "approved as a newcomer");
    }

    // admission

    function test_an_approval_is_of_the_operator_that_was_looked_at() public {
        VM.prank(HONEST);
        registry.registerNodeWithProof(PEER, HONEST, new bytes(64));
        bytes memory approval = abi.encodeCall(extension.approveNodeOf, (PEER, HONEST)); // sent when all have signed
        require(becomes(HONEST, PEER, NodeStatus.Gone), "meanwhile");
        VM.prank(LIAR);
        registry.registerNodeWithProof(PEER, LIAR, new bytes(64));
        require(!tried(ADMIN, approval), "somebody else's");
        (, uint32 own) = registry.memberCount(LIAR);
        require(own == 0, "nobody looked at it");
        require(tried(ADMIN, abi.encodeCall(extension.approveNodeOf, (PEER, LIAR))), "until somebody does");
    }

    function test_a_node_keeps_its_place_under_another_operator() public {
        staked(PEER, HONEST, 1 ether);
        join("second", HONEST);
        VM.expectRevert(abi.encodeWithSelector(Membership.NotOperator.selector, PEER, LIAR));
        VM.prank(LIAR);
        extension.setOperator(PEER, LIAR, new bytes(64));
        require(hands(HONEST, PEER, STRANGER), "offered and accepted");
        require(registry.getNode(PEER).operator == STRANGER && registry.getNode(PEER).status == NodeStatus.Active, "a member");
        (uint32 all, uint32 own) = registry.memberCount(STRANGER);
        require(all == 2 && own == 1 && stakes.stakeOf(PEER).amount == 1 ether, "with its stake");
        require(appends(STRANGER, 0, 1) && appends(HONEST, 0, 2), "each by its own node");
        require(becomes(HONEST, "second", NodeStatus.Leaving) && !appends(HONEST, 0, 3), "and by no other");
    }

    function test_one_epoch_number_does_not_end_all_others() public {
        bytes memory far = abi.encodeCall(extension.publishEpoch, (type(uint64).max, "digest", parts()));
        require(!tried(ADMIN, far), "out of reach");
        require(tried(ADMIN, abi.encodeCall(extension.publishEpoch, (20_261_223, "digest", parts()))), "in reach");
        require(tried(ADMIN, abi.encodeCall(extension.publishEpoch, (20_261_224, "digest", parts()))), "and the next");
    }

    /// @dev All that a multisig needs to own a namespace, to be an operator, to stake and to be paid.
    function test_a_multisig_owns_and_operates() public {
        Multisig safe = new Multisig(VM.addr(1));
        bytes16 space = bytes16(uint128(77));
        safe.act(address(registry), abi.encodeCall(registry.applyObject, (1, bytes32(space), 0, "space", 0)));
        safe.act(address(registry), abi.encodeCall(extension.setAccess, (space, STRANGER, 5)));
        safe.act(address(registry), abi.encodeCall(registry.registerNodeWithProof, (PEER, address(safe), new bytes(64))));
        VM.prank(STRANGER);
        stakes.stake{value: 1 ether}(PEER);
        VM.prank(ADMIN);
        extension.approveNode(PEER);
        safe.act(address(registry), abi.encodeCall(registry.appendPlacements, (0, 1, "root", 1, "data")));
        safe.act(address(registry), abi.encodeCall(extension.setNodeStatus, (PEER, NodeStatus.Leaving)));
        VM.warp(block.timestamp + 7 days);
        safe.act(address(registry), abi.encodeCall(extension.setNodeStatus, (PEER, NodeStatus.Gone)));
        safe.act(address(registry), abi.encodeCall(stakes.withdraw, (payable(address(safe)))));
        require(address(safe).balance == 1 ether, "paid");
    }
}
