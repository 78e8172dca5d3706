"""A restore changes the settings that name the machine, and no others."""

import pytest

from veil.base.settings.env_file import with_values
from veil.cli.node_backup.relocating import at_address, in_directory
from veil.cluster.mesh.addresses import parse_place


@pytest.mark.parametrize(
    ("place", "name", "before", "after"),
    [
        (
            "/dns/b.example",
            "LIBP2P_ANNOUNCE",
            "/ip4/10.0.0.1/tcp/5,/ip4/10.0.0.11/tcp/6",
            "/dns/b.example/tcp/5,/ip4/10.0.0.11/tcp/6",
        ),
        ("/dns/b.example", "LIBP2P_LISTEN", "/ip4/10.0.0.1/tcp/5", "/ip4/0.0.0.0/tcp/5"),
        ("/ip6/fd00::2", "LIBP2P_LISTEN", "/ip4/0.0.0.0/tcp/5", "/ip6/::/tcp/5"),
        ("/ip6/fd00::2", "API_LISTEN", "10.0.0.1:6443", "[fd00::2]:6443"),
        ("/ip4/10.0.0.2", "API_NAMES", "10.0.0.1, api.example", "10.0.0.2,10.0.0.1,api.example"),
        ("/ip4/10.0.0.2", "CHAIN_RPC", "http://10.0.0.1:8545", "http://10.0.0.1:8545"),
    ],
)
def test_the_address_follows(place: str, name: str, before: str, after: str) -> None:
    assert at_address({f"VEIL_{name}": before}, "10.0.0.1", parse_place(f"{place}/tcp/4001")) == {f"VEIL_{name}": after}


def test_paths_follow_and_comments_stay() -> None:
    assert in_directory({"A": "/veil/a,/veil2/b,/x/veil/c"}, "/veil", "/new") == {"A": "/new/a,/veil2/b,/x/veil/c"}
    assert with_values("# A=0\nexport A=1\nB=2 # mine", {"A": "3", "C": "4"}) == "# A=0\nA=3\nB=2 # mine\nC=4\n"
