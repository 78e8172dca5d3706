// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Namespaces} from "./Namespaces.sol";
import {Record, objectsStorage} from "./Storage.sol";

/// @dev What applyObject takes.
struct Application {
    uint8 kind;
    bytes32 id;
    uint48 expectedGeneration;
    bytes envelope;
    uint16 finalizers;
}

/// @title The generic object path
/// @notice One way for all namespaced kinds: the envelope is in the event, storage holds its digest, owner and generation.
/// An id is 16 bytes of its namespace and 16 of its name; a Namespace is the id with an empty lower half, and whoever
/// creates it owns it. A generation is never used twice: a deleted object leaves it behind, a new one goes on from there.
abstract contract Objects is Namespaces {
    uint8 public constant KIND_GIT_SOURCE = 5;
    uint8 public constant KIND_LAST = 6;
    /// @notice Kinds up to here and above KIND_LAST (Node, ClusterPolicy, KeyEpoch) have functions of their own.
    uint8 public constant KIND_OWN_LAST = 9;
    /// @dev Kinds above those are generic again, up to here.
    uint8 internal constant KIND_LATER_LAST = 31;
    uint256 public constant ENVELOPE_MAX_BYTES = 512;
    /// @notice May create namespaces while that is restricted.
    bytes32 public constant REQUESTER = keccak256("REQUESTER");

    /// @custom:oz-upgrades-unsafe-allow state-variable-immutable
    address private immutable CODE = address(this);

    event ObjectApplied(
        uint64 indexed rv, bytes32 indexed id, uint8 indexed kind, uint48 generation, address owner, bytes envelope
    );
    event ObjectDeleting(
        uint64 indexed rv, bytes32 indexed id, uint8 indexed kind, uint48 generation, address owner, uint16 finalizers
    );
    event ObjectDeleted(uint64 indexed rv, bytes32 indexed id, uint8 indexed kind, uint48 generation);
    event FinalizersChanged(uint64 indexed rv, bytes32 indexed id, uint8 indexed kind, uint16 finalizers);

    /// @dev `expected` is what the caller believed, 0 for "does not exist"; `actual` is what is so.
    error StaleGeneration(bytes32 id, uint48 expected, uint48 actual);
    error UnknownKind(uint8 kind);
    error KindHasOwnFunctions(uint8 kind);
    error UnknownObject(uint8 kind, bytes32 id);
    error NotNamespaceId(bytes32 id);
    error NamespaceNotEmpty(bytes16 namespace, uint24 objects);
    error BeingDeleted(uint8 kind, bytes32 id);
    error NotRequester(address account);
    /// @dev Of a transaction with many objects: none of them is applied.
    error GasTooLow(uint256 index);

    /// @notice Create an object (expectedGeneration 0) or update it.
    /// @param finalizers bits that hold a later delete back until each is removed
    /// @return generation the new one
    function applyObject(uint8 kind, bytes32 id, uint48 expectedGeneration, bytes calldata envelope, uint16 finalizers)
        external
        whenNotPaused
        returns (uint48 generation)
    {
        _requireGeneric(kind, id);
        if (envelope.length > ENVELOPE_MAX_BYTES) revert TooMuch("envelope", envelope.length, ENVELOPE_MAX_BYTES);
        Record storage r = objectsStorage().records[kind][id];
        address owner = r.owner;
        bool exists = owner != address(0);
        uint48 last = r.generation;
        if (!exists && kind == KIND_NAMESPACE) {
            owner = _firstOwner(id);
        } else {
            Record storage ns = _requireWriter(kind, id);
            if (!exists) _enter(ns, id);
        }
        if ((exists ? last : 0) != expectedGeneration) revert StaleGeneration(id, expectedGeneration, exists ? last : 0);
        if (exists && r.deleting) revert BeingDeleted(kind, id);
        if (!exists) {
            if (kind != KIND_NAMESPACE) owner = msg.sender;
            r.owner = owner;
        }
        generation = last + 1;
        r.generation = generation;
        r.finalizers = finalizers;
        r.digest = keccak256(envelope);
        _record(ObjectApplied.selector, id, bytes32(uint256(kind)), abi.encode(generation, owner, envelope));
    }

    /// @notice Call applyObject for each of `objects`, in order, with the same events. A refused object does not affect the
    /// others.
    /// @param objects what applyObject takes: kind, id, expectedGeneration, envelope, finalizers
    /// @return refusals for each object the error that applyObject gives, empty for one that was applied
    function applyObjects(Application[] calldata objects) external whenNotPaused returns (bytes[] memory refusals) {
        refusals = new bytes[](objects.length);
        for (uint256 i = 0; i < objects.length; ++i) {
            (bool applied, bytes memory answer) = _applyApart(objects[i]);
            if (applied) continue;
            // Every refusal has a name. Without one the gas ended, and whoever estimates gas must see that it was too little.
            if (answer.length == 0) revert GasTooLow(i);
            refusals[i] = answer;
        }
    }

    /// @dev A call of its own, so that a refusal undoes what it did; by delegatecall to this same code the sender stays who it is. An
    /// Application is encoded as the arguments of applyObject are: it is passed on as it came, which saves 3,000 gas an object.
    function _applyApart(Application calldata one) private returns (bool applied, bytes memory refusal) {
        bytes calldata envelope = one.envelope;
        bytes4 selector = this.applyObject.selector;
        address code = CODE;
        assembly ("memory-safe") {
            let call_ := mload(0x40)
            let size := sub(add(envelope.offset, envelope.length), one)
            mstore(call_, selector)
            calldatacopy(add(call_, 4), one, size)
            applied := delegatecall(gas(), code, call_, add(size, 4), 0, 0)
            if iszero(applied) {
                refusal := call_
                mstore(refusal, returndatasize())
                returndatacopy(add(refusal, 0x20), 0, returndatasize())
                mstore(0x40, and(add(add(refusal, returndatasize()), 0x3f), not(0x1f)))
            }
        }
    }

    /// @notice Delete, or mark as being deleted while finalizers hold it. A Namespace must be empty.
    function deleteObject(uint8 kind, bytes32 id, uint48 expectedGeneration) external whenNotPaused {
        Record storage r = _existing(kind, id);
        _requireWriter(kind, id);
        if (r.generation != expectedGeneration) revert StaleGeneration(id, expectedGeneration, r.generation);
        if (r.deleting) revert BeingDeleted(kind, id);
        if (r.objects != 0) revert NamespaceNotEmpty(bytes16(id), r.objects);
        if (r.finalizers == 0) {
            _purge(kind, id, r);
            return;
        }
        r.deleting = true;
        r.generation += 1;
        bytes memory data = abi.encode(r.generation, r.owner, r.finalizers);
        _record(ObjectDeleting.selector, id, bytes32(uint256(kind)), data);
    }

    /// @notice Remove the finalizers of `mask`. Removing the last one completes a deletion. The namespace's writers may call
    /// this. During a deletion, members' operators may too, because their nodes clean up.
    function removeFinalizer(uint8 kind, bytes32 id, uint16 mask) external whenNotPaused {
        Record storage r = _existing(kind, id);
        if (!r.deleting || !_isOperator(msg.sender)) _requireWriter(kind, id);
        uint16 left = r.finalizers & ~mask;
        if (left == 0 && r.deleting) {
            _purge(kind, id, r);
            return;
        }
        r.finalizers = left;
        _record(FinalizersChanged.selector, id, bytes32(uint256(kind)), abi.encode(left));
    }

    /// @notice One object; owner 0 when there is none (its generation still counts).
    function getObject(uint8 kind, bytes32 id) external view returns (Record memory) {
        return objectsStorage().records[kind][id];
    }

    /// @dev The Namespace itself is its owner's; other kinds take RIGHT_EDIT, and RIGHT_REQUEST those that nodes place.
    function _requireWriter(uint8 kind, bytes32 id) private view returns (Record storage ns) {
        bytes16 namespace = bytes16(id);
        if (kind == KIND_NAMESPACE) return _requireOwner(namespace);
        ns = _namespace(namespace);
        uint8 rights = kind == KIND_GIT_SOURCE ? RIGHT_EDIT : RIGHT_EDIT | RIGHT_REQUEST;
        if (!_may(namespace, ns.owner, msg.sender, rights)) revert NotWriter(namespace, msg.sender);
    }

    function _requireGeneric(uint8 kind, bytes32 id) private pure {
        if (kind == 0 || kind > KIND_LATER_LAST) revert UnknownKind(kind);
        if (kind > KIND_LAST && kind <= KIND_OWN_LAST) revert KindHasOwnFunctions(kind);
        if (kind != KIND_NAMESPACE && id << 128 == 0) revert ZeroValue("id");
    }

    /// @dev In a founded cluster a member's new namespace belongs to its organisation's role. Readers learn the role by the event.
    function _firstOwner(bytes32 id) private returns (address owner) {
        if (id << 128 != 0) revert NotNamespaceId(id);
        if (!_isFounded() || !_isOperator(msg.sender)) {
            if (objectsStorage().restricted && !hasRole(REQUESTER, msg.sender)) revert NotRequester(msg.sender);
            return msg.sender;
        }
        bytes32 role = _roleOf(_organisation(msg.sender));
        owner = roleAddress(role);
        objectsStorage().ownerRoles[owner] = role;
        _record(NamespaceOwnerChanged.selector, id, _topic(owner), abi.encode(role));
    }

    function _enter(Record storage ns, bytes32 id) private {
        if (ns.deleting) revert BeingDeleted(KIND_NAMESPACE, bytes32(bytes16(id)));
        ns.objects += 1;
    }

    function _purge(uint8 kind, bytes32 id, Record storage r) private {
        if (kind == KIND_NAMESPACE) {
            delete objectsStorage().homePeers[bytes16(id)];
            _endNamespaceOffer(bytes16(id));
            _endTenure(bytes16(id));
        } else {
            _namespace(bytes16(id)).objects -= 1;
        }
        r.digest = 0;
        r.owner = address(0);
        r.finalizers = 0;
        r.deleting = false;
        _record(ObjectDeleted.selector, id, bytes32(uint256(kind)), abi.encode(r.generation));
    }

    function _existing(uint8 kind, bytes32 id) private view returns (Record storage r) {
        r = objectsStorage().records[kind][id];
        if (r.owner == address(0)) revert UnknownObject(kind, id);
    }
}
