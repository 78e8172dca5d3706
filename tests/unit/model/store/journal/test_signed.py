"""What a coordinator has signed outlives its process: one leaf for each replica in a term."""

from pathlib import Path

from tests.doubles.disk_key import DISK_KEY
from veil.base.types import Digest, Generation, ObjectId, ReplicaKey, Term
from veil.model.store.journal import Journal

ONE, TWO = (ReplicaKey(ObjectId(b"o" * 32), Generation(1), replica) for replica in range(2))
LEAF, OTHER = Digest(b"l" * 32), Digest(b"m" * 32)


def test_another_leaf_is_not_signed_in_the_same_term_after_a_restart(tmp_path: Path) -> None:
    journal = Journal(tmp_path / "journal.db", DISK_KEY)
    assert journal.signed.sign(Term(5), {ONE: LEAF})
    assert journal.signed.sign(Term(5), {ONE: LEAF}), "the same once more"
    journal.close()
    journal = Journal(tmp_path / "journal.db", DISK_KEY)
    assert not journal.signed.sign(Term(5), {ONE: OTHER})
    assert journal.signed.sign(Term(6), {ONE: OTHER})
    journal.close()


def test_a_leaf_whose_holder_is_given_up_makes_room_for_one_other(tmp_path: Path) -> None:
    journal = Journal(tmp_path / "journal.db", DISK_KEY)
    assert journal.signed.sign(Term(5), {ONE: LEAF})
    assert journal.signed.sign(Term(5), {ONE: OTHER}, instead_of={LEAF})
    assert not journal.signed.sign(Term(5), {ONE: Digest(b"n" * 32)}, instead_of={LEAF})
    assert journal.signed.sign(Term(5), {ONE: Digest(b"n" * 32)}, vacant={ONE})
    journal.close()


def test_of_several_leaves_all_are_taken_or_none(tmp_path: Path) -> None:
    journal = Journal(tmp_path / "journal.db", DISK_KEY)
    assert journal.signed.sign(Term(5), {ONE: LEAF})
    assert not journal.signed.sign(Term(5), {TWO: LEAF, ONE: OTHER})
    assert journal.signed.sign(Term(5), {TWO: OTHER})
    journal.close()


def test_what_nobody_can_ask_for_any_more_is_forgotten(tmp_path: Path) -> None:
    journal = Journal(tmp_path / "journal.db", DISK_KEY)
    for term in range(10):
        assert journal.signed.sign(Term(term), {ONE: Digest(bytes([term]) * 32)})
    (count,) = journal._database.execute("SELECT count(*) FROM signed_leaves").fetchone()
    assert count == 2
    journal.close()
