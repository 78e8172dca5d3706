// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {NodeStatus, StakeTerms} from "../src/Storage.sol";
import {VM} from "./Fixture.sol";
import {Moves} from "./Moves.sol";

/// @dev Every period against every other. An upgrade is scheduled, and two operators start leaving within the notice. Guardians,
/// strangers, arbiters, POLICY_ADMIN and NODE_ADMIN do what they can, from ten days before. The operators are out before the
/// upgrade, with all that no arbiter slashed.
contract LeavingInvariantTest is Moves {
    uint256 private constant DELAY_S = 14 days;
    uint256 private constant SCHEDULED = 1_800_000_000 + 10 days;
    uint256 private constant NOTICE_END = SCHEDULED + 3 days;
    /// @dev The notice, the unbonding period, the resolve period, and the second in which a dispute lapses.
    uint256 private constant OUT = NOTICE_END + 7 days + 3 days + 1;
    /// @dev Longer periods that are set earlier apply within the notice. They are public by then, and need a longer delay.
    uint256 private constant ANY_TERMS_FROM = NOTICE_END - 7 days + 1;
    uint256 private constant LEAVERS = 2;
    uint64 private constant APPENDS = 3;

    /// @dev What was staked for a leaver, less what arbiters slashed.
    uint256[LEAVERS] private due;
    uint256 private pausesOverLeavers;
    uint256 private disputesInPauses;
    uint256 private longerTerms;

    function setUp() public override {
        super.setUp();
        for (uint256 i = 0; i < LEAVERS; ++i) {
            join(peer(i), operator(i));
            _stake(i, 1 ether);
        }
        require(tried(operator(1), abi.encodeCall(extension.setPayee, (peer(1), keeper(1)))));
        for (uint64 seq = 1; seq <= APPENDS; ++seq) require(appends(operator(0), 0, seq));
    }

    function invariant_leavers_are_out_before_the_upgrade() public {
        require(OUT < SCHEDULED + DELAY_S && _outAt(OUT), "leavers are out before the upgrade");
    }

    function test_a_dispute_in_the_last_second_holds_a_leaver_for_thirteen_days() public {
        _pass(NOTICE_END);
        _pass(NOTICE_END + 7 days - 1);
        require(disputes(STRANGER, 1, peer(0)));
        require(!_outAt(SCHEDULED + 12 days) && !_outAt(OUT - 2) && _outAt(OUT - 1));
    }

    function test_the_moves_reach_pauses_disputes_and_leavers_that_twelve_days_fail() public {
        uint256[4] memory reached;
        for (uint256 game = 0; game < 8; ++game) {
            uint256 state = VM.snapshotState();
            while (block.timestamp < NOTICE_END + 7 days) move(game);
            reached[0] += pausesOverLeavers;
            reached[1] += disputesInPauses;
            reached[2] += longerTerms;
            if (block.timestamp <= SCHEDULED + 12 days && !_outAt(SCHEDULED + 12 days)) reached[3] += 1;
            VM.revertToState(state);
        }
        require(reached[0] != 0, "pauses");
        require(reached[1] != 0, "disputes");
        require(reached[2] != 0, "terms");
        require(reached[3] != 0, "twelve days");
    }

    function peer(uint256 i) private pure returns (bytes32) {
        return bytes32(0xBEE0 + i);
    }

    function operator(uint256 i) private pure returns (address) {
        return address(uint160(0xA000 + i));
    }

    /// @dev The first leaver is paid itself, the second has a payee.
    function keeper(uint256 i) private pure returns (address) {
        return address(uint160(0xA000 + 2 * i));
    }

    function _move() internal override {
        uint256 kind = draw(16);
        uint256 i = draw(LEAVERS);
        uint64 seq = uint64(1 + draw(APPENDS));
        if (kind < 3) _pass(_nextMoment(i));
        else if (kind < 6) _dispute(i, seq);
        else if (kind < 9) _setTerms();
        else if (kind == 9) _pause(i);
        else if (kind == 10) _stake(i, stakes.disputeBond() + 1);
        else if (kind == 11) tried(STRANGER, abi.encodeCall(stakes.addEvidence, (disputeOf(seq, peer(i)), "more")));
        else if (kind == 12) _judge(i, seq);
        else if (kind == 13) _administer(i);
        else if (kind == 14) _lapse(STRANGER, i, seq);
        else if (block.timestamp >= NOTICE_END || draw(8) == 0) _leave(i);
    }

    /// @dev Up to three days on, but not past the last second in which a leaver can be accused.
    function _nextMoment(uint256 i) private returns (uint256 moment) {
        moment = block.timestamp + draw(3 days);
        uint256 free = stakes.stakeOf(peer(i)).unbondAt;
        if (block.timestamp + 1 < free && free <= moment) moment = free - 1;
        if (moment > OUT) moment = OUT;
    }

    /// @dev Time passes. Operators that are still members start leaving in the last second of the notice.
    function _pass(uint256 moment) private {
        if (block.timestamp < NOTICE_END && moment >= NOTICE_END) {
            VM.warp(NOTICE_END);
            for (uint256 i = 0; i < LEAVERS; ++i) becomes(keeper(i), peer(i), NodeStatus.Leaving);
        }
        VM.warp(moment);
    }

    function _pause(uint256 i) private {
        if (registry.paused()) return;
        guard();
        if (registry.getNode(peer(i)).status == NodeStatus.Leaving) pausesOverLeavers += 1;
    }

    /// @dev A stranger opens a dispute, or renews one that can lapse.
    function _dispute(uint256 i, uint64 seq) private {
        _lapse(STRANGER, i, seq);
        bytes memory call = abi.encodeCall(stakes.disputeAppend, (0, seq, peer(i), "junk"));
        if (tried(STRANGER, stakes.disputeBond(), call) && registry.paused()) disputesInPauses += 1;
    }

    function _lapse(address by, uint256 i, uint64 seq) private {
        tried(by, abi.encodeCall(stakes.lapseDispute, (disputeOf(seq, peer(i)))));
    }

    function _stake(uint256 i, uint256 amount) private {
        if (_stays(i) && tried(STRANGER, amount, abi.encodeCall(stakes.stake, (peer(i))))) due[i] += amount;
    }

    /// @dev Terms of the first second, which shorten the periods, are left to take effect. Later any terms may follow.
    function _setTerms() private {
        bool any = block.timestamp >= ANY_TERMS_FROM;
        if (!any && block.timestamp > SCHEDULED - 10 days) return;
        uint32[4] memory unbond = [uint32(0), 1 days, 9 days, 365 days];
        uint32[4] memory resolve = [uint32(0), 1 days, 3 days, 365 days];
        StakeTerms memory terms = StakeTerms(uint128(draw(3) * 1 ether), uint128(draw(3) * 0.01 ether), 0, 0);
        terms.unbondPeriod = unbond[draw(any ? 4 : 2)];
        terms.resolvePeriod = resolve[draw(any ? 4 : 3)];
        bool done = tried(ADMIN, abi.encodeCall(stakes.setStakeTerms, (terms)));
        if (done && terms.unbondPeriod + terms.resolvePeriod > 10 days) longerTerms += 1;
    }

    function _judge(uint256 i, uint64 seq) private {
        uint128 amount = uint128(draw(0.4 ether));
        uint256 verdict = draw(3);
        bytes memory call = verdict == 0
            ? abi.encodeCall(stakes.slash, (peer(i), amount, "why"))
            : abi.encodeCall(stakes.resolveDispute, (disputeOf(seq, peer(i)), verdict == 1, amount, "why"));
        if (_stays(i) && tried(ADMIN, call) && verdict != 2) due[i] -= amount < due[i] ? amount : due[i];
    }

    /// @dev Before the notice ends NODE_ADMIN seldom removes a node, because that only lets it out sooner.
    function _administer(uint256 i) private {
        uint256 kind = draw(4);
        if (kind == 0) becomes(ADMIN, peer(i), NodeStatus.Cordoned);
        else if (kind == 1) becomes(ADMIN, peer(i), NodeStatus.Active);
        else if (kind == 2) tried(ADMIN, abi.encodeCall(extension.reassignNode, (peer(i), STRANGER)));
        else if (block.timestamp < NOTICE_END && draw(4) != 0) return;
        else if (!becomes(ADMIN, peer(i), NodeStatus.Leaving)) tried(ADMIN, abi.encodeCall(extension.removeNode, (peer(i))));
    }

    function _stays(uint256 i) private view returns (bool) {
        return registry.getNode(peer(i)).operator == operator(i);
    }

    /// @dev What an honest leaver does, as far as the registry lets it. A stranger tries to get a dispute in between.
    function _leave(uint256 i) private {
        if (block.timestamp <= NOTICE_END) becomes(keeper(i), peer(i), NodeStatus.Leaving);
        for (uint64 seq = 1; seq <= APPENDS; ++seq) _lapse(keeper(i), i, seq);
        _dispute(i, 1);
        becomes(keeper(i), peer(i), NodeStatus.Gone);
        tried(keeper(i), abi.encodeCall(stakes.withdraw, (payable(keeper(i)))));
    }

    /// @dev Whether all leavers would have their ether at `moment` if nothing else happened until then. Changes nothing.
    function _outAt(uint256 moment) private returns (bool out) {
        uint256 state = VM.snapshotState();
        _pass(moment);
        out = true;
        for (uint256 i = 0; i < LEAVERS; ++i) {
            _leave(i);
            out = out && !_stays(i) && keeper(i).balance == due[i];
        }
        VM.revertToState(state);
    }
}
