"""Says which nodes are a workload's owner's, and whether it may run on any others. All roles read that from the chain.

Work at home differs from other work in two independent ways:

- The owner's nodes can get an offer without a round (:mod:`veil.secrecy.placement.log.takeovers`).
- While no committee has shares of a workload's keys, its home nodes *guard* it in the committee's place: they hear its holders,
  give its keys, and endorse its claims (:func:`veil.secrecy.placement.rules.eligibility.is_guarded_at_home`). One of the two
  guards a workload at a time, so that no node can get from one what the other has given to another node.
"""

from veil.base.types import ObjectId, PeerId
from veil.model.store.organisations import names_only, organisations_for
from veil.model.wire import compatibility
from veil.model.wire.objects import Envelope
from veil.secrecy.placement.ports import ClusterView

NO_EPOCH = 0
"""Stands for the key epoch of parts that no committee can open."""


def knows_work_at_home(view: ClusterView) -> bool:
    """True if all nodes of the cluster know these rules."""
    return compatibility.WORK_AT_HOME.is_in(view.policy().least_version)


def own_nodes(view: ClusterView, object_id: ObjectId) -> frozenset[PeerId]:
    """Returns the members that an owner of the workload's namespace has agreed to operate.

    A machine that was handed to another account is not among them, and neither is any while a new owner has not accepted.
    """
    accounts = view.asker(object_id).accounts
    rows = view.nodes()
    own = (peer for peer, row in rows.members.items() if row.confirmed_operator in accounts)
    return rows.derived(("own", accounts), lambda: frozenset(own))


def stays_at_home(view: ClusterView, envelope: Envelope) -> bool:
    """True if the workload was sealed without shares and lists only its owner. It runs on :func:`own_nodes` alone."""
    return envelope.unshared and names_only(organisations_for(view, envelope), view.asker(envelope.object_id).in_lists)
