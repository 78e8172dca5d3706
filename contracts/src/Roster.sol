// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {AccessControlUpgradeable} from "@openzeppelin/contracts-upgradeable/access/AccessControlUpgradeable.sol";
import {HeadChain} from "./HeadChain.sol";
import {Organisation, OrganisationsStorage, nodesStorage, organisationsStorage} from "./Storage.sol";

/// @dev Witnesses count too. With FOUNDED_MEMBERS_MAX it bounds every loop over records and their nodes.
uint256 constant RECORDS_MAX = 64;
uint256 constant FOUNDED_MEMBERS_MAX = 2048;

/// @title How the records of organisations follow their nodes
/// @notice In a founded cluster a record begins with an organisation's first member node. Every record ends with its last one.
abstract contract Roster is HeadChain, AccessControlUpgradeable {
    /// @dev The whole record after each change; all zero once it has ended.
    event OrganisationRecorded(uint64 indexed rv, address indexed organisation, address indexed by, Organisation record);
    event OrganisationChanged(uint64 indexed rv, address indexed operator, address indexed organisation);
    event RoleChanged(uint64 indexed rv, bytes32 indexed role, address indexed account, bool held, address by);

    error AccountTaken(address account, address organisation);
    error PeerTaken(bytes32 peerID);
    /// @dev `field`: the argument's name, in ASCII.
    error TooMuch(bytes32 field, uint256 given, uint256 limit);

    /// @dev An organisation is known by the account of its first node.
    function _organisation(address account) internal view returns (address) {
        address organisation = nodesStorage().organisations[account];
        return organisation == address(0) ? account : organisation;
    }

    function _isOperator(address account) internal view returns (bool) {
        return nodesStorage().membersOf[account] != 0;
    }

    function _isFounded() internal view returns (bool) {
        return organisationsStorage().council != address(0);
    }

    function _isRecorded(address organisation) internal view returns (bool) {
        return organisationsStorage().records[organisation].joined != 0;
    }

    /// @dev In a founded cluster it owns the organisation's namespaces, and the accounts of its member nodes hold it.
    function _roleOf(address organisation) internal pure returns (bytes32) {
        return keccak256(abi.encode(bytes32("veil.organisation"), organisation));
    }

    /// @dev An account stays with its organisation for as long as that has a record. `organisation` is 0 for a new one.
    function _requireFree(address account, address organisation) internal view {
        address present = _organisation(account);
        if (present != organisation && (_isRecorded(present) || _isOperator(account))) revert AccountTaken(account, present);
    }

    /// @dev Call this before `operator` gets a member. With its first one it joins `organisation`. Only an approval names a new
    /// organisation, so handing nodes between accounts never makes more of them.
    function _enrol(address operator, address organisation) internal {
        if (_isOperator(operator) || _organisation(operator) == organisation) return;
        nodesStorage().organisations[operator] = organisation;
        _record(OrganisationChanged.selector, _topic(operator), _topic(organisation), "");
    }

    /// @dev Call this when a node has become a member.
    function _list(bytes32 peerID, address operator) internal {
        OrganisationsStorage storage s = organisationsStorage();
        address organisation = _organisation(operator);
        if (_isFounded()) {
            uint256 members = nodesStorage().members;
            if (members > FOUNDED_MEMBERS_MAX) revert TooMuch("members", members, FOUNDED_MEMBERS_MAX);
            if (s.witnesses[peerID]) revert PeerTaken(peerID);
            if (!_isRecorded(organisation)) _begin(organisation, operator, peerID);
        } else if (!_isRecorded(organisation)) {
            return;
        }
        s.nodes[organisation].push(peerID);
        s.places[peerID] = s.nodes[organisation].length;
    }

    /// @dev Call this when a node is no member of `organisation` any more. Its seat goes to another node.
    function _unlist(bytes32 peerID, address organisation) internal {
        OrganisationsStorage storage s = organisationsStorage();
        uint256 place = s.places[peerID];
        if (place == 0) return;
        bytes32[] storage nodes = s.nodes[organisation];
        bytes32 last = nodes[nodes.length - 1];
        nodes[place - 1] = last;
        s.places[last] = place;
        nodes.pop();
        s.places[peerID] = 0;
        if (nodes.length == 0) _end(organisation);
        else if (s.records[organisation].seat == peerID) _seat(organisation, nodes[0]);
    }

    function _begin(address organisation, address key, bytes32 seat) internal {
        OrganisationsStorage storage s = organisationsStorage();
        if (s.present.length >= RECORDS_MAX) revert TooMuch("organisations", RECORDS_MAX + 1, RECORDS_MAX);
        s.present.push(organisation);
        Organisation storage o = s.records[organisation];
        o.key = key;
        o.joined = ++s.joined;
        _seat(organisation, seat);
    }

    function _seat(address organisation, bytes32 peerID) internal {
        Organisation storage o = organisationsStorage().records[organisation];
        o.seat = peerID;
        o.validator = 0;
        _publish(organisation);
    }

    function _end(address organisation) internal {
        OrganisationsStorage storage s = organisationsStorage();
        address[] storage present = s.present;
        uint256 place = 0;
        while (present[place] != organisation) ++place;
        present[place] = present[present.length - 1];
        present.pop();
        delete s.named[s.records[organisation].name];
        delete s.records[organisation];
        _publish(organisation);
    }

    function _publish(address organisation) internal {
        bytes memory data = abi.encode(organisationsStorage().records[organisation]);
        _record(OrganisationRecorded.selector, _topic(organisation), _topic(msg.sender), data);
    }

    // A role's change is told twice: by OpenZeppelin's event, for tools, and by one of the chain, for readers.

    function _grantRole(bytes32 role, address account) internal override returns (bool changed) {
        changed = super._grantRole(role, account);
        if (changed) _roleChanged(role, account, true);
    }

    function _revokeRole(bytes32 role, address account) internal override returns (bool changed) {
        changed = super._revokeRole(role, account);
        if (changed) _roleChanged(role, account, false);
    }

    function _roleChanged(bytes32 role, address account, bool held) private {
        _record(RoleChanged.selector, role, _topic(account), abi.encode(held, msg.sender));
    }
}
