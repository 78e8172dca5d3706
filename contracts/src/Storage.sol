// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

// What the registry stores, all of it, in ERC-7201 namespaces: the registry and its extensions read and write the same. A field
// may be added at the end of a struct that is no value of a mapping, and nothing else may change (`make test-contracts`
// compares with storage-layout.json). keccak256(abi.encode(uint256(keccak256("veil.NAME")) - 1)) & ~bytes32(uint256(0xff))
bytes32 constant HEAD_SLOT = 0xbdc66f2a2d186c6f57439af8dade3557e7e3e0c2ef26cb5b87592dc20d11c800;
bytes32 constant NODES_SLOT = 0xf027762248745d45f5e86aead488aa0d5b6e5d2696136255b8d667f362ff1500;
bytes32 constant STAKES_SLOT = 0xd4f461914fc8034cab0184611fbada3f03da025437a2f4ddde6baa0776f54600;
bytes32 constant OBJECTS_SLOT = 0x248990358963ae0c382265a3773e606002cc13e2bf0e05d295c69e7c0272b100;
bytes32 constant PLACEMENTS_SLOT = 0x01ddfe31bb0b8617b499ceda172a951f553e83529a58358194dccb379c539f00;
bytes32 constant DISPUTES_SLOT = 0x1c4641b9d8c9086c62d7eef7e26f786325cfa9bb138393bf19c83788eaab7700;
bytes32 constant POLICY_SLOT = 0x8ba7ce3ec4942cc6152733599d3900956d977bc7a46f20d902cf234ddf804600;
bytes32 constant EPOCHS_SLOT = 0xf9f88847ab6f7dfd4a67f1322c96ce875b0bf7cd8a707d596a1e6362dea4c800;
bytes32 constant PAUSE_SLOT = 0x33c89dd5fd75920659dcb1a47060db487033b8cf7e4019480c7786f8f2d74000;
bytes32 constant ORGANISATIONS_SLOT = 0x833b7dd380c7f4f56ccc498bab9ec81303bfede16f507f7e370b6974b64a6000;

enum NodeStatus {
    None,
    Pending,
    Active,
    Cordoned,
    Leaving,
    Gone
}

enum EpochStatus {
    None,
    Prepared,
    Active,
    Retired
}

enum DisputeStatus {
    None,
    Open,
    Upheld,
    Rejected,
    Lapsed
}

struct Head {
    uint64 rv;
    bytes24 acc;
}

/// @dev One slot. `floor`: a down mark needs a higher incarnation. It outlives the registration, so that old signatures
/// are never good again.
struct Node {
    address operator;
    NodeStatus status;
    bool proven;
    bool down;
    uint64 floor;
}

/// @dev `further`: members beyond the first of their organisation, as far as they came since this is counted, so that `members` less
/// these is never less than there are organisations. `answers`: until when a node answers for what a former operator signed; `tookOver`:
/// when an account last took over a node or handed a member on. Both in seconds. `offers`: the account that may take a node over.
/// `organisations`: 0 for an account that is its own. `handedOn`: an organisation's members that other accounts than the organisation's
/// own address operate. `unconfirmed`: an administrator registered the node, and its operator has not agreed yet.
struct NodesStorage {
    mapping(bytes32 peerID => Node) nodes;
    mapping(address operator => uint32) membersOf;
    uint32 members;
    uint8 downSigners;
    mapping(bytes32 peerID => bytes32 digest) labels;
    uint32 further;
    mapping(bytes32 peerID => mapping(address operator => uint64)) answers;
    mapping(address operator => uint64) tookOver;
    mapping(bytes32 peerID => address operator) offers;
    mapping(address operator => address organisation) organisations;
    mapping(address organisation => uint32) handedOn;
    mapping(bytes32 peerID => bool) unconfirmed;
}

/// @dev One slot, of a node. `unbondAt`: from when its stake may go, in seconds; counts while it is Leaving. `disputes`: the
/// open ones against it, which hold it back as well.
struct Bond {
    uint128 amount;
    uint64 unbondAt;
    uint32 disputes;
}

/// @dev Amounts in wei, periods in seconds.
struct StakeTerms {
    uint128 minStake;
    uint128 disputeBond;
    uint32 unbondPeriod;
    uint32 resolvePeriod;
}

/// @dev `credits`: what each account may withdraw. `pool`: what was forfeited. Until `termsFrom`, in seconds, the periods of `terms`
/// are not yet those that count, which are `unbondBefore` and `resolveBefore`. `payees`: who gets a node's stake back, 0 for its
/// operator. Until `bondFrom` a dispute costs at most `bondBefore`. `resolveBy`: a Leaving node's `unbondAt` plus the resolve period
/// under which it left; 0 if older code made it Leaving.
struct StakesStorage {
    mapping(bytes32 peerID => Bond) bonds;
    mapping(address account => uint256) credits;
    uint256 pool;
    StakeTerms terms;
    uint64 termsFrom;
    uint32 unbondBefore;
    uint32 resolveBefore;
    mapping(bytes32 peerID => address) payees;
    uint128 bondBefore;
    uint64 bondFrom;
    mapping(bytes32 peerID => uint64) resolveBy;
}

/// @dev Two slots; owner 0 means that the object does not exist, its generation still counts. `objects`: live objects
/// inside, of a Namespace.
struct Record {
    bytes32 digest;
    address owner;
    uint48 generation;
    uint16 finalizers;
    bool deleting;
    uint24 objects;
}

/// @dev Rights are kept under the owner who gave them and the number of its tenure (Namespaces.sol): a namespace that is created
/// anew or handed on has none. A role that owns namespaces is known by an address that is a hash of it, which no account has.
/// `offers`: the owner that may take a namespace over.
struct ObjectsStorage {
    mapping(uint8 kind => mapping(bytes32 id => Record)) records;
    mapping(bytes16 namespace => mapping(address owner => mapping(address account => uint8))) rights;
    mapping(address owner => bytes32 role) ownerRoles;
    mapping(bytes16 namespace => bytes32 digest) homePeers;
    mapping(bytes16 namespace => uint32) decisionLimits;
    bool restricted;
    mapping(bytes16 namespace => uint64) tenures;
    mapping(bytes16 namespace => address owner) offers;
}

uint8 constant SHARD_COUNT = 16;

/// @dev In a shard's `next`: somebody has a turn there. Beside the sequence, so that an append reads no further slot while nobody has.
uint64 constant TURNS_BIT = 1 << 63;
/// @dev A lease in which a coordinator listens, a round, and some slow blocks.
uint64 constant TURN_LENGTH_S = 120;

/// @dev `next`: the sequence that each shard's log takes next. Never 0, so that no append pays for a fresh slot here. `since`: what
/// `next` was when a node became a member. `turns`: whose each stretch of TURN_LENGTH_S is; `turnOf`: an organisation's last one;
/// `lastTurn`: the last one of a shard that somebody has.
struct PlacementsStorage {
    uint64[SHARD_COUNT] next;
    mapping(uint8 shard => mapping(uint64 seq => bytes32 root)) roots;
    mapping(bytes32 assignmentHash => address by) anchors;
    mapping(bytes32 peerID => uint64[SHARD_COUNT]) since;
    mapping(uint8 shard => mapping(uint64 turn => address by)) turns;
    mapping(uint8 shard => mapping(address organisation => uint64 turn)) turnOf;
    mapping(uint8 shard => uint64 turn) lastTurn;
}

/// @dev `bond` in wei; it goes back to `by` unless the dispute is rejected. `deadline` in seconds.
struct Dispute {
    bytes32 accused;
    address by;
    uint64 deadline;
    DisputeStatus status;
    uint128 bond;
}

struct DisputesStorage {
    mapping(bytes32 id => Dispute) disputes;
}

struct PolicyStorage {
    bytes policy;
    bytes32 imageRoot;
    mapping(bytes32 name => bytes32 manifest) images;
}

/// @dev Digests of an epoch's public parts. `size`: committee members; `threshold`: how many of them decrypt.
struct EpochParts {
    bytes32 publicKey;
    bytes32 evaluationKeys;
    bytes32 circuits;
    bytes32 committee;
    uint16 size;
    uint16 threshold;
}

/// @dev `older`, `newer`: the neighbours among the epochs that are not retired, 0 for none.
struct Epoch {
    bytes32 digest;
    EpochParts parts;
    uint64 older;
    uint64 newer;
    bool retired;
}

/// @dev `active` is the oldest epoch that is not retired; all below `floor` are retired.
struct EpochsStorage {
    mapping(uint64 epoch => Epoch) epochs;
    uint64 last;
    uint64 active;
    uint64 newest;
    uint64 floor;
}

/// @dev In seconds. `end`: when a guardian's pause ends by itself, 0 for one without an end. `heldUntil`: no stake is free and no
/// dispute lapses before, so that arbiters have the time that an administrator's pause took. `since`: when that pause
/// began, 0 if older code began it.
struct PauseStorage {
    uint64 end;
    uint64 heldUntil;
    uint64 since;
}

/// @dev `joined`: its number in the order of joining, 0 for no record. `seat`: the node that may hold its key share and its
/// validator; of a witness, its peer; 0 for a small organisation, which has no vote either. `offeredKey`: the account that may become `key`.
struct Organisation {
    bytes32 name;
    address key;
    uint64 joined;
    bool witness;
    bytes32 seat;
    bytes32 validator;
    address offeredKey;
}

/// @dev `council`: 0 unless the cluster was founded. `joined`: the last number given. `places`: where a member stands in its
/// organisation's `nodes`, from 1.
struct OrganisationsStorage {
    address council;
    uint64 joined;
    address[] present;
    mapping(address organisation => Organisation) records;
    mapping(address organisation => bytes32[]) nodes;
    mapping(bytes32 peerID => uint256) places;
    mapping(bytes32 name => bool) named;
    mapping(bytes32 peerID => bool) witnesses;
}

function headStorage() pure returns (Head storage s) {
    assembly {
        s.slot := HEAD_SLOT
    }
}

function nodesStorage() pure returns (NodesStorage storage s) {
    assembly {
        s.slot := NODES_SLOT
    }
}

function stakesStorage() pure returns (StakesStorage storage s) {
    assembly {
        s.slot := STAKES_SLOT
    }
}

function objectsStorage() pure returns (ObjectsStorage storage s) {
    assembly {
        s.slot := OBJECTS_SLOT
    }
}

function placementsStorage() pure returns (PlacementsStorage storage s) {
    assembly {
        s.slot := PLACEMENTS_SLOT
    }
}

function disputesStorage() pure returns (DisputesStorage storage s) {
    assembly {
        s.slot := DISPUTES_SLOT
    }
}

function policyStorage() pure returns (PolicyStorage storage s) {
    assembly {
        s.slot := POLICY_SLOT
    }
}

function epochsStorage() pure returns (EpochsStorage storage s) {
    assembly {
        s.slot := EPOCHS_SLOT
    }
}

function pauseStorage() pure returns (PauseStorage storage s) {
    assembly {
        s.slot := PAUSE_SLOT
    }
}

function organisationsStorage() pure returns (OrganisationsStorage storage s) {
    assembly {
        s.slot := ORGANISATIONS_SLOT
    }
}
