// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Ballots} from "./Ballots.sol";
import {Invitation, InvitationStatus, JoinKind, JoinRequest, OpenInvitations} from "./OpenInvitations.sol";
import {Signatures} from "./Signatures.sol";
import {Joiner} from "./VeilRegistryOrganisations.sol";

/// @title How organisations, further nodes and witnesses join a founded cluster
/// @notice An invitation is known by its ticket, the address of a one-time key. That key signs one request and gives no other right.
abstract contract Invitations is Ballots, OpenInvitations {
    /// @notice How many open invitations an organisation can have.
    uint256 public constant INVITATIONS_MAX = 16;
    /// @notice How long an invitation can last.
    uint256 public constant INVITATION_MAX_S = 30 days;
    /// @notice Up to how many member nodes an organisation admits its own alone. Further ones also need a majority.
    uint256 public constant OWN_NODES_MAX = 16;
    /// @notice How long a joiner's host name or address can be.
    uint256 public constant HOST_MAX_BYTES = 255;
    uint256 private constant SIGNATURE_MAX_BYTES = 1024;
    bytes32 private constant DOMAIN_TYPEHASH =
        keccak256("EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)");
    bytes32 private constant JOIN_TYPEHASH =
        keccak256("Join(address ticket,uint8 kind,bytes32 name,bytes32 peerID,address account,bytes proof,string host)");

    mapping(address ticket => Invitation) private invitations;
    mapping(uint64 voter => address[]) private tickets;

    event InvitationChanged(address indexed ticket, address indexed by, InvitationStatus status);
    event JoinApproved(address indexed ticket, address indexed organisation, bytes32 digest);

    error WrongInvitationStatus(address ticket, InvitationStatus status);
    error NotInviter(address ticket, address account);
    error NotSignedBy(address account);
    error AnotherRequest(address ticket);

    /// @notice Invite an organisation, a small one or a witness under `name`, or a further node of the caller's organisation. An
    /// organisation's key or seat calls this. It is no approval.
    function invite(bytes32 name, JoinKind kind, address ticket, uint64 expiry) external {
        Invitation storage v = _with(ticket, InvitationStatus.None);
        (v.inviter, v.voter) = _voter();
        if (expiry <= block.timestamp) revert WrongInvitationStatus(ticket, InvitationStatus.Expired);
        if (expiry > block.timestamp + INVITATION_MAX_S) revert TooMuch("expiry", expiry, block.timestamp + INVITATION_MAX_S);
        if (kind != JoinKind.Node) REGISTRY.checkName(name);
        _keep(tickets[v.voter], ticket);
        v.name = name;
        v.kind = kind;
        v.expiry = expiry;
        _set(ticket, InvitationStatus.Open);
    }

    /// @notice The inviting organisation ends an invitation.
    function revoke(address ticket) external {
        (, uint64 voter) = _voter();
        Invitation storage v = invitations[ticket];
        if (!_isOpen(v)) revert WrongInvitationStatus(ticket, _status(v));
        if (v.voter != voter) revert NotInviter(ticket, msg.sender);
        _set(ticket, InvitationStatus.Revoked);
    }

    /// @notice Bring a joiner's request to the chain. Any account may, once for each invitation. Both signatures cover the
    /// invitation's kind and name (EIP-712, in the registry's domain), so an account joins only as what it agreed to.
    function relay(address ticket, JoinRequest calldata request) external {
        Invitation storage v = _with(ticket, InvitationStatus.Open);
        if (request.host.length > HOST_MAX_BYTES) revert TooMuch("host", request.host.length, HOST_MAX_BYTES);
        v.request = request;
        v.digest = _digest(ticket, v);
        _requireSigned(v.digest, request.signature, ticket);
        _requireSigned(v.digest, request.consent, request.account);
        REGISTRY.checkJoiner(_joiner(v), v.inviter);
        _set(ticket, InvitationStatus.Requested);
    }

    /// @notice Approve the request with this digest, after verifying its proof. The last approval admits the joiner. A further
    /// node always needs the approval of its own organisation.
    function approve(address ticket, bytes32 digest) external {
        (address organisation, uint64 voter) = _voter();
        Invitation storage v = _with(ticket, InvitationStatus.Requested);
        if (v.digest != digest) revert AnotherRequest(ticket);
        if (voter != v.voter && _isOwnMatter(v)) revert NotInviter(ticket, msg.sender);
        expiries[digest][voter] = type(uint256).max;
        emit JoinApproved(ticket, organisation, digest);
        (uint64[] memory votes, uint256 needed) = _approvals(v);
        if (votes.length < needed) return;
        _set(ticket, InvitationStatus.Admitted);
        REGISTRY.admit(_joiner(v), v.inviter);
    }

    /// @notice One invitation, also an ended one, with the numbers of the organisations that approved and how many must.
    function getInvitation(address ticket)
        external
        view
        returns (Invitation memory invitation, uint64[] memory approvals, uint256 needed)
    {
        Invitation storage v = invitations[ticket];
        invitation = v;
        invitation.status = _status(v);
        (approvals, needed) = _approvals(v);
    }

    /// @notice The tickets of the invitations that wait for a request or for approvals.
    function openTickets() external view returns (address[] memory open) {
        uint64[] memory voters = REGISTRY.voters();
        open = new address[](voters.length * INVITATIONS_MAX);
        uint256 count = 0;
        for (uint256 i = 0; i < voters.length; ++i) {
            address[] memory own = tickets[voters[i]];
            for (uint256 j = 0; j < own.length; ++j) {
                if (_isOpen(invitations[own[j]])) open[count++] = own[j];
            }
        }
        assembly {
            mstore(open, count)
        }
    }

    function _keep(address[] storage own, address ticket) private {
        uint256 place = 0;
        while (place < own.length && _isOpen(invitations[own[place]])) ++place;
        if (place >= INVITATIONS_MAX) revert TooMuch("invitations", place + 1, INVITATIONS_MAX);
        if (place < own.length) own[place] = ticket;
        else own.push(ticket);
    }

    function _set(address ticket, InvitationStatus status) private {
        invitations[ticket].status = status;
        emit InvitationChanged(ticket, msg.sender, status);
    }

    function _approvals(Invitation storage v) private view returns (uint64[] memory votes, uint256 needed) {
        (votes, needed) = _tally(v.digest);
        if (_isOwnMatter(v)) needed = 1;
        bool awaitsInviter = v.kind == JoinKind.Node && expiries[v.digest][v.voter] == 0;
        if (awaitsInviter && needed <= votes.length) needed = votes.length + 1;
    }

    function _isOwnMatter(Invitation storage v) private view returns (bool) {
        return v.kind == JoinKind.Node && REGISTRY.nodesOf(v.inviter).length < OWN_NODES_MAX;
    }

    function _with(address ticket, InvitationStatus wanted) private view returns (Invitation storage v) {
        v = invitations[ticket];
        InvitationStatus status = _status(v);
        if (status != wanted) revert WrongInvitationStatus(ticket, status);
    }

    function _isOpen(Invitation storage v) private view returns (bool) {
        return v.status < InvitationStatus.Admitted && block.timestamp < v.expiry;
    }

    /// @dev An invitation ends with its inviter.
    function _status(Invitation storage v) private view returns (InvitationStatus) {
        if (v.status != InvitationStatus.Open && v.status != InvitationStatus.Requested) return v.status;
        if (block.timestamp >= v.expiry) return InvitationStatus.Expired;
        uint64[] memory voters = REGISTRY.voters();
        for (uint256 i = 0; i < voters.length; ++i) {
            if (voters[i] == v.voter) return v.status;
        }
        return InvitationStatus.Revoked;
    }

    function _joiner(Invitation storage v) private view returns (Joiner memory) {
        return Joiner(v.kind, v.name, v.request.peerID, v.request.account, v.request.proof);
    }

    function _digest(address ticket, Invitation storage v) private view returns (bytes32) {
        JoinRequest storage r = v.request;
        bytes32 join =
            keccak256(abi.encode(JOIN_TYPEHASH, ticket, v.kind, v.name, r.peerID, r.account, keccak256(r.proof), keccak256(r.host)));
        bytes32 domain = keccak256(abi.encode(DOMAIN_TYPEHASH, keccak256("Veil"), keccak256("1"), block.chainid, REGISTRY));
        return keccak256(abi.encodePacked(hex"1901", domain, join));
    }

    function _requireSigned(bytes32 digest, bytes calldata signature, address account) private view {
        if (signature.length > SIGNATURE_MAX_BYTES) revert TooMuch("request", signature.length, SIGNATURE_MAX_BYTES);
        if (Signatures.signerOf(digest, signature) != account) revert NotSignedBy(account);
    }
}
