// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Membership} from "./Membership.sol";
import {ObjectsStorage, Record, objectsStorage} from "./Storage.sol";

/// @title Who may do what in a namespace
/// @notice A namespace is owned by the account that created it, until it gives it to another account or to a role, whose
/// holders own it together. The owner may do everything and gives others rights, which end with its tenure: when it hands the
/// namespace on, or deletes it.
abstract contract Namespaces is Membership {
    uint8 public constant KIND_NAMESPACE = 1;
    /// @notice A right: create, change and delete objects.
    uint8 public constant RIGHT_EDIT = 1;
    /// @notice A right: read what is sealed to the namespace's home nodes. These nodes enforce it.
    uint8 public constant RIGHT_VIEW = 2;
    /// @notice A right: apply, beside RIGHT_EDIT, objects that make nodes decide about placements.
    uint8 public constant RIGHT_REQUEST = 4;

    event NamespaceOwnerChanged(uint64 indexed rv, bytes32 indexed id, address indexed owner, bytes32 role);
    event RightsEnded(uint64 indexed rv, bytes16 indexed namespace, address indexed by, uint64 tenure);
    /// @dev `owner` 0: the offer has ended.
    event NamespaceOffered(uint64 indexed rv, bytes16 indexed namespace, address indexed owner, bytes32 role, address by);

    error NamespaceMissing(bytes16 namespace);
    error NotWriter(bytes16 namespace, address account);

    /// @dev The owner decides whether it exists: its slot is the one that every write reads anyway.
    function _namespace(bytes16 namespace) internal view returns (Record storage ns) {
        ns = objectsStorage().records[KIND_NAMESPACE][bytes32(namespace)];
        if (ns.owner == address(0)) revert NamespaceMissing(namespace);
    }

    function _owns(address owner, address account) internal view returns (bool) {
        if (owner == account) return true;
        bytes32 role = objectsStorage().ownerRoles[owner];
        return role != 0 && hasRole(role, account);
    }

    /// @notice The address that stands for a role as an owner.
    function roleAddress(bytes32 role) public pure returns (address) {
        return address(bytes20(keccak256(abi.encode("veil.role", role))));
    }

    function _requireOwner(bytes16 namespace) internal view returns (Record storage ns) {
        ns = _namespace(namespace);
        if (!_owns(ns.owner, msg.sender)) revert NotWriter(namespace, msg.sender);
    }

    /// @dev All of `rights`, by being given them or by ownership.
    function _may(bytes16 namespace, address owner, address account, uint8 rights) internal view returns (bool) {
        if (owner == account) return true;
        return _given(namespace, owner)[account] & rights == rights || _owns(owner, account);
    }

    /// @dev What `owner` lets accounts do in its present tenure. The first one has the owner's own address as its key, as all had
    /// before tenures were counted.
    function _given(bytes16 namespace, address owner) internal view returns (mapping(address account => uint8) storage) {
        ObjectsStorage storage s = objectsStorage();
        uint64 tenure = s.tenures[namespace];
        if (tenure != 0) owner = address(bytes20(keccak256(abi.encode("veil.tenure", owner, tenure))));
        return s.rights[namespace][owner];
    }

    function _offerNamespace(bytes16 namespace, address owner, bytes32 role) internal {
        objectsStorage().offers[namespace] = owner;
        _record(NamespaceOffered.selector, bytes32(namespace), _topic(owner), abi.encode(role, msg.sender));
    }

    function _endNamespaceOffer(bytes16 namespace) internal returns (bool wasOpen) {
        wasOpen = objectsStorage().offers[namespace] != address(0);
        if (wasOpen) _offerNamespace(namespace, address(0), 0);
    }

    /// @dev Nothing that was given in `namespace` counts any more, whoever owns it next.
    function _endTenure(bytes16 namespace) internal {
        uint64 tenure = objectsStorage().tenures[namespace] + 1;
        objectsStorage().tenures[namespace] = tenure;
        _record(RightsEnded.selector, bytes32(namespace), _topic(msg.sender), abi.encode(tenure));
    }
}
