// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Votes} from "@openzeppelin/contracts-5.3/governance/utils/Votes.sol";
import {EIP712} from "@openzeppelin/contracts-5.3/utils/cryptography/EIP712.sol";
import {Time} from "@openzeppelin/contracts-5.3/utils/types/Time.sol";

/// @notice One vote for each organisation. A vote cannot be transferred or delegated: only the timelock grants and revokes
/// it.
contract VeilVotes is Votes {
    address public immutable TIMELOCK;

    mapping(address organisation => bool) private _held;

    error NotTimelock(address account);
    error NotDelegated();

    constructor(address timelock, address[] memory organisations) EIP712("VeilVotes", "1") {
        if (timelock == address(0)) revert NotTimelock(timelock);
        TIMELOCK = timelock;
        for (uint256 i = 0; i < organisations.length; ++i) {
            _set(organisations[i], true);
        }
    }

    /// @notice Give an organisation its vote, or take it. Proposals that were made before keep those who could vote then.
    function setVote(address organisation, bool held) external {
        if (msg.sender != TIMELOCK) revert NotTimelock(msg.sender);
        _set(organisation, held);
    }

    function clock() public view override returns (uint48) {
        return Time.timestamp();
    }

    // solhint-disable-next-line func-name-mixedcase
    function CLOCK_MODE() public pure override returns (string memory) {
        return "mode=timestamp";
    }

    /// @dev Each votes for itself, without having to say so.
    function delegates(address account) public pure override returns (address) {
        return account;
    }

    function _delegate(address, address) internal pure override {
        revert NotDelegated();
    }

    function _getVotingUnits(address account) internal view override returns (uint256) {
        return _held[account] ? 1 : 0;
    }

    function _set(address organisation, bool held) private {
        if (organisation == address(0) || (_getVotingUnits(organisation) == 1) == held) return;
        _held[organisation] = held;
        _transferVotingUnits(held ? address(0) : organisation, held ? organisation : address(0), 1);
    }
}
