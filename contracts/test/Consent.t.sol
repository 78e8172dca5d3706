// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Admission} from "../src/Admission.sol";
import {NodeStatus} from "../src/Storage.sol";
import {Accounts} from "./Accounts.sol";
import {VM} from "./Fixture.sol";

/// @dev No account becomes a node's operator without a call of its own, and none keeps a peer id from its owner.
contract ConsentTest is Accounts {
    function _names(address by, address operator) private returns (bool) {
        return tried(by, abi.encodeCall(extension.setOperator, (PEER, operator, new bytes(64))));
    }

    function _registers(address by, address operator) private returns (bool) {
        return tried(by, abi.encodeCall(registry.registerNodeWithProof, (PEER, operator, new bytes(64))));
    }

    function _approves() private returns (bool) {
        return tried(ADMIN, abi.encodeCall(extension.approveNode, (PEER)));
    }

    function _operator() private view returns (address) {
        return registry.getNode(PEER).operator;
    }

    // offers

    function test_nobody_becomes_an_operator_without_wanting_it() public {
        join(PEER, LIAR);
        require(_names(LIAR, OWNER) && _operator() == LIAR && extension.offeredOperator(PEER) == OWNER, "only an offer");
        require(!_names(STRANGER, OWNER) && !_names(STRANGER, STRANGER) && !_names(OWNER, STRANGER), "for that account alone");
        require(_names(OWNER, OWNER) && _operator() == OWNER && extension.offeredOperator(PEER) == address(0), "accepted");
    }

    function test_an_offer_is_replaced_or_withdrawn() public {
        join(PEER, HONEST);
        require(_names(HONEST, LIAR) && _names(HONEST, OWNER) && !_names(LIAR, LIAR), "replaced");
        require(_names(HONEST, HONEST) && !_names(OWNER, OWNER), "withdrawn");
        require(registry.tookOverAt(HONEST) == 0, "which is no change of operator");
    }

    /// @dev Else a stolen operator key could leave an offer behind for later.
    function test_an_offer_ends_with_a_change_of_payee_or_operator() public {
        join(PEER, HONEST);
        require(_names(HONEST, LIAR) && tried(HONEST, abi.encodeCall(extension.setPayee, (PEER, OWNER))), "a payee");
        require(!_names(LIAR, LIAR), "ends the offer");
        require(_names(OWNER, LIAR) && _names(OWNER, OWNER) && _operator() == OWNER, "the payee takes the node in one call");
        require(!_names(LIAR, LIAR), "which ends the offer too");
    }

    function test_an_offer_ends_with_its_node() public {
        join(PEER, LIAR);
        require(_names(LIAR, STRANGER) && tried(ADMIN, abi.encodeCall(extension.removeNode, (PEER))), "removed");
        join(PEER, HONEST);
        require(!_names(STRANGER, STRANGER), "the offer was of the old registration");
    }

    // registrations

    function testFuzz_a_node_in_another_s_name_waits_for_that_account(bool proves) public {
        require(_registers(ADMIN, OWNER) && extension.awaitsOperator(PEER), "registered by an administrator");
        VM.prank(ADMIN);
        VM.expectRevert(abi.encodeWithSelector(Admission.NotConfirmed.selector, PEER, OWNER));
        extension.approveNodeOf(PEER, OWNER);
        bytes memory word = abi.encodeCall(registry.publishNodeInfo, (PEER, "info"));
        if (proves) word = abi.encodeCall(registry.proveNode, (PEER, new bytes(64)));
        require(!tried(ADMIN, word) && !_approves(), "no other account agrees for it");
        require(tried(OWNER, word) && _approves(), "its own word");
    }

    function test_a_registration_does_not_inherit_the_wait_of_the_last_one() public {
        require(_registers(ADMIN, OWNER) && becomes(OWNER, PEER, NodeStatus.Gone), "declined");
        require(_registers(HONEST, HONEST) && _approves(), "an operator's own registration");
    }

    function test_a_squatter_does_not_hold_a_peer() public {
        require(_registers(LIAR, LIAR) && !_registers(HONEST, HONEST), "the squatter is first");
        require(tried(LIAR, 1 ether, abi.encodeCall(stakes.stake, (PEER))), "with a stake");
        require(tried(LIAR, abi.encodeCall(extension.setPayee, (PEER, STRANGER))), "and a payee");
        bytes memory reassign = abi.encodeCall(extension.reassignNode, (PEER, HONEST));
        require(!tried(HONEST, reassign) && tried(ADMIN, reassign), "an administrator decides");
        require(!_registers(LIAR, LIAR) && !_approves(), "there is no gap, and no approval without a proof");
        require(stakes.creditOf(STRANGER) == 1 ether && extension.payeeOf(PEER) == address(0), "nothing of the squatter stays");
        require(tried(HONEST, abi.encodeCall(registry.proveNode, (PEER, new bytes(64)))) && _approves(), "the owner joins");
        require(!tried(ADMIN, abi.encodeCall(extension.reassignNode, (PEER, LIAR))), "a member is not reassigned");
    }

    function test_a_squatter_does_not_make_the_reassignment_fail_by_withdrawing() public {
        require(_registers(LIAR, LIAR) && becomes(LIAR, PEER, NodeStatus.Gone), "just before");
        require(tried(ADMIN, abi.encodeCall(extension.reassignNode, (PEER, HONEST))) && _operator() == HONEST, "reassigned");
    }
}
