// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Application} from "../src/Objects.sol";
import {VeilRegistry} from "../src/VeilRegistry.sol";
import {EpochParts, NodeStatus, Record, StakeTerms} from "../src/Storage.sol";
import {VM} from "./Fixture.sol";
import {Watched} from "./Watched.sol";

/// @dev What forge calls at random: a few accounts, nodes, objects and epochs, so that calls meet.
contract Actor is Watched {
    uint64 private constant TURN_S = 120;
    /// @dev Whose turns there are, by what was asked for.
    mapping(uint8 shard => mapping(uint64 turn => address)) private turns;
    mapping(uint8 shard => uint64) private lastTurn;
    /// @dev An append in another organisation's turn.
    bool public outOfTurn;
    /// @dev When a guardian paused last, 0 when an administrator did or ended it.
    uint256 public guarded;

    constructor(VeilRegistry registry_, address admin_) Watched(registry_, admin_) {}

    function applyObject(uint256 who, uint256 which, uint256 how, bytes calldata envelope) external {
        (bytes32 id, uint8 kind) = object(which);
        bytes memory content = envelope.length > 512 ? envelope[:512] : envelope;
        uint48 last = registry.getObject(kind, id).generation;
        if (!_do(writer(who, id), 0, _applying(kind, id, how, content))) return;
        envelopeOf[id] = keccak256(content);
        if (registry.getObject(kind, id).generation != last + 1) wentBack = true;
    }

    /// @dev Sometimes with a generation that is not so, sometimes with finalizers.
    function _applying(uint8 kind, bytes32 id, uint256 how, bytes memory content) private view returns (bytes memory) {
        Record memory r = registry.getObject(kind, id);
        uint48 expected = (r.owner == address(0) ? 0 : r.generation) + (how % 5 == 0 ? 1 : 0);
        uint16 finalizers = how % 8 < 6 ? 0 : uint16(how / 8 % 4);
        return abi.encodeCall(registry.applyObject, (kind, id, expected, content, finalizers));
    }

    /// @dev Two objects in one transaction, perhaps the same one.
    function applyObjects(uint256 who, uint256 which, uint256 other, bytes calldata envelope) external {
        Application[] memory objects = new Application[](2);
        bytes memory content = envelope.length > 512 ? envelope[:512] : envelope;
        for (uint256 i = 0; i < 2; ++i) {
            (bytes32 id, uint8 kind) = object(i == 0 ? which : other);
            Record memory r = registry.getObject(kind, id);
            objects[i] = Application(kind, id, r.owner == address(0) ? 0 : r.generation, content, 0);
        }
        uint64 before = rv;
        if (!_do(writer(who, objects[0].id), 0, abi.encodeCall(registry.applyObjects, (objects)))) return;
        if (rv == before) return;
        for (uint256 i = 0; i < 2; ++i) {
            if (registry.getObject(objects[i].kind, objects[i].id).digest == keccak256(content)) {
                envelopeOf[objects[i].id] = keccak256(content);
            }
        }
    }

    function deleteObject(uint256 who, uint256 which) external {
        (bytes32 id, uint8 kind) = object(which);
        _do(writer(who, id), 0, abi.encodeCall(registry.deleteObject, (kind, id, registry.getObject(kind, id).generation)));
    }

    function removeFinalizer(uint256 who, uint256 which, uint16 mask) external {
        (bytes32 id, uint8 kind) = object(which);
        _do(writer(who, id), 0, abi.encodeCall(registry.removeFinalizer, (kind, id, mask)));
    }

    /// @dev Deleted and made again by its owner in one go: separate calls seldom meet.
    function makeAgain(uint256 which, bytes calldata envelope) external {
        this.deleteObject(1, which);
        this.applyObject(1, which, 1, envelope);
    }

    function setAccess(uint256 who, uint256 which, uint256 whom, uint8 rights) external {
        (bytes32 id,) = object(which);
        _do(account(who), 0, abi.encodeCall(extension.setAccess, (bytes16(id), account(whom), rights % 8)));
    }

    function setNamespaceOwner(uint256 who, uint256 which, uint256 whom) external {
        (bytes32 id,) = object(which);
        _offer(account(who), whom, abi.encodeCall(extension.setNamespaceOwner, (bytes16(id), account(whom))));
    }

    /// @dev The named account mostly accepts.
    function _offer(address from, uint256 whom, bytes memory call) private {
        if (_do(from, 0, call) && whom / ACCOUNTS % 4 != 1) _do(account(whom), 0, call);
    }

    function join(uint256 who, uint256 which) external {
        bytes memory call = abi.encodeCall(registry.registerNodeWithProof, (peer(which), account(who), new bytes(64)));
        if (_do(account(who), 0, call)) _do(admin, 0, abi.encodeCall(extension.approveNode, (peer(which))));
    }

    function setStatus(uint256 who, uint256 which, uint8 status) external {
        bool byOwner = who % 4 != 0;
        address from = byOwner ? registry.getNode(peer(which)).operator : account(who);
        _do(from, 0, abi.encodeCall(extension.setNodeStatus, (peer(which), NodeStatus(status % 6))));
    }

    function removeNode(uint256 which) external {
        _do(admin, 0, abi.encodeCall(extension.removeNode, (peer(which))));
    }

    function reassignNode(uint256 which, uint256 whom) external {
        if (!_do(admin, 0, abi.encodeCall(extension.reassignNode, (peer(which), account(whom))))) return;
        _do(account(whom), 0, abi.encodeCall(registry.proveNode, (peer(which), new bytes(64))));
        _do(admin, 0, abi.encodeCall(extension.approveNode, (peer(which))));
    }

    function stake(uint256 who, uint256 which, uint64 amount) external {
        address from = account(who);
        VM.deal(from, amount);
        if (_do(from, amount, abi.encodeCall(stakes.stake, (peer(which))))) received += amount;
    }

    function slash(uint256 which, uint64 amount) external {
        _do(admin, 0, abi.encodeCall(stakes.slash, (peer(which), amount, "reason")));
    }

    function payPool(uint256 whom, uint64 amount) external {
        uint256 pool = stakes.slashedPool();
        _do(admin, 0, abi.encodeCall(stakes.payPool, (account(whom), pool == 0 ? 0 : amount % (pool + 1))));
    }

    function withdraw(uint256 who) external {
        address to = address(0xFFFF);
        uint256 before = to.balance;
        _do(account(who), 0, abi.encodeCall(stakes.withdraw, (payable(to))));
        returned += to.balance - before;
    }

    function setTerms(uint64 minStake, uint32 period) external {
        StakeTerms memory terms = StakeTerms(minStake % 1000, 10, period % 1000, period % 100);
        _do(admin, 0, abi.encodeCall(stakes.setStakeTerms, (terms)));
    }

    function append(uint256 who, uint8 shard, bool stale) external {
        shard %= 16;
        uint64 seq = registry.placementSequence(shard) + (stale ? 2 : 1);
        if (_do(account(who), 0, abi.encodeCall(registry.appendPlacements, (shard, seq, "root", 1, "data")))) {
            appended[shard] += 1;
            address holder = turns[shard][uint64(block.timestamp) / TURN_S];
            (, uint32 own) = registry.memberCount(holder);
            if (own != 0 && registry.organisationOf(holder) != registry.organisationOf(account(who))) outOfTurn = true;
        }
    }

    function takeTurn(uint256 who, uint8 shard) public {
        shard %= 16;
        if (!_do(account(who), 0, abi.encodeCall(extension.takeTurn, (shard)))) return;
        uint64 present = uint64(block.timestamp) / TURN_S;
        lastTurn[shard] = (lastTurn[shard] > present ? lastTurn[shard] : present) + 1;
        turns[shard][lastTurn[shard]] = account(who);
    }

    /// @dev Two want the same turn, and then the same sequence.
    function contend(uint256 who, uint256 other, uint8 shard) external {
        takeTurn(who, shard);
        takeTurn(other, shard);
        VM.warp(block.timestamp + TURN_S);
        this.append(other, shard, false);
        this.append(who, shard, false);
    }

    function setPayee(uint256 who, uint256 which, uint256 whom) external {
        address payee = extension.payeeOf(peer(which));
        address from = who % 4 == 0 ? account(who / 4) : payee == address(0) ? registry.getNode(peer(which)).operator : payee;
        _do(from, 0, abi.encodeCall(extension.setPayee, (peer(which), account(whom))));
    }

    function setOperator(uint256 which, uint256 whom) external {
        address payee = extension.payeeOf(peer(which));
        address from = payee == address(0) ? registry.getNode(peer(which)).operator : payee;
        _offer(from, whom, abi.encodeCall(extension.setOperator, (peer(which), account(whom), new bytes(64))));
    }

    function dispute(uint256 who, uint256 which, uint8 note, uint64 bond) external {
        bytes32 subject = bytes32(uint256(note % 3 + 1));
        _do(account(who), 0, abi.encodeCall(registry.anchorDeployment, (subject)));
        address from = account(who);
        VM.deal(from, bond);
        bytes memory call = abi.encodeCall(stakes.disputeDeployment, (subject, peer(which), "evidence"));
        if (_do(from, bond, call)) {
            received += bond;
            disputes.push(stakes.disputeId(stakes.noteSubject(subject), peer(which)));
        }
    }

    function resolve(uint256 which, bool upheld, uint64 cut) external {
        if (disputes.length == 0) return;
        bytes32 id = disputes[which % disputes.length];
        _do(admin, 0, abi.encodeCall(stakes.resolveDispute, (id, upheld, cut, "reasons")));
    }

    function addEvidence(uint256 who, uint256 which) external {
        if (disputes.length == 0) return;
        _do(account(who), 0, abi.encodeCall(stakes.addEvidence, (disputes[which % disputes.length], "more")));
    }

    function lapse(uint256 which) external {
        if (disputes.length == 0) return;
        _do(account(which), 0, abi.encodeCall(stakes.lapseDispute, (disputes[which % disputes.length])));
    }

    function publishEpoch() external {
        EpochParts memory parts = EpochParts("key", "evaluation", "circuits", "committee", 3, 2);
        if (lastEpoch >= 12) return;
        if (_do(admin, 0, abi.encodeCall(extension.publishEpoch, (lastEpoch + 1, "digest", parts)))) lastEpoch += 1;
    }

    function activateEpoch(uint64 which) external {
        _do(admin, 0, abi.encodeCall(extension.activateEpoch, (which % 12 + 1)));
    }

    function retireEpoch(uint64 which) external {
        _do(admin, 0, abi.encodeCall(extension.retireEpoch, (which % 12 + 1)));
    }

    function setLimits(uint32 limit, bool restricted) external {
        _do(admin, 0, abi.encodeCall(extension.setDecisionLimit, (bytes16(0), limit)));
        _do(admin, 0, abi.encodeCall(extension.setRestricted, (restricted && limit % 8 == 0)));
    }

    function setImages(bytes32 root, bytes calldata policy) external {
        _do(admin, 0, abi.encodeCall(extension.setImageRoot, (root, "list")));
        _do(admin, 0, abi.encodeCall(registry.setClusterPolicy, (policy)));
    }

    function setRole(uint256 whom, uint8 which, bool held) external {
        bytes32 role = which % 3 == 0 ? registry.REQUESTER() : bytes32(uint256(which % 3));
        address to = account(whom);
        _free(held ? abi.encodeCall(registry.grantRole, (role, to)) : abi.encodeCall(registry.revokeRole, (role, to)));
        if (which % 8 == 0) _free(abi.encodeCall(registry.setRoleAdmin, (role, bytes32(uint256(which)))));
        if (which % 8 == 0) _free(abi.encodeCall(registry.setRoleAdmin, (role, 0)));
    }

    function pass(uint16 time) external {
        VM.warp(block.timestamp + time);
    }

    /// @dev Rarely paused, and not for long, so that things happen.
    function pause(uint8 chance) external {
        if (registry.paused()) _free(abi.encodeCall(registry.unpause, ()));
        else if (chance % 4 == 0) _free(abi.encodeCall(registry.pause, ()));
        else return;
        guarded = 0;
    }

    /// @dev A node leaves, and the registry is paused until its date has passed: separate calls seldom meet.
    function leaveOverAPause(uint256 which) external {
        address operator = registry.getNode(peer(which)).operator;
        if (!_do(operator, 0, abi.encodeCall(extension.setNodeStatus, (peer(which), NodeStatus.Leaving))) || registry.paused()) return;
        _free(abi.encodeCall(registry.pause, ()));
        VM.warp(stakes.stakeOf(peer(which)).unbondAt + 1);
        _free(abi.encodeCall(registry.unpause, ()));
        guarded = 0;
        _do(operator, 0, abi.encodeCall(extension.setNodeStatus, (peer(which), NodeStatus.Gone)));
    }

    /// @dev A guardian that was just made one pauses; it can do so once.
    function guard(uint256 who, uint8 chance) external {
        if (chance % 8 != 0 || registry.paused()) return;
        _free(abi.encodeCall(registry.grantRole, (registry.GUARDIAN(), account(who))));
        guarded = block.timestamp;
        require(_do(account(who), 0, abi.encodeCall(registry.pause, ())), "a guardian may pause");
        require(!_do(account(who), 0, abi.encodeCall(registry.pause, ())), "and once");
        if (chance % 16 == 0) VM.warp(block.timestamp + registry.PAUSE_MAX_S());
    }
}
