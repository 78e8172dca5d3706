"""``journal.db`` holds what only this node knows. It is never deleted, and every write is on disk before anything acts on it."""

from veil.store.journal.bindings import Binding, BindingState
from veil.store.journal.journal import Journal, id_of
from veil.store.journal.pending import PendingTransaction
from veil.store.journal.restarts import RestartRow
from veil.store.journal.rounds import SpentRound
from veil.store.journal.shares import StoredShares

__all__ = ["Binding", "BindingState", "Journal", "PendingTransaction", "RestartRow", "SpentRound", "StoredShares", "id_of"]
