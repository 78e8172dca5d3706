// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.24;

import {JoinKind} from "./OpenInvitations.sol";
import {Organisations} from "./Organisations.sol";
import {Node, NodeStatus, nodesStorage, organisationsStorage} from "./Storage.sol";

/// @dev `proof`: the peer key's Ed25519 signature that `account` may speak for it.
struct Joiner {
    JoinKind kind;
    bytes32 name;
    bytes32 peerID;
    address account;
    bytes proof;
}

/// @title The registry's organisations, and the cluster that they run through a council
/// @notice Only ever reached by delegatecall: on its own it has no council and nobody with a role, so that it changes nothing.
contract VeilRegistryOrganisations is Organisations {
    event CouncilChanged(uint64 indexed rv, address indexed council, address indexed by);

    error NotCouncil(address account);
    error NotFounded();
    error NotNew();

    /// @notice Make a new registry a founded cluster with its first organisation. The caller's DEFAULT_ADMIN_ROLE goes to
    /// `timelock`, and its other roles go to the council.
    function found(address council_, address timelock, Joiner calldata founder) external onlyRole(DEFAULT_ADMIN_ROLE) {
        if (_isFounded() || nodesStorage().members != 0) revert NotNew();
        if (timelock == address(0)) revert ZeroValue("timelock");
        if (founder.kind == JoinKind.Small) revert NoSeat(founder.account);
        _appoint(msg.sender, council_);
        _admitOrganisation(founder);
        _revokeRole(DEFAULT_ADMIN_ROLE, msg.sender);
        _grantRole(DEFAULT_ADMIN_ROLE, timelock);
    }

    /// @notice Replace the council, and move its roles in the registry. Its open votes and invitations lose their effect.
    function setCouncil(address council_) external onlyRole(DEFAULT_ADMIN_ROLE) {
        if (!_isFounded()) revert NotFounded();
        _appoint(organisationsStorage().council, council_);
    }

    /// @notice The council of a founded cluster; 0 where an administrator runs the registry.
    function council() external view returns (address) {
        return organisationsStorage().council;
    }

    /// @notice The council admits an approved joiner, whose account has signed its consent. A node is Active at once.
    /// @param inviter the organisation that a further node joins
    function admit(Joiner calldata joiner, address inviter) external whenNotPaused {
        if (msg.sender != organisationsStorage().council) revert NotCouncil(msg.sender);
        checkJoiner(joiner, inviter);
        if (joiner.kind == JoinKind.Node) _admitNode(joiner, inviter);
        else if (joiner.kind == JoinKind.Witness) _admitWitness(joiner);
        else _admitOrganisation(joiner);
    }

    /// @notice Reverts if the joiner's account or peer is taken.
    function checkJoiner(Joiner calldata joiner, address inviter) public view {
        if (joiner.peerID == 0) revert ZeroValue("peerID");
        if (joiner.proof.length != PROOF_BYTES) revert WrongProofLength(joiner.proof.length);
        _requireFree(joiner.account, joiner.kind == JoinKind.Node ? inviter : address(0));
        bool taken = nodesStorage().nodes[joiner.peerID].status > NodeStatus.Pending;
        if (taken || organisationsStorage().witnesses[joiner.peerID]) revert PeerTaken(joiner.peerID);
    }

    /// @notice The key of an organisation or a witness takes it out of a founded cluster, as expel does. A guardian's pause
    /// does not stop this.
    function leaveCluster(address organisation) external whenNotHalted {
        if (!_isFounded()) revert NotFounded();
        _keyed(organisation, DEFAULT_ADMIN_ROLE);
        _dissolve(organisation);
    }

    /// @notice In a founded cluster, an organisation's key removes one of its own nodes, as removeNode does.
    function removeOwnNode(address organisation, bytes32 peerID) external whenNotHalted {
        if (!_isFounded()) revert NotFounded();
        _keyed(organisation, DEFAULT_ADMIN_ROLE);
        _requireOwnNode(organisation, peerID);
        if (organisationsStorage().nodes[organisation].length == 1) _dissolve(organisation);
        else _remove(peerID);
    }

    function _appoint(address former, address next) private {
        if (next.code.length == 0) revert ZeroValue("council_");
        bytes32[5] memory roles = [NODE_ADMIN, POLICY_ADMIN, keccak256("KEY_ADMIN"), keccak256("ARBITER"), keccak256("GUARDIAN")];
        for (uint256 i = 0; i < roles.length; ++i) {
            if (_revokeRole(roles[i], former)) _grantRole(roles[i], next);
        }
        organisationsStorage().council = next;
        _record(CouncilChanged.selector, _topic(next), _topic(msg.sender), "");
    }

    function _admitOrganisation(Joiner calldata joiner) private {
        _admitNode(joiner, joiner.account);
        if (joiner.kind == JoinKind.Small) _seat(joiner.account, 0);
        _rename(joiner.account, joiner.name);
    }

    function _admitWitness(Joiner calldata joiner) private {
        address account = joiner.account;
        _enrol(account, account);
        organisationsStorage().witnesses[joiner.peerID] = true;
        organisationsStorage().records[account].witness = true;
        _begin(account, account, joiner.peerID);
        _rename(account, joiner.name);
    }

    /// @dev The joiner's own Pending registration keeps its stake. Another account's gives way only to a majority: one
    /// organisation alone could claim any peer, because the EVM cannot verify the proof.
    function _admitNode(Joiner calldata joiner, address organisation) private {
        bytes32 peerID = joiner.peerID;
        Node storage n = nodesStorage().nodes[peerID];
        if (n.status == NodeStatus.Pending && n.operator != joiner.account) {
            if (joiner.kind == JoinKind.Node) revert PeerTaken(peerID);
            _remove(peerID);
        }
        nodesStorage().unconfirmed[peerID] = false;
        _makePending(peerID, n, joiner.account, joiner.proof);
        _activate(peerID, n, organisation);
    }
}
