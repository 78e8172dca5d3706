// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Proxy} from "@openzeppelin/contracts/proxy/Proxy.sol";
import {Access} from "./Access.sol";
import {Epochs} from "./Epochs.sol";
import {Images} from "./Images.sol";
import {Operators} from "./Operators.sol";
import {Turns} from "./Turns.sol";

/// @title What the registry does less often than placing
/// @notice Admission and operators of nodes, key epochs, images, rights in namespaces, turns. Only ever reached by the registry's
/// delegatecall: on its own it has no nodes, no namespaces and nobody with a role, so that it takes no ether and changes nothing.
contract VeilRegistryExtension is Access, Operators, Epochs, Images, Turns, Proxy {
    /// @custom:oz-upgrades-unsafe-allow state-variable-immutable
    address private immutable STAKES;

    /// @custom:oz-upgrades-unsafe-allow constructor
    constructor(address stakes_) {
        if (stakes_.code.length == 0) revert ZeroValue("stakes_");
        STAKES = stakes_;
    }

    /// @notice Nobody can send ether but to a function that takes it.
    receive() external payable {
        revert PlainEther();
    }

    /// @notice The address of the contract that holds the functions for stakes and disputes.
    function stakesExtension() external view returns (address) {
        return STAKES;
    }

    function _implementation() internal view override returns (address) {
        return STAKES;
    }
}
