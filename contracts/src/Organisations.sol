// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Membership} from "./Membership.sol";
import {Invitation, JoinKind, OpenInvitations} from "./OpenInvitations.sol";
import {RECORDS_MAX} from "./Roster.sol";
import {Node, Organisation, OrganisationsStorage, nodesStorage, organisationsStorage} from "./Storage.sol";

/// @title Names, keys, seats and validators of organisations
abstract contract Organisations is Membership {
    /// @notice How many organisations and witnesses can have a record.
    uint256 public constant ORGANISATIONS_MAX = RECORDS_MAX;

    error UnknownOrganisation(address organisation);
    error NotOrganisationKey(address organisation, address account);
    error NotSeat(address account);
    error NoSeat(address organisation);
    error NotOwnNode(bytes32 peerID, address organisation);
    error WrongName(bytes32 label);
    error NameTaken(bytes32 label);
    error LastOrganisation(address organisation);
    error ValidatorsChanged();

    /// @notice Store the record of an organisation that an administrator approved, with its member nodes. The first node gets
    /// the seat, and its operator becomes the key. An administrator or the operator of these nodes may call this.
    function recordNodes(bytes32[] calldata peerIDs) external whenNotPaused {
        for (uint256 i = 0; i < peerIDs.length; ++i) {
            bytes32 peerID = peerIDs[i];
            if (organisationsStorage().places[peerID] != 0) continue;
            Node storage n = _known(peerID);
            _requireOperatorOrAdmin(peerID, n);
            if (!_isMember(n.status)) revert WrongNodeStatus(peerID, n.status);
            address organisation = _organisation(n.operator);
            if (!_isRecorded(organisation)) _begin(organisation, n.operator, peerID);
            _list(peerID, n.operator);
        }
    }

    /// @notice Name an organisation. Its key or a holder of NODE_ADMIN may call this. The key cannot take the name of an open
    /// invitation.
    /// @param name a DNS label that begins with a letter, padded with zeros
    function renameOrganisation(address organisation, bytes32 name) external whenNotPaused {
        if (_keyed(organisation, NODE_ADMIN).name == name) return;
        if (_isFounded() && !hasRole(NODE_ADMIN, msg.sender)) _requireNotInvited(name);
        _rename(organisation, name);
    }

    /// @notice The key offers its place to another account, which accepts with the same call. Naming the present key withdraws
    /// the offer. A holder of DEFAULT_ADMIN_ROLE can offer it too, after a lost key.
    function setOrganisationKey(address organisation, address key) external whenNotPaused {
        if (key == address(0)) revert ZeroValue("key");
        Organisation storage o = _recorded(organisation);
        _requireFree(key, organisation);
        if (msg.sender == key && o.offeredKey == key) {
            _enrol(key, organisation);
            o.key = key;
        } else {
            _keyed(organisation, DEFAULT_ADMIN_ROLE);
        }
        o.offeredKey = key == o.key ? address(0) : key;
        _publish(organisation);
    }

    /// @notice Give the seat to another member node of the organisation, which clears its validator. Its key or a holder of
    /// DEFAULT_ADMIN_ROLE may call this. A small organisation has no seat to give.
    function setSeat(address organisation, bytes32 peerID) external whenNotPaused {
        Organisation storage o = _keyed(organisation, DEFAULT_ADMIN_ROLE);
        if (o.seat == 0) revert NoSeat(organisation);
        _requireOwnNode(organisation, peerID);
        if (o.seat != peerID) _seat(organisation, peerID);
    }

    /// @notice The account of a seat or a witness sets its Ed25519 key for the members' chain; 0 withdraws it. No pause stops this.
    function setValidator(bytes32 key) public {
        address organisation = _organisation(msg.sender);
        Organisation storage o = organisationsStorage().records[organisation];
        if (o.joined == 0 || msg.sender != _seatAccount(organisation, o)) revert NotSeat(msg.sender);
        o.validator = key;
        _publish(organisation);
    }

    /// @notice As setValidator(0), if `seen` is the keccak256 of the keys of validators(). So two that stop at once do not both go.
    function withdrawValidator(bytes32 seen) external {
        if (keccak256(abi.encodePacked(validators())) != seen) revert ValidatorsChanged();
        setValidator(0);
    }

    /// @notice End a record, and remove its nodes as removeNode does. The last organisation of a founded cluster stays.
    function expel(address organisation) external whenNotPaused onlyRole(NODE_ADMIN) {
        _dissolve(organisation);
    }

    /// @notice The ids and records of all organisations and witnesses, in no order.
    function organisations() external view returns (address[] memory ids, Organisation[] memory records) {
        ids = organisationsStorage().present;
        records = new Organisation[](ids.length);
        for (uint256 i = 0; i < ids.length; ++i) records[i] = organisationsStorage().records[ids[i]];
    }

    /// @notice The member nodes in an organisation's record, in no order.
    function nodesOf(address organisation) external view returns (bytes32[] memory) {
        return organisationsStorage().nodes[organisation];
    }

    /// @notice The numbers of joining of the organisations that have a vote. No number is given twice.
    function voters() public view returns (uint64[] memory numbers) {
        address[] memory ids = organisationsStorage().present;
        numbers = new uint64[](ids.length);
        uint256 count = 0;
        for (uint256 i = 0; i < ids.length; ++i) {
            Organisation storage o = organisationsStorage().records[ids[i]];
            if (_votes(o)) numbers[count++] = o.joined;
        }
        assembly {
            mstore(numbers, count)
        }
    }

    /// @notice The organisation whose vote `account` casts, as its key or its seat's operator, and its number; zeros for none.
    function voterOf(address account) external view returns (address organisation, uint64 number) {
        organisation = _organisation(account);
        Organisation storage o = organisationsStorage().records[organisation];
        if (!_votes(o) || (account != o.key && account != _seatAccount(organisation, o))) return (address(0), 0);
        number = o.joined;
    }

    /// @notice The keys of the validators. A key that two records name counts once, so copying a key takes nothing from its owner.
    function validators() public view returns (bytes32[] memory keys) {
        address[] memory ids = organisationsStorage().present;
        keys = new bytes32[](ids.length);
        uint256 count = 0;
        for (uint256 i = 0; i < ids.length; ++i) {
            bytes32 key = organisationsStorage().records[ids[i]].validator;
            uint256 place = 0;
            while (place < count && keys[place] != key) ++place;
            if (key != 0 && place == count) keys[count++] = key;
        }
        assembly {
            mstore(keys, count)
        }
    }

    /// @notice The peers of all records' nodes and of witnesses, and the accounts that need gas: theirs, the keys and the offered
    /// keys. An account can occur more than once.
    function chainMembers() external view returns (bytes32[] memory peers, address[] memory accounts) {
        address[] memory ids = organisationsStorage().present;
        peers = new bytes32[](nodesStorage().members + ids.length);
        accounts = new address[](peers.length + 2 * ids.length);
        uint256 p = 0;
        uint256 a = 0;
        for (uint256 i = 0; i < ids.length; ++i) {
            Organisation storage o = organisationsStorage().records[ids[i]];
            accounts[a++] = o.key;
            if (o.offeredKey != address(0)) accounts[a++] = o.offeredKey;
            if (o.witness) peers[p++] = o.seat;
            if (o.witness && ids[i] != o.key) accounts[a++] = ids[i];
            bytes32[] memory nodes = organisationsStorage().nodes[ids[i]];
            for (uint256 j = 0; j < nodes.length; ++j) {
                peers[p++] = nodes[j];
                address operator = nodesStorage().nodes[nodes[j]].operator;
                if (operator != o.key) accounts[a++] = operator;
            }
        }
        assembly {
            mstore(peers, p)
            mstore(accounts, a)
        }
    }

    /// @notice Reverts unless a new organisation could take `name`.
    function checkName(bytes32 name) public view {
        uint256 length = 0;
        for (; length < 32 && name[length] != 0; ++length) {
            bytes1 c = name[length];
            bool fits = (c >= "a" && c <= "z") || (length != 0 && (c == "-" || (c >= "0" && c <= "9")));
            if (!fits) revert WrongName(name);
        }
        if (length == 0 || name[length - 1] == "-" || name << (8 * length) != 0) revert WrongName(name);
        if (organisationsStorage().named[name]) revert NameTaken(name);
    }

    function _rename(address organisation, bytes32 name) internal {
        checkName(name);
        OrganisationsStorage storage s = organisationsStorage();
        delete s.named[s.records[organisation].name];
        s.named[name] = true;
        s.records[organisation].name = name;
        _publish(organisation);
    }

    function _dissolve(address organisation) internal {
        Organisation storage o = _recorded(organisation);
        if (o.witness) {
            delete organisationsStorage().witnesses[o.seat];
            _end(organisation);
            return;
        }
        if (_isFounded() && _votes(o) && voters().length == 1) revert LastOrganisation(organisation);
        bytes32[] storage nodes = organisationsStorage().nodes[organisation];
        while (nodes.length != 0) _remove(nodes[nodes.length - 1]);
    }

    function _requireOwnNode(address organisation, bytes32 peerID) internal view {
        bool own = _organisation(_known(peerID).operator) == organisation && organisationsStorage().places[peerID] != 0;
        if (!own) revert NotOwnNode(peerID, organisation);
    }

    function _recorded(address organisation) internal view returns (Organisation storage o) {
        o = organisationsStorage().records[organisation];
        if (o.joined == 0) revert UnknownOrganisation(organisation);
    }

    /// @dev The record, if the caller is its key or holds `role`.
    function _keyed(address organisation, bytes32 role) internal view returns (Organisation storage o) {
        o = _recorded(organisation);
        if (msg.sender != o.key && !hasRole(role, msg.sender)) revert NotOrganisationKey(organisation, msg.sender);
    }

    /// @dev One member could otherwise block an admission. The name of a further node only labels its invitation.
    function _requireNotInvited(bytes32 name) private view {
        OpenInvitations invitations = OpenInvitations(organisationsStorage().council);
        address[] memory tickets = invitations.openTickets();
        for (uint256 i = 0; i < tickets.length; ++i) {
            // slither-disable-next-line calls-loop,unused-return
            (Invitation memory invitation,,) = invitations.getInvitation(tickets[i]);
            if (invitation.name == name && invitation.kind != JoinKind.Node) revert NameTaken(name);
        }
    }

    function _votes(Organisation storage o) private view returns (bool) {
        return !o.witness && o.seat != 0;
    }

    function _seatAccount(address organisation, Organisation storage o) private view returns (address) {
        return o.witness ? organisation : nodesStorage().nodes[o.seat].operator;
    }
}
