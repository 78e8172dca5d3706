// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Namespaces} from "../src/Namespaces.sol";
import {Accounts} from "./Accounts.sol";
import {VM, Vm} from "./Fixture.sol";

/// @dev How a namespace changes hands, and what is left of an owner when a namespace has another one, or is created anew.
contract TenureTest is Accounts {
    function _edits(address account) private returns (bool) {
        return tried(account, abi.encodeCall(registry.applyObject, (2, idOf(1), 0, "x", 0)));
    }

    function _names(address by, address owner) private returns (bool) {
        return tried(by, abi.encodeCall(extension.setNamespaceOwner, (SPACE, owner)));
    }

    function _owner() private view returns (address owner) {
        (owner,) = extension.ownerOf(SPACE);
    }

    function test_rights_do_not_come_back_with_an_owner() public {
        VM.prank(OWNER);
        extension.setAccess(SPACE, STRANGER, 7);
        require(gives(OWNER, HONEST), "handed on");
        require(!_edits(STRANGER) && extension.rightsOf(SPACE, STRANGER) == 0, "nothing is left with the new owner");
        require(gives(HONEST, OWNER), "and back");
        require(!_edits(STRANGER) && extension.rightsOf(SPACE, STRANGER) == 0, "nor with the old one");
        VM.prank(OWNER);
        extension.setAccess(SPACE, STRANGER, 7);
        require(_edits(STRANGER) && extension.rightsOf(SPACE, STRANGER) == 7, "until it gives them again");
    }

    function test_rights_do_not_outlive_their_namespace() public {
        VM.startPrank(OWNER);
        extension.setAccess(SPACE, STRANGER, 7);
        registry.deleteObject(1, SPACE_ID, 1);
        registry.applyObject(1, SPACE_ID, 0, "a new one", 0);
        VM.stopPrank();
        require(!_edits(STRANGER), "a new one");
    }

    /// @dev The old owner's nodes received what was sealed for the new one.
    function test_home_nodes_end_with_their_owner() public {
        join(BAD_PEER, LIAR);
        bytes32[] memory homes = new bytes32[](1);
        homes[0] = BAD_PEER;
        VM.prank(OWNER);
        extension.setHomePeers(SPACE, homes);
        require(gives(OWNER, HONEST), "handed on");
        require(extension.homePeersDigest(SPACE) == 0, "the new owner chooses its own");
    }

    function test_an_administrator_recovers_a_namespace_whose_key_is_lost() public {
        VM.prank(OWNER);
        registry.applyObject(2, idOf(1), 0, "runs for ever", 0);
        require(!_names(STRANGER, STRANGER), "strangers do not");
        require(_names(ADMIN, HONEST) && _owner() == OWNER, "an administrator offers too");
        require(_names(HONEST, HONEST), "accepted");
        require(tried(HONEST, abi.encodeCall(registry.deleteObject, (2, idOf(1), 1))), "it has an owner again");
    }

    function test_a_thief_does_not_keep_a_namespace_by_withdrawing_offers() public {
        require(_names(ADMIN, HONEST) && _names(OWNER, OWNER) && !_names(HONEST, HONEST), "the stolen key withdraws the offer");
        require(_names(ADMIN, ADMIN) && _names(ADMIN, HONEST), "the administrator takes the namespace first");
        require(!_names(OWNER, OWNER) && _names(HONEST, HONEST) && _owner() == HONEST, "the stolen key has no say");
    }

    /// @dev Nodes grant host paths by a namespace's owner.
    function test_nobody_becomes_an_owner_without_wanting_it() public {
        require(_names(OWNER, HONEST) && _owner() == OWNER && extension.offeredOwner(SPACE) == HONEST, "only an offer");
        require(!_edits(HONEST) && !_names(STRANGER, HONEST) && !_names(HONEST, STRANGER), "which gives no rights");
        require(_names(HONEST, HONEST) && _owner() == HONEST && extension.offeredOwner(SPACE) == address(0), "accepted");
    }

    function test_an_offer_ends_with_the_next_one_or_with_its_namespace() public {
        VM.prank(OWNER);
        extension.setAccess(SPACE, LIAR, 7);
        require(_names(OWNER, HONEST) && _names(OWNER, STRANGER) && !_names(HONEST, HONEST), "replaced");
        require(_names(OWNER, OWNER) && !_names(STRANGER, STRANGER), "withdrawn");
        require(extension.rightsOf(SPACE, LIAR) == 7, "a withdrawal ends no rights");
        require(_names(OWNER, HONEST) && tried(OWNER, abi.encodeCall(registry.deleteObject, (1, SPACE_ID, 1))), "deleted");
        VM.prank(STRANGER);
        registry.applyObject(1, SPACE_ID, 0, "of another owner", 0);
        require(!_names(HONEST, HONEST), "the offer was of the old namespace");
    }

    function test_a_role_becomes_an_owner_by_one_of_its_holders() public {
        bytes memory call = abi.encodeCall(extension.setNamespaceOwnerRole, (SPACE, "team"));
        VM.prank(ADMIN);
        registry.grantRole("team", HONEST);
        require(!tried(HONEST, call), "not without an offer");
        require(tried(OWNER, call) && _owner() == OWNER && !tried(STRANGER, call), "offered to its holders");
        require(tried(HONEST, call) && _owner() == registry.roleAddress("team"), "accepted");
    }

    /// @dev Readers learn the role from the event.
    function test_a_role_s_address_never_owns_without_its_role() public {
        address team = registry.roleAddress("team");
        VM.prank(ADMIN);
        registry.grantRole("team", HONEST);
        require(_names(OWNER, team) && !_names(HONEST, team) && _owner() == OWNER, "the address alone completes nothing");
        require(tried(HONEST, abi.encodeCall(extension.setNamespaceOwnerRole, (SPACE, "team"))) && _edits(HONEST), "the role does");
        VM.recordLogs();
        require(_names(HONEST, team), "the present owner, by its address");
        Vm.Log memory log = VM.getRecordedLogs()[0];
        require(log.topics[0] == Namespaces.NamespaceOwnerChanged.selector && bytes32(log.data) == "team", "the event has the role");
    }

    function test_strangers_do_not_change_finalizers_of_live_objects() public {
        join(BAD_PEER, LIAR);
        VM.prank(OWNER);
        registry.applyObject(2, idOf(1), 0, "x", 1);
        bytes memory removal = abi.encodeCall(registry.removeFinalizer, (2, idOf(1), 1));
        require(!tried(LIAR, removal), "while it lives");
        VM.prank(OWNER);
        registry.deleteObject(2, idOf(1), 1);
        require(tried(LIAR, removal) && registry.getObject(2, idOf(1)).owner == address(0), "its node cleans up");
    }

    /// @dev Only a Namespace has an id without a name.
    function test_an_object_has_a_name() public {
        require(!tried(OWNER, abi.encodeCall(registry.applyObject, (2, SPACE_ID, 0, "x", 0))), "a Workload without one");
    }
}
