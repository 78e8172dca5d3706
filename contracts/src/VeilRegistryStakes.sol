// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Disputes} from "./Disputes.sol";

/// @title The registry's stakes and disputes
/// @notice Only ever reached by the extension's delegatecall: on its own it has no nodes and nobody with a role, so that it takes no
/// ether and changes nothing.
contract VeilRegistryStakes is Disputes {}
