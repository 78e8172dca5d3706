// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Address} from "@openzeppelin/contracts/utils/Address.sol";
import {Membership} from "./Membership.sol";
import {Bond, Node, NodeStatus, StakeTerms, StakesStorage, pauseStorage, stakesStorage} from "./Storage.sol";

/// @title Stakes, slashing and payments
/// @notice A node's stake is liable while it is a member and for a period after it left. Nothing is ever paid to anybody in
/// passing: amounts are credited, and each account withdraws its own.
abstract contract Stakes is Membership {
    /// @notice May slash stakes and decide disputes. It is trusted, because the EVM cannot check an evaluation on
    /// ciphertexts.
    bytes32 public constant ARBITER = keccak256("ARBITER");
    uint32 public constant PERIOD_MAX_S = 365 days;
    /// @notice The least time before longer periods apply. Without it, terms with no unbonding period could be followed by any others
    /// at once.
    uint32 public constant TERMS_NOTICE_S = 7 days;

    event NodeStaked(uint64 indexed rv, bytes32 indexed peerID, address indexed by, uint128 amount, uint128 total);
    event NodeSlashed(
        uint64 indexed rv, bytes32 indexed peerID, address indexed by, uint128 amount, uint128 left, bytes32 reason
    );
    event StakeTermsChanged(uint64 indexed rv, address indexed by, uint128 indexed minStake, StakeTerms terms);
    event PoolPaid(uint64 indexed rv, address indexed to, address indexed by, uint256 amount);
    event Withdrawn(uint64 indexed rv, address indexed account, address indexed to, uint256 amount);

    error PoolTooSmall(uint256 amount, uint256 pool);
    error NothingToWithdraw(address account);
    error BondTooLow(uint256 given, uint128 needed);

    /// @notice Add to a node's stake. Any account may. Third parties must add at least the bond of a dispute, because a
    /// stake delays the node's exit. After the node has left, the stake goes to the payee if there is one, otherwise to the
    /// operator.
    function stake(bytes32 peerID) external payable whenNotPaused {
        Node storage n = _known(peerID);
        if (n.status == NodeStatus.Leaving) revert WrongNodeStatus(peerID, n.status);
        if (msg.value == 0) revert ZeroValue("value");
        StakesStorage storage s = stakesStorage();
        bool known = msg.sender == n.operator || msg.sender == s.payees[peerID];
        if (!known) _requireBond();
        Bond storage b = s.bonds[peerID];
        if (msg.value > type(uint128).max - b.amount) revert TooMuch("value", msg.value, type(uint128).max - b.amount);
        uint128 total = b.amount + uint128(msg.value);
        b.amount = total;
        _record(NodeStaked.selector, peerID, _topic(msg.sender), abi.encode(msg.value, total));
    }

    /// @notice Move part or all of a node's stake to the pool. A node that falls below the minimum stake is cordoned. If it
    /// needs a stake and has none left, it becomes Leaving.
    /// @param reason the digest of the evidence, which the mesh keeps
    function slash(bytes32 peerID, uint128 amount, bytes32 reason) external whenNotHalted onlyRole(ARBITER) {
        if (amount == 0) revert ZeroValue("amount");
        _slash(peerID, amount, reason);
    }

    /// @notice Credit `to` with a part of the forfeited stakes and bonds.
    function payPool(address to, uint256 amount) external whenNotPaused onlyRole(DEFAULT_ADMIN_ROLE) {
        if (to == address(0)) revert ZeroValue("to");
        StakesStorage storage s = stakesStorage();
        if (amount > s.pool) revert PoolTooSmall(amount, s.pool);
        s.pool -= amount;
        s.credits[to] += amount;
        _record(PoolPaid.selector, _topic(to), _topic(msg.sender), abi.encode(amount));
    }

    /// @notice Send the caller's whole credit to `to`.
    function withdraw(address payable to) external whenNotHalted {
        if (to == address(0)) revert ZeroValue("to");
        StakesStorage storage s = stakesStorage();
        uint256 amount = s.credits[msg.sender];
        if (amount == 0) revert NothingToWithdraw(msg.sender);
        s.credits[msg.sender] = 0;
        _record(Withdrawn.selector, _topic(msg.sender), _topic(to), abi.encode(amount));
        Address.sendValue(to, amount);
    }

    /// @notice Set the terms for stakes and disputes. If terms already exist, the new periods and a higher bond apply only
    /// after the current unbonding period, so every operator can leave under the old ones. If a period gets longer, they
    /// wait at least seven days. A node that is leaving keeps its dates.
    function setStakeTerms(StakeTerms calldata terms) external whenNotPaused onlyRole(POLICY_ADMIN) {
        if (terms.unbondPeriod > PERIOD_MAX_S) revert TooMuch("unbondPeriod", terms.unbondPeriod, PERIOD_MAX_S);
        if (terms.resolvePeriod > PERIOD_MAX_S) revert TooMuch("resolvePeriod", terms.resolvePeriod, PERIOD_MAX_S);
        StakesStorage storage s = stakesStorage();
        (s.unbondBefore, s.resolveBefore) = _periods();
        s.bondBefore = disputeBond();
        bool longer = terms.unbondPeriod > s.unbondBefore || terms.resolvePeriod > s.resolveBefore;
        uint32 wait = longer && s.unbondBefore < TERMS_NOTICE_S ? TERMS_NOTICE_S : s.unbondBefore;
        s.termsFrom = address(this).balance > 0 ? uint64(block.timestamp) + wait : 0;
        s.bondFrom = s.termsFrom;
        s.terms = terms;
        _record(StakeTermsChanged.selector, _topic(msg.sender), bytes32(uint256(terms.minStake)), abi.encode(terms));
    }

    /// @notice A node's stake in wei, when it is released (valid while the node is Leaving), and the number of open disputes
    /// against it.
    function stakeOf(bytes32 peerID) external view returns (Bond memory) {
        return stakesStorage().bonds[peerID];
    }

    /// @notice What `account` may withdraw, in wei.
    function creditOf(address account) external view returns (uint256) {
        return stakesStorage().credits[account];
    }

    /// @notice What was forfeited and not yet paid out, in wei.
    function slashedPool() external view returns (uint256) {
        return stakesStorage().pool;
    }

    /// @notice The terms of stakes and disputes, as they were set last.
    function stakeTerms() external view returns (StakeTerms memory) {
        return stakesStorage().terms;
    }

    /// @notice The periods that apply now, in seconds, and when those of stakeTerms() take effect (0: they already have).
    function stakePeriods() external view returns (uint32 unbondPeriod, uint32 resolvePeriod, uint64 termsFrom) {
        (unbondPeriod, resolvePeriod) = _periods();
        termsFrom = stakesStorage().termsFrom;
        if (block.timestamp >= termsFrom) termsFrom = 0;
    }

    /// @notice The bond that a dispute needs now, in wei. It is below that of stakeTerms() while a rise is waiting.
    function disputeBond() public view returns (uint128) {
        StakesStorage storage s = stakesStorage();
        uint128 bond = s.terms.disputeBond;
        return block.timestamp < s.bondFrom && s.bondBefore < bond ? s.bondBefore : bond;
    }

    /// @notice When a guardian's pause ends (0 for a pause without an end), and until when stakes stay bonded and disputes
    /// do not lapse after an administrator's pause.
    function pauseEnd() external view returns (uint64 end, uint64 heldUntil) {
        return (pauseStorage().end, pauseStorage().heldUntil);
    }

    function _requireBond() internal view {
        uint128 bond = disputeBond();
        if (msg.value < bond) revert BondTooLow(msg.value, bond);
    }

    function _slash(bytes32 peerID, uint128 amount, bytes32 reason) internal {
        Node storage n = _known(peerID);
        StakesStorage storage s = stakesStorage();
        Bond storage b = s.bonds[peerID];
        if (amount > b.amount) amount = b.amount;
        uint128 left = b.amount - amount;
        b.amount = left;
        s.pool += amount;
        _record(NodeSlashed.selector, peerID, _topic(msg.sender), abi.encode(amount, left, reason));
        if (left >= s.terms.minStake || !_isMember(n.status)) return;
        // A cordoned node still appends and signs, which who lost everything for lying does not.
        if (left == 0 && amount != 0) _setStatus(peerID, n, NodeStatus.Leaving);
        else if (n.status == NodeStatus.Active) _setStatus(peerID, n, NodeStatus.Cordoned);
    }
}
