"""Which ports a node comes back on."""

import pytest

from veil.cluster.mesh.listening import ListenPorts

FREE, GIVEN = "/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/tcp/4711"


@pytest.mark.parametrize(
    ("listen", "kept", "wanted"),
    [
        ([FREE], GIVEN, (GIVEN,)),
        (["/ip4/0.0.0.0/tcp/0"], GIVEN, ()),
        ([GIVEN], "/ip4/127.0.0.1/tcp/1", ()),
        ([FREE], "nonsense", ()),
        ([FREE], "", ()),
        ([FREE], None, ()),
    ],
)
def test_what_was_given_is_wanted_while_the_settings_leave_it_open(tmp_path, listen, kept, wanted):
    file = tmp_path / "ports"
    if kept is not None:
        file.write_text(kept)
    assert ListenPorts(listen, file).wanted == wanted


def test_configured_ports_are_not_kept(tmp_path):
    ListenPorts([GIVEN], tmp_path / "ports").remember([GIVEN])
    assert not (tmp_path / "ports").exists()
    ListenPorts([FREE], None).remember([GIVEN])
