// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Membership} from "./Membership.sol";
import {PlacementLog} from "./PlacementLog.sol";
import {PlacementsStorage, SHARD_COUNT, TURNS_BIT, TURN_LENGTH_S, placementsStorage} from "./Storage.sol";

/// @title Turns in the placement log
/// @notice The log takes whoever names the next sequence first, and somebody may always be faster. In its turn an organisation
/// appends alone. Each has one ahead of it at most, and they come in the order in which they were taken: m organisations that hinder
/// others leave them one turn in m + 1.
abstract contract Turns is Membership {
    /// @notice How long a turn is.
    uint64 public constant TURN_S = TURN_LENGTH_S;

    event TurnTaken(uint64 indexed rv, uint8 indexed shard, address indexed by, uint64 from);

    error HasTurn(uint8 shard, uint64 from);

    /// @notice Reserve the next free turn in a shard. This is for an operator that keeps losing the next sequence number to
    /// others. The turn belongs to all accounts of its organisation.
    /// @return from when it begins, in seconds; it lasts TURN_S
    function takeTurn(uint8 shard) external whenNotPaused onlyMember returns (uint64 from) {
        if (shard >= SHARD_COUNT) revert PlacementLog.UnknownShard(shard);
        PlacementsStorage storage s = placementsStorage();
        uint64 present = uint64(block.timestamp) / TURN_S;
        address organisation = _organisation(msg.sender);
        uint64 own = s.turnOf[shard][organisation];
        if (own >= present) revert HasTurn(shard, own * TURN_S);
        uint64 turn = s.lastTurn[shard];
        turn = (turn > present ? turn : present) + 1;
        s.turns[shard][turn] = msg.sender;
        s.turnOf[shard][organisation] = turn;
        s.lastTurn[shard] = turn;
        s.next[shard] |= TURNS_BIT;
        from = turn * TURN_S;
        _record(TurnTaken.selector, bytes32(uint256(shard)), _topic(msg.sender), abi.encode(from));
    }
}
