// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {ERC1967Proxy} from "@openzeppelin/contracts/proxy/ERC1967/ERC1967Proxy.sol";
import {VeilRegistry} from "../src/VeilRegistry.sol";
import {VeilRegistryExtension} from "../src/VeilRegistryExtension.sol";
import {VeilRegistryOrganisations} from "../src/VeilRegistryOrganisations.sol";
import {VeilRegistryStakes} from "../src/VeilRegistryStakes.sol";
import {EpochParts} from "../src/Storage.sol";

/// @dev forge's cheat codes, those that are used here.
interface Vm {
    struct Log {
        bytes32[] topics;
        bytes data;
        address emitter;
    }

    function prank(address sender) external;
    function startPrank(address sender) external;
    function stopPrank() external;
    function deal(address account, uint256 balance) external;
    function store(address target, bytes32 slot, bytes32 value) external;
    function warp(uint256 timestamp) external;
    function assume(bool condition) external;
    function expectRevert(bytes4 selector) external;
    function expectPartialRevert(bytes4 selector) external;
    function expectRevert(bytes calldata data) external;
    function recordLogs() external;
    function getRecordedLogs() external returns (Log[] memory);
    function snapshotState() external returns (uint256 id);
    function revertToState(uint256 id) external returns (bool done);
    function addr(uint256 key) external pure returns (address);
    function sign(uint256 key, bytes32 digest) external pure returns (uint8 v, bytes32 r, bytes32 s);
}

Vm constant VM = Vm(address(uint160(uint256(keccak256("hevm cheat code")))));

/// @dev A registry behind its proxy; the three names are one address.
abstract contract Fixture {
    // forge finds tests by this.
    bool public IS_TEST = true;

    VeilRegistry internal registry;
    VeilRegistryExtension internal extension;
    VeilRegistryStakes internal stakes;
    address internal constant ADMIN = address(0xAD);
    bytes16 internal constant SPACE = bytes16(uint128(0x5));
    bytes32 internal constant SPACE_ID = bytes32(SPACE);

    function deploy(address admin) internal {
        bytes memory call = abi.encodeCall(VeilRegistry.initialize, (admin));
        registry = VeilRegistry(payable(address(new ERC1967Proxy(newCode(), call))));
        extension = VeilRegistryExtension(payable(address(registry)));
        stakes = VeilRegistryStakes(payable(address(registry)));
    }

    /// @dev All four contracts, as an upgrade takes them.
    function newCode() internal returns (address) {
        return address(new VeilRegistry(newExtension()));
    }

    function newExtension() internal returns (address) {
        return address(new VeilRegistryExtension(address(new VeilRegistryStakes(address(new VeilRegistryOrganisations())))));
    }

    function idOf(uint256 name) internal pure returns (bytes32) {
        return SPACE_ID | bytes32(uint256(uint128(name)));
    }

    /// @dev Registered, proven and approved.
    function join(bytes32 peerID, address operator) internal {
        VM.prank(operator);
        registry.registerNodeWithProof(peerID, operator, new bytes(64));
        VM.prank(ADMIN);
        extension.approveNode(peerID);
    }

    function parts() internal pure returns (EpochParts memory) {
        return EpochParts(bytes32("key"), bytes32("evaluation"), bytes32("circuits"), bytes32("committee"), 3, 2);
    }
}
