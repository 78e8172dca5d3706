// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {Invitation, InvitationStatus, JoinRequest} from "../src/Invitations.sol";
import {VeilCouncil} from "../src/VeilCouncil.sol";
import {JoinKind, Joiner, VeilRegistryOrganisations} from "../src/VeilRegistryOrganisations.sol";
import {Fixture, VM} from "./Fixture.sol";

/// @dev A cluster of the organisations 1, 2 and 3. A machine's number is its peer and its account's private key.
abstract contract Founded is Fixture {
    VeilRegistryOrganisations internal records;
    VeilCouncil internal council;
    /// @dev The private key of the newest invitation's ticket, and what that invitation admits.
    uint256 internal ticket = 1 << 32;
    JoinKind internal kind;
    bytes32 internal digest;

    function setUp() public {
        deploy(address(this));
        records = VeilRegistryOrganisations(address(registry));
        council = new VeilCouncil(records);
        records.found(address(council), ADMIN, Joiner(JoinKind.Organisation, "first", peer(1), VM.addr(1), new bytes(64)));
        admit(2, JoinKind.Organisation, 1);
        admit(3, JoinKind.Organisation, 1);
    }

    function peer(uint256 machine) internal pure returns (bytes32) {
        return bytes32(machine);
    }

    function by(uint256 machine) internal {
        VM.prank(VM.addr(machine));
    }

    function refused(uint256 machine, bytes4 reason) internal {
        by(machine);
        VM.expectPartialRevert(reason);
    }

    function label() internal view returns (bytes32) {
        return bytes32(abi.encodePacked(uint8(97 + ticket % 26), uint8(97 + ticket / 26 % 26)));
    }

    function invite(JoinKind kind_, uint256 inviter) internal {
        kind = kind_;
        ticket += 1;
        by(inviter);
        council.invite(label(), kind, VM.addr(ticket), uint64(block.timestamp + 1 days));
    }

    function request(bytes32 peerID, uint256 account) internal returns (JoinRequest memory) {
        bytes32 form = keccak256("EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)");
        bytes32 domain = keccak256(abi.encode(form, keccak256("Veil"), keccak256("1"), block.chainid, registry));
        form = keccak256("Join(address ticket,uint8 kind,bytes32 name,bytes32 peerID,address account,bytes proof,string host)");
        bytes memory terms = abi.encode(form, VM.addr(ticket), kind, label());
        bytes memory own = abi.encode(peerID, VM.addr(account), keccak256(new bytes(64)), keccak256("host"));
        digest = keccak256(abi.encodePacked(hex"1901", domain, keccak256(bytes.concat(terms, own))));
        return JoinRequest(peerID, VM.addr(account), new bytes(64), "host", signed(account), signed(ticket));
    }

    function signed(uint256 key) internal view returns (bytes memory) {
        (uint8 v, bytes32 r, bytes32 s) = VM.sign(key, digest);
        return abi.encodePacked(r, s, v);
    }

    function ask(uint256 machine, JoinKind kind_, uint256 inviter) internal {
        invite(kind_, inviter);
        council.relay(VM.addr(ticket), request(peer(machine), machine));
    }

    function approve(uint256 voter) internal {
        by(voter);
        council.approve(VM.addr(ticket), digest);
    }

    /// @dev The inviter approves, and then the next organisations until that is enough.
    function admit(uint256 machine, JoinKind kind_, uint256 inviter) internal {
        ask(machine, kind_, inviter);
        while (status() != InvitationStatus.Admitted) approve(inviter++);
    }

    function status() internal view returns (InvitationStatus) {
        (Invitation memory found,,) = council.getInvitation(VM.addr(ticket));
        return found.status;
    }

    function vote(uint256 voter, bytes memory call) internal {
        by(voter);
        council.vote(address(registry), call, 0);
    }

    function expel(uint256 machine) internal {
        for (uint256 voter = 1; voter <= 2; ++voter) vote(voter, abi.encodeCall(records.expel, (VM.addr(machine))));
    }
}
