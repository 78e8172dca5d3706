// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {IAccessControl} from "@openzeppelin/contracts/access/IAccessControl.sol";
import {PausableUpgradeable} from "@openzeppelin/contracts-upgradeable/utils/PausableUpgradeable.sol";
import {Membership} from "../src/Membership.sol";
import {Signatures} from "../src/Signatures.sol";
import {NodeStatus} from "../src/Storage.sol";
import {Receipt, VeilChannel} from "../src/VeilChannel.sol";
import {Accounts, Multisig} from "./Accounts.sol";
import {VM} from "./Fixture.sol";

/// @dev Who anchors when, and whose stake a fork takes.
contract ChannelTest is Accounts {
    uint32 private constant SPACING_S = 60;
    uint256 private constant HOME = 0x40E;
    uint256 private constant OTHER = 0x07E2;
    VeilChannel private channel;

    function setUp() public override {
        super.setUp();
        channel = new VeilChannel(registry, SPACING_S);
        bytes32 arbiter = stakes.ARBITER();
        VM.prank(ADMIN);
        registry.grantRole(arbiter, address(channel));
        VM.deal(VM.addr(HOME), 10 ether);
        staked(PEER, VM.addr(HOME), 10 ether);
    }

    function _receipt(uint64 number, bytes32 update) private pure returns (Receipt memory) {
        return Receipt(SPACE, number, update);
    }

    function _by(uint256 key, Receipt memory receipt) private view returns (bytes memory) {
        return _signed(key, channel.digest(receipt));
    }

    function _signed(uint256 key, bytes32 digest) private pure returns (bytes memory) {
        (uint8 v, bytes32 r, bytes32 s) = VM.sign(key, digest);
        return abi.encodePacked(r, s, v);
    }

    function _fork(bytes32 peer, uint256 key, Receipt memory a, Receipt memory b) private {
        channel.fork(peer, a, _by(key, a), b, _by(key, b));
    }

    function _refused(bytes4 why, bytes32 peer, uint256 key, Receipt memory a, Receipt memory b) private {
        (bytes memory byA, bytes memory byB) = (_by(key, a), _by(key, b));
        VM.expectPartialRevert(why);
        channel.fork(peer, a, byA, b, byB);
    }

    function _anchors(address by) private returns (bool done) {
        (uint64 last,) = channel.head();
        VM.prank(by);
        (done,) = address(channel).call(abi.encodeCall(channel.anchor, (last + 1, "root", 1, "data")));
    }

    // forks

    function testFuzz_two_receipts_for_one_number_cost_the_stake(uint64 number, bytes32 one, bytes32 other, bool turned) public {
        VM.assume(one != other);
        (Receipt memory a, Receipt memory b) = (_receipt(number, one), _receipt(number, other));
        if (turned) (a, b) = (b, a);
        _fork(PEER, HOME, a, b);
        require(stakes.stakeOf(PEER).amount == 0 && stakes.slashedPool() == 10 ether, "the stake is gone");
    }

    function testFuzz_an_honest_home_node_keeps_its_stake(uint64 number, uint64 next, bytes32 one, bytes32 other) public {
        VM.assume(number != next);
        _refused(VeilChannel.NoFork.selector, PEER, HOME, _receipt(number, one), _receipt(next, other));
        _refused(VeilChannel.NoFork.selector, PEER, HOME, _receipt(number, one), _receipt(number, one));
        Receipt memory elsewhere = Receipt(bytes16(~uint128(SPACE)), number, other);
        _refused(VeilChannel.NoFork.selector, PEER, HOME, _receipt(number, one), elsewhere);
    }

    function test_nobody_signs_for_another_operator() public {
        (Receipt memory a, Receipt memory b) = (_receipt(7, "up"), _receipt(7, "down"));
        _refused(Membership.NotOperator.selector, PEER, OTHER, a, b);
        (bytes memory own, bytes memory forged) = (_by(HOME, a), _by(OTHER, b));
        VM.expectRevert(VeilChannel.NoFork.selector);
        channel.fork(PEER, a, own, b, forged);
        _refused(Membership.UnknownNode.selector, "nobody", HOME, a, b);
    }

    /// @dev Receipts are for one channel on one chain.
    function test_receipts_of_another_channel_prove_nothing() public {
        VeilChannel another = new VeilChannel(registry, SPACING_S);
        (Receipt memory a, Receipt memory b) = (_receipt(7, "up"), _receipt(7, "down"));
        bytes memory byA = _signed(HOME, another.digest(a));
        bytes memory byB = _signed(HOME, another.digest(b));
        (bool done,) = address(channel).call(abi.encodeCall(channel.fork, (PEER, a, byA, b, byB)));
        require(!done && stakes.stakeOf(PEER).amount == 10 ether, "signed for another contract");
    }

    /// @dev It chooses both updates beforehand, is judged for them with one wei, and tells them to the world afterwards.
    function test_a_lie_is_not_paid_for_in_advance() public {
        (Receipt memory a, Receipt memory b) = (_receipt(7, "up"), _receipt(7, "down"));
        VM.deal(VM.addr(OTHER), 33 ether);
        require(tried(VM.addr(OTHER), abi.encodeCall(registry.registerNodeWithProof, (BAD_PEER, VM.addr(OTHER), new bytes(64)))), "Pending");
        require(tried(VM.addr(OTHER), 1, abi.encodeCall(stakes.stake, (BAD_PEER))), "one wei");
        _fork(BAD_PEER, OTHER, a, b);
        _refused(VeilChannel.NothingAtStake.selector, BAD_PEER, OTHER, a, b);
        require(tried(VM.addr(OTHER), 32 ether, abi.encodeCall(stakes.stake, (BAD_PEER))), "its real stake");
        require(tried(ADMIN, abi.encodeCall(extension.approveNode, (BAD_PEER))), "a member");
        _fork(BAD_PEER, OTHER, a, b);
        require(stakes.slashedPool() == 32 ether + 1, "the same receipts count again");
    }

    function test_a_guardian_s_pause_does_not_free_a_former_operator() public {
        require(hands(VM.addr(HOME), PEER, LIAR), "another operator");
        VM.warp(block.timestamp + 7 days - 1);
        guard();
        _fork(PEER, HOME, _receipt(7, "up"), _receipt(7, "down"));
        require(stakes.stakeOf(PEER).amount == 0, "judged during the pause");
    }

    function test_an_administrator_s_pauses_do_not_free_a_former_operator() public {
        require(hands(VM.addr(HOME), PEER, LIAR), "another operator");
        VM.warp(block.timestamp + 4 days + 1);
        _halt(4 days);
        VM.warp(block.timestamp + 1 days);
        _halt(30 days);
        require(extension.answersUntil(PEER, VM.addr(HOME)) == block.timestamp + 3 days, "accusers get a resolve period");
        _fork(PEER, HOME, _receipt(7, "up"), _receipt(7, "down"));
        require(stakes.stakeOf(PEER).amount == 0, "the former operator's lie");
    }

    /// @dev Its key may be the stolen one.
    function test_a_pause_does_not_make_a_former_operator_liable_again() public {
        require(hands(VM.addr(HOME), PEER, HONEST), "another operator");
        VM.warp(block.timestamp + 7 days);
        _halt(1 days);
        _refused(Membership.NotOperator.selector, PEER, HOME, _receipt(7, "up"), _receipt(7, "down"));
    }

    function _halt(uint256 length) private {
        VM.startPrank(ADMIN);
        registry.pause();
        VM.warp(block.timestamp + length);
        registry.unpause();
        VM.stopPrank();
    }

    function test_who_gave_its_node_away_answers_for_an_unbonding_period() public {
        (Receipt memory a, Receipt memory b) = (_receipt(7, "up"), _receipt(7, "down"));
        require(hands(VM.addr(HOME), PEER, VM.addr(OTHER)), "another operator");
        uint256 before = block.timestamp;
        VM.warp(before + 7 days);
        _refused(Membership.NotOperator.selector, PEER, HOME, a, b);
        VM.warp(before + 7 days - 1);
        _fork(PEER, HOME, a, b);
        require(stakes.stakeOf(PEER).amount == 0, "the former operator's lie");
    }

    function test_who_leaves_answers_while_its_stake_is_there() public {
        require(becomes(VM.addr(HOME), PEER, NodeStatus.Leaving), "it leaves");
        VM.warp(block.timestamp + 7 days - 1);
        require(!becomes(VM.addr(HOME), PEER, NodeStatus.Gone), "not yet free");
        _fork(PEER, HOME, _receipt(7, "up"), _receipt(7, "down"));
        require(stakes.stakeOf(PEER).amount == 0, "the stake is gone");
    }

    /// @dev The cheapest node does not stand in for the others.
    function test_an_operator_answers_with_each_of_its_nodes() public {
        VM.deal(VM.addr(HOME), 1 ether);
        staked("cheap", VM.addr(HOME), 1);
        (Receipt memory a, Receipt memory b) = (_receipt(7, "up"), _receipt(7, "down"));
        _fork("cheap", HOME, a, b);
        _fork(PEER, HOME, a, b);
        require(stakes.slashedPool() == 10 ether + 1, "both");
    }

    function test_a_contract_signs_as_an_account_does() public {
        Multisig safe = new Multisig(VM.addr(OTHER));
        VM.deal(address(safe), 1 ether);
        staked("safe", address(safe), 1 ether);
        (Receipt memory a, Receipt memory b) = (_receipt(7, "up"), _receipt(7, "down"));
        bytes memory byA = abi.encodePacked(address(safe), _by(OTHER, a));
        bytes memory byB = abi.encodePacked(address(safe), _by(OTHER, b));
        VM.expectPartialRevert(Signatures.WrongSignature.selector);
        channel.fork("safe", a, byB, b, byB);
        channel.fork("safe", a, byA, b, byB);
        require(stakes.stakeOf("safe").amount == 0, "the stake is gone");
    }

    function test_without_its_role_or_while_paused_it_takes_nothing() public {
        (Receipt memory a, Receipt memory b) = (_receipt(7, "up"), _receipt(7, "down"));
        VM.prank(ADMIN);
        registry.pause();
        _refused(PausableUpgradeable.EnforcedPause.selector, PEER, HOME, a, b);
        require(!_anchors(VM.addr(HOME)), "paused");
        bytes32 arbiter = stakes.ARBITER();
        VM.startPrank(ADMIN);
        registry.unpause();
        registry.revokeRole(arbiter, address(channel));
        VM.stopPrank();
        _refused(IAccessControl.AccessControlUnauthorizedAccount.selector, PEER, HOME, a, b);
        require(stakes.stakeOf(PEER).amount == 10 ether, "untouched");
    }

    // anchors

    function test_anchors_are_members_and_in_order() public {
        require(!_anchors(STRANGER), "by strangers");
        VM.prank(VM.addr(HOME));
        VM.expectPartialRevert(VeilChannel.StaleAnchor.selector);
        channel.anchor(2, "root", 1, "data");
        require(_anchors(VM.addr(HOME)), "by members");
        (uint64 last, bytes24 chain) = channel.head();
        bytes memory told = abi.encode(bytes24(0), uint64(1), VM.addr(HOME), bytes32("root"), uint32(1), bytes32("data"));
        require(last == 1 && chain == bytes24(keccak256(told)), "the chain over anchors");
        require(!_anchors(VM.addr(HOME)), "too soon");
        VM.warp(block.timestamp + SPACING_S);
        require(_anchors(VM.addr(HOME)), "the only operator waits for nobody else");
    }

    function test_nobody_makes_a_member_wait_by_offering_it_a_node() public {
        join(BAD_PEER, LIAR);
        require(tried(LIAR, abi.encodeCall(extension.setOperator, (BAD_PEER, VM.addr(HOME), new bytes(64)))), "offered");
        require(_anchors(VM.addr(HOME)), "it waits for its own anchors alone");
    }

    /// @dev Each account keeps a node and borrows the others for its anchor, which shortens its wait.
    function test_nodes_that_go_round_count_for_one_account_at_a_time() public {
        join(BAD_PEER, LIAR);
        join("own", STRANGER);
        for (uint256 i = 1; i <= 7; ++i) join(bytes32(i), LIAR);
        require(_anchors(LIAR), "with eight nodes of ten");
        for (uint256 i = 1; i <= 7; ++i) require(hands(LIAR, bytes32(i), STRANGER), "to an account that is an operator already");
        VM.warp(block.timestamp + SPACING_S * 10 / 8 - 1);
        require(!_anchors(STRANGER), "the same nodes have just anchored");
        VM.warp(block.timestamp + 1);
        require(_anchors(STRANGER), "they have waited");
    }

    /// @dev A liar is first in every block, by another account whenever one has to wait, and an honest member comes through all the same.
    function testFuzz_nobody_takes_every_number(uint8 nodes, bool moves) public {
        uint256 liars = nodes % 8 + 1;
        address[] memory operators = new address[](liars);
        for (uint256 i = 0; i < liars; ++i) {
            operators[i] = VM.addr(1000 + i);
            join(bytes32(i + 1), operators[i]);
        }
        for (uint256 round = 0; round < 3; ++round) {
            uint256 blocks = 1;
            while (!_come(operators, moves, 100 * (round + 1) + blocks)) {
                VM.warp(block.timestamp + 12);
                require(++blocks <= 2 * liars, "it comes through");
            }
            VM.warp(block.timestamp + 600);
        }
    }

    /// @dev One block: the liars first.
    function _come(address[] memory operators, bool moves, uint256 salt) private returns (bool) {
        for (uint256 i = 0; i < operators.length; ++i) {
            if (_anchors(operators[i])) return false;
            if (!moves) continue;
            address next = VM.addr(1000 * salt + i);
            require(hands(operators[i], bytes32(i + 1), next), "another account");
            operators[i] = next;
            if (_anchors(next)) return false;
        }
        require(_anchors(VM.addr(HOME)), "the next number was free");
        return true;
    }
}
