// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {VeilChannel} from "../src/VeilChannel.sol";
import {VM} from "./Fixture.sol";
import {Moves} from "./Moves.sol";

/// @dev Nodes and a namespace change hands between eight accounts. The test keeps its own record of who belongs to which
/// organisation. No organisation gains turns, signers or anchors that way, and no account gets anything without its own call.
contract HandOverInvariantTest is Moves {
    uint256 private constant ACCOUNTS = 8;
    uint256 private constant NODES = 6;
    uint32 private constant SPACING_S = 60;
    /// @dev What an anchor costs: one node held for this long, or two for half as long.
    uint256 private constant ANCHOR_S = SPACING_S * NODES;
    bytes32 private constant TEAM = keccak256("TEAM");

    VeilChannel private channel;
    /// @dev Ascending by address, as markDown takes its signers.
    address[ACCOUNTS] private accounts;
    mapping(address account => uint256) private keyOf;
    address[NODES] private operatorOf;
    mapping(address account => uint256) private held;
    mapping(address account => address) private organisationOf;
    mapping(address organisation => uint256) private turnEnd;
    /// @dev For how many seconds an account has held nodes since its last anchor, summed over the nodes.
    mapping(address account => uint256) private earnedS;
    uint64 private incarnation;
    /// @dev The rule that was broken, empty for none.
    string private broken;

    enum Seen {
        HandOver,
        Turn,
        DownMark,
        Anchor,
        NewOwner
    }

    uint256[5] private seen;

    function setUp() public override {
        super.setUp();
        channel = new VeilChannel(registry, SPACING_S);
        for (uint256 i = 0; i < ACCOUNTS; ++i) {
            address account = VM.addr(i + 1);
            keyOf[account] = i + 1;
            uint256 j = i;
            for (; j > 0 && accounts[j - 1] > account; --j) accounts[j] = accounts[j - 1];
            accounts[j] = account;
        }
        for (uint256 n = 0; n < NODES; ++n) _admit(n, accounts[n < 3 ? 0 : n]);
        require(tried(ADMIN, abi.encodeCall(registry.grantRole, (TEAM, accounts[1]))) && gives(OWNER, accounts[0]));
    }

    function invariant_handing_over_gains_nothing_and_needs_consent() public view {
        require(bytes(broken).length == 0, broken);
        uint256 organisations = 0;
        for (uint256 i = 0; i < ACCOUNTS; ++i) {
            address account = accounts[i];
            (uint32 all, uint32 own) = registry.memberCount(account);
            require(all == NODES && own == held[account], "members equal a recount");
            require(own == 0 || registry.organisationOf(account) == organisationOf[account], "organisations are inherited");
            if (_hasMembers(account)) organisations += 1;
        }
        require(registry.downSigners() == (organisations < 4 ? organisations / 2 + 1 : 3), "organisations equal a recount");
    }

    function test_an_account_that_hands_a_node_on_waits_as_long_as_its_other_nodes_need() public {
        _handOver(0, accounts[1]);
        _handOver(1, accounts[1]);
        _pass(ANCHOR_S / 2);
        require(_anchor(accounts[1]));
        _handOver(1, accounts[2]);
        _pass(ANCHOR_S - 1);
        require(!_anchor(accounts[1]), "one node is worth one anchor");
        _pass(1);
        require(_anchor(accounts[1]));
    }

    function test_the_moves_reach_hand_overs_turns_down_marks_anchors_and_new_owners() public {
        for (uint256 i = 0; i < 128; ++i) move(i);
        for (uint256 i = 0; i < seen.length; ++i) require(seen[i] != 0);
    }

    function peer(uint256 n) private pure returns (bytes32) {
        return bytes32(0xBEE0 + n);
    }

    function _move() internal override {
        uint256 kind = draw(16);
        uint256 n = draw(NODES);
        address any = accounts[draw(ACCOUNTS)];
        if (kind < 3) _handOver(n, any);
        else if (kind == 3) _setOperator(draw(2) == 0 ? _keeper(n) : accounts[draw(ACCOUNTS)], n, any);
        else if (kind == 4) _setOperator(any, n, any);
        else if (kind == 5) tried(_keeper(n), abi.encodeCall(extension.setPayee, (peer(n), any)));
        else if (kind == 6) _replace(n, any);
        else if (kind < 9) _takeTurn(operatorOf[n]);
        else if (kind == 9) _markDown(n);
        else if (kind < 12) _nameOwner(any);
        else _pass(draw(ANCHOR_S / 2));
        for (uint256 i = 0; i < ACCOUNTS; ++i) {
            if (held[accounts[i]] != 0) _anchor(accounts[i]);
        }
    }

    function _pass(uint256 seconds_) private {
        VM.warp(block.timestamp + seconds_);
        for (uint256 n = 0; n < NODES; ++n) earnedS[operatorOf[n]] += seconds_;
    }

    function _keeper(uint256 n) private view returns (address) {
        address payee = extension.payeeOf(peer(n));
        return payee == address(0) ? operatorOf[n] : payee;
    }

    function _handOver(uint256 n, address to) private {
        _setOperator(_keeper(n), n, to);
        _setOperator(to, n, to);
    }

    function _setOperator(address by, uint256 n, address to) private {
        bool may = by == _keeper(n) || by == extension.offeredOperator(peer(n));
        tried(by, abi.encodeCall(extension.setOperator, (peer(n), to, new bytes(64))));
        address former = operatorOf[n];
        address present = registry.getNode(peer(n)).operator;
        if (present == former) return;
        if (present != by || !may) broken = "both sides agree to a new operator";
        held[former] -= 1;
        _gets(present, n, organisationOf[former]);
        seen[uint256(Seen.HandOver)] += 1;
    }

    function _gets(address account, uint256 n, address organisation) private {
        if (held[account] == 0) organisationOf[account] = organisation;
        held[account] += 1;
        operatorOf[n] = account;
    }

    /// @dev NODE_ADMIN removes a node and admits it for `to`. An administrator's decision may be worth one anchor to either account.
    function _replace(uint256 n, address to) private {
        require(tried(ADMIN, abi.encodeCall(extension.removeNode, (peer(n)))));
        held[operatorOf[n]] -= 1;
        earnedS[operatorOf[n]] += ANCHOR_S;
        _admit(n, to);
    }

    function _admit(uint256 n, address to) private {
        bytes memory approve = abi.encodeCall(extension.approveNode, (peer(n)));
        require(tried(ADMIN, abi.encodeCall(registry.registerNodeWithProof, (peer(n), to, new bytes(64)))));
        if (tried(ADMIN, approve)) broken = "an operator agrees to a node in its name";
        else require(tried(to, abi.encodeCall(registry.publishNodeInfo, (peer(n), "info"))) && tried(ADMIN, approve));
        _gets(to, n, to);
        earnedS[to] += ANCHOR_S;
    }

    function _takeTurn(address by) private {
        VM.prank(by);
        try extension.takeTurn(0) returns (uint64 from) {
            if (block.timestamp < turnEnd[organisationOf[by]]) broken = "an organisation has one turn ahead";
            turnEnd[organisationOf[by]] = from + extension.TURN_S();
            seen[uint256(Seen.Turn)] += 1;
        } catch {}
    }

    /// @dev As many operators sign as the registry asks for, whichever organisations they belong to.
    function _markDown(uint256 n) private {
        bytes[] memory signatures = new bytes[](registry.downSigners());
        bytes32 digest = _downDigest(peer(n), ++incarnation);
        uint256 count = 0;
        address[] memory signed = new address[](signatures.length);
        bool twice = false;
        for (uint256 i = 0; i < ACCOUNTS && count < signatures.length; ++i) {
            if (held[accounts[i]] == 0) continue;
            signed[count] = organisationOf[accounts[i]];
            for (uint256 j = 0; j < count; ++j) twice = twice || signed[j] == signed[count];
            signatures[count++] = _signature(accounts[i], digest);
        }
        bool done = tried(STRANGER, abi.encodeCall(registry.markDown, (peer(n), incarnation, signatures)));
        if (done == twice) broken = "each organisation signs a down mark once";
        if (done) seen[uint256(Seen.DownMark)] += 1;
    }

    function _signature(address account, bytes32 digest) private view returns (bytes memory) {
        (uint8 v, bytes32 r, bytes32 s) = VM.sign(keyOf[account], digest);
        return abi.encodePacked(r, s, v);
    }

    function _downDigest(bytes32 peerID, uint64 number) private view returns (bytes32) {
        bytes32 kind = keccak256("EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)");
        bytes32 domain = keccak256(abi.encode(kind, keccak256("Veil"), keccak256("1"), block.chainid, registry));
        bytes32 mark = keccak256(abi.encode(keccak256("MarkDown(bytes32 peerID,uint64 incarnation)"), peerID, number));
        return keccak256(abi.encodePacked("\x19\x01", domain, mark));
    }

    /// @dev A node is held by one account at a time. So if every anchor is earned, an organisation's accounts together get no
    /// more than its nodes' share.
    function _anchor(address by) private returns (bool) {
        (uint64 last,) = channel.head();
        VM.prank(by);
        try channel.anchor(last + 1, "root", 1, "data") {
            if (earnedS[by] < ANCHOR_S) broken = "every anchor is earned";
            earnedS[by] = 0;
            seen[uint256(Seen.Anchor)] += 1;
            return true;
        } catch {
            return false;
        }
    }

    /// @dev The owner, an administrator or the named account itself names an account or the team.
    function _nameOwner(address named) private {
        address former = registry.getObject(1, SPACE_ID).owner;
        address team = extension.roleAddress(TEAM);
        address offered = extension.offeredOwner(SPACE);
        uint256 caller = draw(4);
        if (caller == 3 && offered != address(0)) named = offered == team ? accounts[1] : offered;
        address by = caller == 0 ? ADMIN : caller != 1 ? named : former == team ? accounts[1] : former;
        if (draw(4) == 0) tried(by, abi.encodeCall(extension.setNamespaceOwnerRole, (SPACE, TEAM)));
        else tried(by, abi.encodeCall(extension.setNamespaceOwner, (SPACE, named)));
        address present = registry.getObject(1, SPACE_ID).owner;
        if (present == former) return;
        if (!_speaksFor(by, present) || !(present == offered || _speaksFor(by, former))) broken = "both sides agree to a new owner";
        seen[uint256(Seen.NewOwner)] += 1;
    }

    function _speaksFor(address account, address owner) private view returns (bool) {
        return account == owner || (account == accounts[1] && owner == extension.roleAddress(TEAM));
    }

    function _hasMembers(address organisation) private view returns (bool) {
        for (uint256 n = 0; n < NODES; ++n) {
            if (organisationOf[operatorOf[n]] == organisation) return true;
        }
        return false;
    }
}
