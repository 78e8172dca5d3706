// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

// The last release of the Governor that compiles for chains older than the Cancun fork.
import {Governor} from "@openzeppelin/contracts-5.3/governance/Governor.sol";
import {TimelockController} from "@openzeppelin/contracts-5.3/governance/TimelockController.sol";
import {GovernorCountingSimple} from "@openzeppelin/contracts-5.3/governance/extensions/GovernorCountingSimple.sol";
import {GovernorSettings} from "@openzeppelin/contracts-5.3/governance/extensions/GovernorSettings.sol";
import {GovernorTimelockControl} from "@openzeppelin/contracts-5.3/governance/extensions/GovernorTimelockControl.sol";
import {GovernorVotes} from "@openzeppelin/contracts-5.3/governance/extensions/GovernorVotes.sol";
import {GovernorVotesQuorumFraction} from "@openzeppelin/contracts-5.3/governance/extensions/GovernorVotesQuorumFraction.sol";
import {VeilVotes} from "./VeilVotes.sol";

/// @notice Schedules in the registry's timelock what the organisations of VeilVotes decide. Any organisation with a vote can
/// propose, and voting lasts seven days. A proposal passes if it has more votes for than against, and more than half of the
/// organisations voted for it or abstained. It expires if it is not scheduled within 30 days of the vote, or not executed within
/// 30 days of the delay's end.
contract VeilGovernor is
    GovernorSettings,
    GovernorCountingSimple,
    GovernorVotes,
    GovernorVotesQuorumFraction,
    GovernorTimelockControl
{
    /// @notice Any account may schedule and execute an accepted proposal, so it must not stay usable for years.
    uint256 public constant EXPIRY_S = 30 days;

    constructor(VeilVotes votes, TimelockController timelock)
        Governor("VeilGovernor")
        GovernorSettings(0, 7 days, 1)
        GovernorVotes(votes)
        GovernorVotesQuorumFraction(50)
        GovernorTimelockControl(timelock)
    {}

    /// @notice How many have to be for a proposal or abstain: more than the half, also of an odd number.
    function quorum(uint256 timepoint)
        public
        view
        override(Governor, GovernorVotesQuorumFraction)
        returns (uint256)
    {
        return super.quorum(timepoint) + 1;
    }

    /// @notice OpenZeppelin's state, or Expired for an accepted proposal that was left for EXPIRY_S.
    function state(uint256 proposalId) public view override(Governor, GovernorTimelockControl) returns (ProposalState) {
        ProposalState found = super.state(proposalId);
        if (found != ProposalState.Succeeded && found != ProposalState.Queued) return found;
        uint256 due = found == ProposalState.Queued ? proposalEta(proposalId) : proposalDeadline(proposalId);
        return clock() > due + EXPIRY_S ? ProposalState.Expired : found;
    }

    // What follows only says which of OpenZeppelin's parts answers where two could.

    function proposalThreshold() public view override(Governor, GovernorSettings) returns (uint256) {
        return super.proposalThreshold();
    }

    function proposalNeedsQueuing(uint256 proposalId)
        public
        view
        override(Governor, GovernorTimelockControl)
        returns (bool)
    {
        return super.proposalNeedsQueuing(proposalId);
    }

    function _queueOperations(
        uint256 proposalId,
        address[] memory targets,
        uint256[] memory values,
        bytes[] memory calldatas,
        bytes32 descriptionHash
    ) internal override(Governor, GovernorTimelockControl) returns (uint48) {
        return super._queueOperations(proposalId, targets, values, calldatas, descriptionHash);
    }

    function _executeOperations(
        uint256 proposalId,
        address[] memory targets,
        uint256[] memory values,
        bytes[] memory calldatas,
        bytes32 descriptionHash
    ) internal override(Governor, GovernorTimelockControl) {
        super._executeOperations(proposalId, targets, values, calldatas, descriptionHash);
    }

    function _cancel(
        address[] memory targets,
        uint256[] memory values,
        bytes[] memory calldatas,
        bytes32 descriptionHash
    ) internal override(Governor, GovernorTimelockControl) returns (uint256) {
        return super._cancel(targets, values, calldatas, descriptionHash);
    }

    function _executor() internal view override(Governor, GovernorTimelockControl) returns (address) {
        return super._executor();
    }
}
