// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Proxy} from "@openzeppelin/contracts/proxy/Proxy.sol";
import {Disputes} from "./Disputes.sol";

/// @title The registry's stakes and disputes
/// @notice Only ever reached by the extension's delegatecall: on its own it has no nodes and nobody with a role, so that it takes no
/// ether and changes nothing.
contract VeilRegistryStakes is Disputes, Proxy {
    /// @custom:oz-upgrades-unsafe-allow state-variable-immutable
    address private immutable ORGANISATIONS;

    /// @custom:oz-upgrades-unsafe-allow constructor
    constructor(address organisations_) {
        if (organisations_.code.length == 0) revert ZeroValue("organisations_");
        ORGANISATIONS = organisations_;
    }

    /// @notice Nobody can send ether but to a function that takes it.
    receive() external payable {
        revert PlainEther();
    }

    /// @notice The address of the contract that holds the functions for organisations.
    function organisationsExtension() external view returns (address) {
        return ORGANISATIONS;
    }

    function _implementation() internal view override returns (address) {
        return ORGANISATIONS;
    }
}
