// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

enum JoinKind {
    Organisation,
    Node,
    Witness,
    Small
}

enum InvitationStatus {
    None,
    Open,
    Requested,
    Admitted,
    Revoked,
    Expired
}

/// @dev `consent` is the account's signature of the request's digest, and `signature` the ticket's.
struct JoinRequest {
    bytes32 peerID;
    address account;
    bytes proof;
    bytes host;
    bytes consent;
    bytes signature;
}

/// @dev `voter`: the inviter's number of joining. `expiry` in seconds. `digest` is that of `request`, 0 before there is one.
struct Invitation {
    bytes32 name;
    JoinKind kind;
    InvitationStatus status;
    address inviter;
    uint64 voter;
    uint64 expiry;
    bytes32 digest;
    JoinRequest request;
}

/// @title What the registry reads of its council
interface OpenInvitations {
    function openTickets() external view returns (address[] memory);

    function getInvitation(address ticket) external view returns (Invitation memory, uint64[] memory, uint256);
}
