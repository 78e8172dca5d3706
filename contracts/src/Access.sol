// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Namespaces} from "./Namespaces.sol";
import {ObjectsStorage, Record, objectsStorage} from "./Storage.sol";

/// @title Owners, rights, home nodes and limits of namespaces
abstract contract Access is Namespaces {
    uint256 public constant HOME_PEERS_MAX = 3;

    event AccessChanged(uint64 indexed rv, bytes16 indexed namespace, address indexed account, uint8 rights);
    event HomePeersChanged(uint64 indexed rv, bytes16 indexed namespace, address indexed by, bytes32[] peerIDs);
    event DecisionLimitChanged(uint64 indexed rv, bytes16 indexed namespace, address indexed by, uint32 perEpoch);
    event NamespacesRestricted(uint64 indexed rv, bool indexed restricted, address indexed by);

    error UnknownRights(uint8 rights);

    /// @notice The owner sets the rights of `account` in `namespace`: a sum of RIGHT_EDIT, RIGHT_VIEW and RIGHT_REQUEST.
    /// They replace the account's previous rights. A change of owner clears all rights.
    function setAccess(bytes16 namespace, address account, uint8 rights) external whenNotPaused {
        if (rights > RIGHT_EDIT | RIGHT_VIEW | RIGHT_REQUEST) revert UnknownRights(rights);
        Record storage ns = _requireOwner(namespace);
        _given(namespace, ns.owner)[account] = rights;
        _record(AccessChanged.selector, bytes32(namespace), _topic(account), abi.encode(rights));
    }

    /// @notice The owner offers a namespace to another account, which accepts with the same call. Naming the present owner
    /// withdraws the offer. An administrator can offer it too, or take it itself, to recover a namespace after a lost or
    /// stolen key.
    function setNamespaceOwner(bytes16 namespace, address owner) external whenNotPaused {
        if (owner == address(0)) revert ZeroValue("owner");
        _name(namespace, owner, 0, owner == msg.sender);
    }

    /// @notice Like setNamespaceOwner, for all holders of `role`. Any holder accepts, so an owner that holds the role needs
    /// one call. The owner's address is then roleAddress(role).
    function setNamespaceOwnerRole(bytes16 namespace, bytes32 role) external whenNotPaused {
        if (role == 0) revert ZeroValue("role");
        _name(namespace, roleAddress(role), role, hasRole(role, msg.sender));
    }

    /// @notice The account, or the address of the role, that may take a namespace over; 0 for none.
    function offeredOwner(bytes16 namespace) external view returns (address) {
        return objectsStorage().offers[namespace];
    }

    /// @notice The owner sets the nodes that receive a namespace's status and sealed parts. The contract stores the list's
    /// digest, keccak256(abi.encode(peerIDs)), until the namespace is deleted.
    function setHomePeers(bytes16 namespace, bytes32[] calldata peerIDs) external whenNotPaused {
        if (peerIDs.length > HOME_PEERS_MAX) revert TooMuch("peerIDs", peerIDs.length, HOME_PEERS_MAX);
        _requireOwner(namespace);
        for (uint256 i = 0; i < peerIDs.length; ++i) _known(peerIDs[i]);
        bytes memory data = abi.encode(peerIDs);
        objectsStorage().homePeers[namespace] = keccak256(data);
        _record(HomePeersChanged.selector, bytes32(namespace), _topic(msg.sender), data);
    }

    /// @notice Set how many decisions of one key epoch a namespace may use; 0 leaves only the epoch's own limit. Namespace 0
    /// sets the default. Committee members count decisions in their journals; the contract sees none.
    function setDecisionLimit(bytes16 namespace, uint32 perEpoch) external whenNotPaused onlyRole(POLICY_ADMIN) {
        objectsStorage().decisionLimits[namespace] = perEpoch;
        _record(DecisionLimitChanged.selector, bytes32(namespace), _topic(msg.sender), abi.encode(perEpoch));
    }

    /// @notice Set whether only holders of REQUESTER may create namespaces. They then decide which accounts can request
    /// placements.
    function setRestricted(bool restricted) external whenNotPaused onlyRole(POLICY_ADMIN) {
        objectsStorage().restricted = restricted;
        _record(NamespacesRestricted.selector, bytes32(uint256(restricted ? 1 : 0)), _topic(msg.sender), "");
    }

    /// @notice The rights of `account` in `namespace`: all for an owner, none if the namespace does not exist.
    function rightsOf(bytes16 namespace, address account) external view returns (uint8) {
        ObjectsStorage storage s = objectsStorage();
        address owner = s.records[KIND_NAMESPACE][bytes32(namespace)].owner;
        if (owner == address(0)) return 0;
        if (_owns(owner, account)) return RIGHT_EDIT | RIGHT_VIEW | RIGHT_REQUEST;
        return _given(namespace, owner)[account];
    }

    /// @notice The owner of `namespace`: an account (`role` is 0), or a role and the address that stands for it.
    function ownerOf(bytes16 namespace) external view returns (address owner, bytes32 role) {
        owner = objectsStorage().records[KIND_NAMESPACE][bytes32(namespace)].owner;
        role = objectsStorage().ownerRoles[owner];
    }

    /// @notice The digest of a namespace's home nodes, 0 for none set.
    function homePeersDigest(bytes16 namespace) external view returns (bytes32) {
        return objectsStorage().homePeers[namespace];
    }

    /// @notice The limit that applies to `namespace`: its own, else the default, else 0.
    function decisionLimit(bytes16 namespace) external view returns (uint32) {
        uint32 own = objectsStorage().decisionLimits[namespace];
        return own != 0 ? own : objectsStorage().decisionLimits[0];
    }

    /// @notice Whether only holders of REQUESTER create namespaces.
    function isRestricted() external view returns (bool) {
        return objectsStorage().restricted;
    }

    /// @dev Nodes grant things to a namespace by its owner, so an owner has to agree. That holds for an empty namespace too: the
    /// contract does not see the objects of a channel.
    /// @param agrees whether the caller speaks for `owner`
    function _name(bytes16 namespace, address owner, bytes32 role, bool agrees) private {
        Record storage ns = _namespace(namespace);
        bool accepts = agrees && objectsStorage().offers[namespace] == owner;
        if (!accepts && !hasRole(DEFAULT_ADMIN_ROLE, msg.sender)) _requireOwner(namespace);
        if (owner == ns.owner) {
            if (!_endNamespaceOffer(namespace)) _hand(namespace, ns, owner, role);
        } else if (agrees) {
            _endNamespaceOffer(namespace);
            _hand(namespace, ns, owner, role);
        } else {
            _offerNamespace(namespace, owner, role);
        }
    }

    /// @dev The rights and the home nodes that the last owner chose end with it. The event names a role even if the caller gave
    /// only its address, so that readers and the contract agree on the owner.
    function _hand(bytes16 namespace, Record storage ns, address owner, bytes32 role) private {
        if (role != 0) objectsStorage().ownerRoles[owner] = role;
        ns.owner = owner;
        _record(NamespaceOwnerChanged.selector, bytes32(namespace), _topic(owner), abi.encode(objectsStorage().ownerRoles[owner]));
        _endTenure(namespace);
        if (objectsStorage().homePeers[namespace] == 0) return;
        objectsStorage().homePeers[namespace] = 0;
        _record(HomePeersChanged.selector, bytes32(namespace), _topic(msg.sender), abi.encode(new bytes32[](0)));
    }
}
