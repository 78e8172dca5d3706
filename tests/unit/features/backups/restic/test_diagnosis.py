"""What restic's words mean."""

import pytest

from veil.cli.diagnosis.explanations import EXPLANATIONS
from veil.features.backups.restic.diagnosis import explained, is_absent
from veil.features.backups.restic.failures import BackupFailed, BackupReason
from veil.features.backups.restic.relay import belongs
from veil.features.backups.restic.repositories import ClaimRepository, FolderPlace

pytestmark = pytest.mark.unit

REPOSITORY = ClaimRepository(place=FolderPlace("/mnt"), namespace="shop", claim="files", password="hush")


@pytest.mark.parametrize(
    ("why", "absent"),
    [("The specified key does not exist.", True), ("Access Denied.", False), ("503 Service Unavailable", False)],
)
def test_a_repository_is_absent_only_if_its_server_says_so(why: str, absent: bool) -> None:
    said = [f"Fatal: unable to open config file: Stat: {why}", "Is there a repository at the following location?"]
    assert is_absent(said) == absent


def test_a_message_holds_no_secret_and_nothing_that_moves_a_terminal() -> None:
    failure = explained(1, ["hush\x1b[2J" + "!" * 9000], REPOSITORY)
    assert (failure.reason, len(failure.message) < 400) == ("ResticFailed", True)
    assert "***\\x1b[2J" in failure.message


def test_a_node_that_cannot_confine_restic_says_so() -> None:
    assert explained(125, ["unshare: Operation not permitted"], REPOSITORY).reason == "ResticUnavailable"


def test_every_reason_is_explained_and_has_a_next_step() -> None:
    assert not [why for why in BackupReason if why not in EXPLANATIONS or not BackupFailed(why, "").hint]


def test_a_tunnel_leads_to_the_server_or_its_buckets() -> None:
    assert belongs("copies.s3.example.org", "s3.example.org")
    assert belongs("copies.s3.dualstack.eu-west-1.amazonaws.com", "s3.amazonaws.com")
    assert not belongs("others3.example.org", "s3.example.org")
    assert not belongs("s3.amazonaws.com", "s3.example.org")
