// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {VeilRegistryOrganisations} from "./VeilRegistryOrganisations.sol";

/// @title How the council counts
/// @notice A vote is kept under its organisation's number of joining. So its key and its seat cast the same vote, and the vote
/// ends with the organisation, even if that joins again.
abstract contract Ballots {
    /// @notice The registry whose organisations vote here.
    VeilRegistryOrganisations public immutable REGISTRY;

    mapping(bytes32 ballot => mapping(uint64 voter => uint256)) internal expiries;

    error NoVote(address account);
    error TooMuch(bytes32 field, uint256 given, uint256 limit);

    constructor(VeilRegistryOrganisations registry) {
        REGISTRY = registry;
    }

    function _voter() internal view returns (address organisation, uint64 number) {
        (organisation, number) = REGISTRY.voterOf(msg.sender);
        if (number == 0) revert NoVote(msg.sender);
    }

    /// @dev The organisations whose votes count now, and how many are more than half of all.
    function _tally(bytes32 ballot) internal view returns (uint64[] memory votes, uint256 needed) {
        votes = REGISTRY.voters();
        needed = votes.length / 2 + 1;
        uint256 count = 0;
        for (uint256 i = 0; i < votes.length; ++i) {
            if (block.timestamp < expiries[ballot][votes[i]]) votes[count++] = votes[i];
        }
        assembly {
            mstore(votes, count)
        }
    }
}
