// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Accounts} from "./Accounts.sol";

/// @dev An invariant test whose own `move(seed)` is all that the fuzzer calls. A plain test can then play the same moves and count
/// what they reach.
abstract contract Moves is Accounts {
    struct Target {
        address addr;
        bytes4[] selectors;
    }

    uint256 private entropy;

    function targetContracts() public view returns (address[] memory found) {
        found = new address[](1);
        found[0] = address(this);
    }

    function targetSelectors() public view returns (Target[] memory found) {
        found = new Target[](1);
        found[0] = Target(address(this), new bytes4[](1));
        found[0].selectors[0] = this.move.selector;
    }

    function move(uint256 seed) public {
        entropy = uint256(keccak256(abi.encode(entropy, seed)));
        _move();
    }

    function _move() internal virtual;

    /// @dev A number below `bound` that depends on all seeds so far. The fuzzer repeats its favourite seeds, and these do not repeat.
    function draw(uint256 bound) internal returns (uint256) {
        entropy = uint256(keccak256(abi.encode(entropy)));
        return entropy % bound;
    }
}
