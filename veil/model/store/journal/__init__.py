"""``journal.db`` holds what only this node knows. It is never deleted, and every write is on disk before anything acts on it."""

from veil.model.store.journal.bindings import Binding, BindingState
from veil.model.store.journal.journal import Journal, id_of, open_journal
from veil.model.store.journal.pending import PendingTransaction
from veil.model.store.journal.restarts import RestartRow
from veil.model.store.journal.rounds import SpentRound

__all__ = ["Binding", "BindingState", "Journal", "PendingTransaction", "RestartRow", "SpentRound", "id_of", "open_journal"]
