// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Address} from "@openzeppelin/contracts/utils/Address.sol";
import {Ballots} from "./Ballots.sol";
import {Invitations} from "./Invitations.sol";
import {VeilRegistryOrganisations} from "./VeilRegistryOrganisations.sol";

/// @title The council of a founded cluster
/// @notice It holds the registry's daily roles and proposes to its timelock. It makes a call when more than half of the
/// organisations have voted for it.
contract VeilCouncil is Invitations {
    /// @notice How long a vote for a call counts.
    uint256 public constant VOTE_S = 7 days;

    mapping(bytes32 call => uint256) private rounds;

    event Voted(bytes32 indexed call, address indexed organisation, address target, bytes data);
    event VoteWithdrawn(bytes32 indexed call, address indexed organisation);
    event CallMade(bytes32 indexed call, uint256 round);

    error StaleRound(uint256 round, uint256 present);
    error NeedsInvitation();

    constructor(VeilRegistryOrganisations registry) Ballots(registry) {}

    /// @notice Vote for a call, as an organisation's key or seat. The vote that makes a majority also makes the call, and fails
    /// if that fails. Voting again renews the vote and repeats the count.
    /// @param round how often this call was made before, so that a late vote does not count towards a repetition
    function vote(address target, bytes calldata data, uint256 round) external {
        // Only an invitation has the consent of the account and of the organisation that it joins.
        if (bytes4(data) == VeilRegistryOrganisations.admit.selector) revert NeedsInvitation();
        bytes32 call = keccak256(abi.encode(target, data));
        if (round != rounds[call]) revert StaleRound(round, rounds[call]);
        emit Voted(call, _cast(call, block.timestamp + VOTE_S), target, data);
        (uint64[] memory votes, uint256 needed) = _tally(_ballot(call));
        if (votes.length < needed) return;
        rounds[call] = round + 1;
        emit CallMade(call, round);
        // slither-disable-next-line unused-return
        Address.functionCall(target, data);
    }

    /// @notice Take back the organisation's vote for a call.
    function withdrawVote(bytes32 call) external {
        emit VoteWithdrawn(call, _cast(call, 0));
    }

    /// @notice The numbers of the organisations that vote for a call now, how many must, and how often it was made.
    /// @param call keccak256(abi.encode(target, data))
    function votesFor(bytes32 call) external view returns (uint64[] memory votes, uint256 needed, uint256 round) {
        (votes, needed) = _tally(_ballot(call));
        round = rounds[call];
    }

    function _cast(bytes32 call, uint256 expiry) private returns (address) {
        (address organisation, uint64 voter) = _voter();
        expiries[_ballot(call)][voter] = expiry;
        return organisation;
    }

    function _ballot(bytes32 call) private view returns (bytes32) {
        return keccak256(abi.encode(call, rounds[call]));
    }
}
