// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {IAccessControl} from "@openzeppelin/contracts/access/IAccessControl.sol";
import {PausableUpgradeable} from "@openzeppelin/contracts-upgradeable/utils/PausableUpgradeable.sol";
import {Roster} from "../src/Roster.sol";
import {VeilRegistry} from "../src/VeilRegistry.sol";
import {VeilRegistryExtension} from "../src/VeilRegistryExtension.sol";
import {VeilRegistryStakes} from "../src/VeilRegistryStakes.sol";
import {Bond, NodeStatus} from "../src/Storage.sol";
import {VM, Vm} from "./Fixture.sol";

/// @dev How calls are made, and what was seen of them from outside (events, amounts that moved, envelopes): the invariants compare
/// that with what the registry says.
abstract contract Watched {
    VeilRegistry internal immutable registry;
    VeilRegistryExtension internal immutable extension;
    VeilRegistryStakes internal immutable stakes;
    address internal immutable admin;

    uint256 public constant ACCOUNTS = 4;
    uint256 public constant PEERS = 2;
    uint256 public constant NAMES = 3;
    bytes32[] public disputes;
    uint256 public received;
    uint256 public returned;

    /// @dev The chain over the events that were seen, as a reader folds it.
    uint64 public rv;
    bytes24 public acc;
    bool public gap;
    /// @dev Events of OpenZeppelin about roles and pauses, less those of the registry that say the same in the chain.
    int256 public untold;

    mapping(bytes32 id => bytes32) public envelopeOf;
    mapping(bytes32 id => uint48) public generationOf;
    bool public wentBack;

    /// @dev Writes that succeeded though a pause stops them.
    uint256 public slipped;
    /// @dev A stake that went while it was liable.
    bool public freed;
    uint64 public lastEpoch;
    uint64[16] public appended;

    /// @dev Logs are recorded from before the registry was there: its chain begins with the roles of its administrator.
    constructor(VeilRegistry registry_, address admin_) {
        registry = registry_;
        extension = VeilRegistryExtension(payable(address(registry_)));
        stakes = VeilRegistryStakes(payable(address(registry_)));
        admin = admin_;
        _watch();
    }

    function account(uint256 seed) public pure returns (address) {
        return address(uint160(0xA000 + seed % ACCOUNTS));
    }

    function peer(uint256 seed) public pure returns (bytes32) {
        return bytes32(0xBEE0 + seed % PEERS);
    }

    /// @dev Two namespaces; name 0 is the Namespace itself.
    function object(uint256 seed) public pure returns (bytes32 id, uint8 kind) {
        uint256 name = seed % NAMES;
        return (bytes32(uint256(1 + seed / NAMES % 2) << 128 | name), name == 0 ? 1 : 2);
    }

    /// @dev Mostly the owner of the namespace, so that things happen.
    function writer(uint256 who, bytes32 id) internal view returns (address) {
        address owner = registry.getObject(1, bytes32(bytes16(id))).owner;
        return who % 4 == 0 || owner == address(0) ? account(who / 4) : owner;
    }

    function _do(address from, uint256 value, bytes memory call) internal returns (bool done) {
        bool paused = _stopped(call);
        bool[PEERS] memory liable = _liable();
        VM.prank(from);
        (done,) = address(registry).call{value: value}(call);
        for (uint256 i = 0; i < PEERS; ++i) {
            if (liable[i] && registry.getNode(peer(i)).status == NodeStatus.None) freed = true;
        }
        if (value != 0 && !done) VM.deal(from, 0);
        if (done && paused) slipped += 1;
        // forge also records the events of a call that reverted, which no chain keeps.
        if (!done) VM.getRecordedLogs();
        _watch();
    }

    /// @dev Whether a pause has to refuse `call`: an administrator's refuses all, a guardian's all but leaving and what holds a leaver
    /// to account.
    function _stopped(bytes memory call) private view returns (bool) {
        if (!registry.paused()) return false;
        (uint64 end,) = stakes.pauseEnd();
        if (end == 0) return true;
        bytes4 name = bytes4(call);
        if (name == extension.setNodeStatus.selector) return uint8(call[call.length - 1]) < uint8(NodeStatus.Leaving);
        return name != stakes.slash.selector && name != stakes.withdraw.selector && name != stakes.disputeDeployment.selector
            && name != stakes.addEvidence.selector && name != stakes.resolveDispute.selector && name != stakes.lapseDispute.selector;
    }

    /// @dev Whose stake has to stay: members', the accused's, and of those that leave until the date that they were given and the time
    /// of a pause was made up for.
    function _liable() private view returns (bool[PEERS] memory found) {
        (, uint64 heldUntil) = stakes.pauseEnd();
        for (uint256 i = 0; i < PEERS; ++i) {
            Bond memory b = stakes.stakeOf(peer(i));
            NodeStatus status = registry.getNode(peer(i)).status;
            bool leaves = status == NodeStatus.Leaving && block.timestamp >= b.unbondAt && block.timestamp >= heldUntil;
            found[i] = b.disputes != 0 || (b.amount != 0 && status != NodeStatus.Pending && !leaves);
        }
    }

    /// @dev What an administrator may do at any time, paused or not.
    function _free(bytes memory call) internal {
        VM.prank(admin);
        (bool done,) = address(registry).call(call);
        require(done, "an administrator may");
        _watch();
    }

    /// @dev Fold what was logged, as HeadChain.sol says.
    function _watch() private {
        Vm.Log[] memory logs = VM.getRecordedLogs();
        for (uint256 i = 0; i < logs.length; ++i) {
            bytes32[] memory t = logs[i].topics;
            if (logs[i].emitter != address(registry)) continue;
            if (_foreign(t[0])) untold += 1;
            if (_tellsTheSame(t[0])) untold -= 1;
            if (t.length != 4 || _foreign(t[0])) continue;
            rv += 1;
            if (uint256(t[1]) != rv) gap = true;
            acc = bytes24(keccak256(abi.encode(acc, rv, t[0], t[2], t[3], keccak256(logs[i].data))));
        }
        _watchGenerations();
    }

    function _foreign(bytes32 topic) private pure returns (bool) {
        return topic == IAccessControl.RoleGranted.selector || topic == IAccessControl.RoleRevoked.selector
            || topic == IAccessControl.RoleAdminChanged.selector || topic == PausableUpgradeable.Paused.selector
            || topic == PausableUpgradeable.Unpaused.selector;
    }

    function _tellsTheSame(bytes32 topic) private pure returns (bool) {
        return topic == Roster.RoleChanged.selector || topic == VeilRegistry.RoleAdminSet.selector
            || topic == VeilRegistry.PauseChanged.selector;
    }

    function _watchGenerations() private {
        for (uint256 name = 0; name < 2 * NAMES; ++name) {
            (bytes32 id, uint8 kind) = object(name);
            uint48 generation = registry.getObject(kind, id).generation;
            if (generation < generationOf[id] || generation > generationOf[id] + 1) wentBack = true;
            generationOf[id] = generation;
        }
    }
}
