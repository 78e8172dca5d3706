// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Application} from "../src/Objects.sol";
import {Accounts} from "./Accounts.sol";
import {VM} from "./Fixture.sol";

/// @dev applyObjects against applyObject one by one: the same events, refusals and objects.
contract BatchTest is Accounts {
    function _some(uint256 seed, uint256 count) private pure returns (Application[] memory found) {
        found = new Application[](count);
        for (uint256 i = 0; i < count; ++i) {
            seed = uint256(keccak256(abi.encode(seed, i)));
            uint8 kind = uint8(seed % 12);
            bytes32 id = kind == 1 ? bytes32(bytes16(uint128(seed >> 8) % 3 + 5)) : idOf(uint256(uint8(seed >> 16)) % 4);
            bytes memory envelope = new bytes(uint16(seed >> 32) % 600);
            for (uint256 j = 0; j < envelope.length; j += 7) envelope[j] = bytes1(uint8(seed >> (j % 200)));
            found[i] = Application(kind, id, uint48(uint8(seed >> 64) % 4), envelope, uint16(seed >> 72));
        }
    }

    function testFuzz_any_objects_at_once_are_as_one_by_one(uint256 seed, uint8 count, bool owner) public {
        Application[] memory all = _some(seed, count % 20);
        address by = owner ? OWNER : STRANGER;
        uint256 state = VM.snapshotState();
        bytes[] memory told = new bytes[](all.length);
        for (uint256 i = 0; i < all.length; ++i) {
            Application memory a = all[i];
            VM.prank(by);
            (bool done, bytes memory answer) =
                address(registry).call(abi.encodeCall(registry.applyObject, (a.kind, a.id, a.expectedGeneration, a.envelope, a.finalizers)));
            if (!done) told[i] = answer;
        }
        (uint64 rv, bytes24 acc) = registry.head();
        VM.revertToState(state);
        VM.prank(by);
        bytes[] memory refusals = registry.applyObjects(all);
        require(keccak256(abi.encode(refusals)) == keccak256(abi.encode(told)), "other refusals");
        (uint64 rvNow, bytes24 accNow) = registry.head();
        require(rv == rvNow && acc == accNow, "other events");
    }

    /// @dev With too little gas nothing happens, never a part of it.
    function testFuzz_any_gas_applies_all_or_nothing(uint256 seed, uint32 gas_) public {
        Application[] memory all = _some(seed, 12);
        (uint64 rv,) = registry.head();
        uint256 state = VM.snapshotState();
        VM.prank(OWNER);
        bytes[] memory wanted = registry.applyObjects(all);
        (uint64 rvAll, bytes24 accAll) = registry.head();
        VM.revertToState(state);
        VM.prank(OWNER);
        (bool done, bytes memory answer) =
            address(registry).call{gas: 30_000 + gas_ % 1_500_000}(abi.encodeCall(registry.applyObjects, (all)));
        (uint64 rvNow, bytes24 accNow) = registry.head();
        if (!done) require(rvNow == rv, "a part");
        else require(rvNow == rvAll && accNow == accAll && keccak256(answer) == keccak256(abi.encode(wanted)), "another part");
    }
}
