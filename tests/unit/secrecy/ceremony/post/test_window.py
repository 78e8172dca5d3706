"""The window fills a fast line, and leaves a slow one to gossip and rounds."""

import pytest

from veil.model.wire.peers.posts import PIECE_BYTES
from veil.secrecy.ceremony.post.window import PIECES_MAX, PieceWindow


def sizes(megabits_per_s: float, round_trip_s: float) -> list[int]:
    """Returns the window after each of 40 pieces, which queue once the line is full."""
    window, piece_s, found = PieceWindow(), PIECE_BYTES * 8 / (megabits_per_s * 1e6), []
    for _ in range(40):
        window.record_arrival(max(round_trip_s + piece_s, window.size * piece_s))
        found.append(window.size)
    return found


@pytest.mark.parametrize(("megabits_per_s", "round_trip_s"), [(1000, 0.001), (100, 0.2)])
def test_a_line_with_room_gets_the_whole_window(megabits_per_s: float, round_trip_s: float) -> None:
    assert set(sizes(megabits_per_s, round_trip_s)[PIECES_MAX:]) == {PIECES_MAX}


def test_a_slow_line_has_at_most_one_piece_in_its_queue() -> None:
    assert set(sizes(8, 0.03)) == {1, 2}
