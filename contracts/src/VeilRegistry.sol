// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Proxy} from "@openzeppelin/contracts/proxy/Proxy.sol";
import {UUPSUpgradeable} from "@openzeppelin/contracts/proxy/utils/UUPSUpgradeable.sol";
import {Nodes} from "./Nodes.sol";
import {Objects} from "./Objects.sol";
import {PlacementLog} from "./PlacementLog.sol";
import {Policy} from "./Policy.sol";
import {PauseStorage, StakeTerms, pauseStorage, placementsStorage, stakesStorage} from "./Storage.sol";

/// @title Veil's registry: what strangers who run a cluster together agree on
/// @notice Objects, membership, the placement log and policy, behind a UUPS proxy. Every write is O(1), and every event is
/// in the hash chain of head(). One contract's code is limited to 24,576 bytes: it passes the calls that it does not know
/// to VeilRegistryExtension, from there to VeilRegistryStakes and to VeilRegistryOrganisations. All four use the proxy's storage.
/// Each has the next one's address in its code, so that one upgrade replaces all.
contract VeilRegistry is Nodes, Objects, PlacementLog, Policy, Proxy, UUPSUpgradeable {
    /// @notice May pause once, for PAUSE_MAX_S, and nothing else.
    bytes32 public constant GUARDIAN = keccak256("GUARDIAN");
    uint64 public constant PAUSE_MAX_S = 3 days;

    uint32 private constant UNBOND_PERIOD_S = 7 days;
    uint32 private constant RESOLVE_PERIOD_S = 3 days;
    uint128 private constant DISPUTE_BOND = 0.01 ether;

    event RoleAdminSet(uint64 indexed rv, bytes32 indexed role, bytes32 indexed adminRole, address by);
    event PauseChanged(uint64 indexed rv, bool indexed paused, address indexed by);
    event CodeChanged(uint64 indexed rv, address indexed implementation, address indexed by);

    /// @custom:oz-upgrades-unsafe-allow state-variable-immutable
    address private immutable EXTENSION;

    /// @custom:oz-upgrades-unsafe-allow constructor
    constructor(address extension_) {
        if (extension_.code.length == 0) revert ZeroValue("extension_");
        EXTENSION = extension_;
        _disableInitializers();
    }

    /// @notice Nobody can send ether but to a function that takes it.
    receive() external payable {
        revert PlainEther();
    }

    /// @notice Call this once, through the proxy. `admin` gets the roles and grants them to others. No stake is needed until
    /// setStakeTerms.
    function initialize(address admin) external initializer {
        if (admin == address(0)) revert ZeroValue("admin");
        __AccessControl_init();
        __Pausable_init();
        __EIP712_init("Veil", "1");
        _grantRole(DEFAULT_ADMIN_ROLE, admin);
        _grantRole(NODE_ADMIN, admin);
        _grantRole(POLICY_ADMIN, admin);
        _grantRole(keccak256("KEY_ADMIN"), admin);
        _grantRole(keccak256("ARBITER"), admin);
        _grantRole(GUARDIAN, admin);
        for (uint256 shard = 0; shard < SHARDS; ++shard) placementsStorage().next[shard] = 1;
        stakesStorage().terms = StakeTerms(0, DISPUTE_BOND, UNBOND_PERIOD_S, RESOLVE_PERIOD_S);
    }

    /// @notice Stop writes. A guardian can pause once: the pause ends after PAUSE_MAX_S, and the guardian loses the role
    /// until it is granted again. Leaving, disputes, slashing and withdrawals go on. If the caller also holds
    /// DEFAULT_ADMIN_ROLE, the pause stops those too, lasts until unpause(), and may replace a guardian's.
    function pause() external onlyRole(GUARDIAN) whenNotHalted {
        PauseStorage storage p = pauseStorage();
        if (!hasRole(DEFAULT_ADMIN_ROLE, msg.sender)) {
            _pause();
            p.end = uint64(block.timestamp) + PAUSE_MAX_S;
            _revokeRole(GUARDIAN, msg.sender);
            return;
        }
        if (paused()) _pauseChanged(1);
        else _pause();
        p.end = 0;
        // A pause that begins while the last one still holds dates back continues it.
        if (p.since == 0 || block.timestamp >= p.heldUntil) p.since = uint64(block.timestamp);
    }

    /// @notice Allow writes again. After an administrator's pause, arbiters get one resolve period before any stake is free.
    function unpause() external onlyRole(DEFAULT_ADMIN_ROLE) {
        PauseStorage storage p = pauseStorage();
        if (_halted()) {
            (, uint32 resolve) = _periods();
            p.heldUntil = uint64(block.timestamp) + resolve;
        } else if (!paused()) {
            p.end = 0; // it ended by itself, and can be ended all the same
        }
        _unpause();
    }

    /// @notice Let the holders of `adminRole` grant and revoke `role`, so that a team that owns namespaces can manage its
    /// own members.
    function setRoleAdmin(bytes32 role, bytes32 adminRole) external onlyRole(DEFAULT_ADMIN_ROLE) {
        _setRoleAdmin(role, adminRole);
    }

    /// @notice The address of the contract that gets the calls which VeilRegistry does not know.
    function extension() external view returns (address) {
        return EXTENSION;
    }

    function _implementation() internal view override returns (address) {
        return EXTENSION;
    }

    function _authorizeUpgrade(address code) internal override onlyRole(DEFAULT_ADMIN_ROLE) {
        _record(CodeChanged.selector, _topic(code), _topic(msg.sender), "");
    }

    // What OpenZeppelin keeps is told twice: by its own event, for tools, and by one of the chain, for readers.

    function _setRoleAdmin(bytes32 role, bytes32 adminRole) internal override {
        super._setRoleAdmin(role, adminRole);
        _record(RoleAdminSet.selector, role, adminRole, abi.encode(msg.sender));
    }

    function _pause() internal override {
        super._pause();
        _pauseChanged(1);
    }

    function _unpause() internal override {
        super._unpause();
        _pauseChanged(0);
    }

    function _pauseChanged(uint256 paused_) private {
        _record(PauseChanged.selector, bytes32(paused_), _topic(msg.sender), "");
    }
}
