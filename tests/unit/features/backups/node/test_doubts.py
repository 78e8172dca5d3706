"""A restore asks before it puts an empty or a foreign copy over data, and recovery into a new claim does not."""

import pytest

from tests.unit.features.backups.node.home import OLD, BackupHome
from veil.errors import RestoreNeedsConfirmation
from veil.features.backups.node.choice import FIRST_COPY_AFTER_S, ClaimBackups, copy_to_restore
from veil.model.wire.claims import ListedCopy

pytestmark = pytest.mark.looptime


def known(sizes: tuple[int, ...], earlier: int, claim: str) -> ClaimBackups:
    """The first ``earlier`` copies are of an earlier claim. A copy's ID repeats its number."""
    copies = [ListedCopy(id=f"{number}" * 8, at_s=number, size_bytes=size) for number, size in enumerate(sizes)]
    ids = [one.id for one in copies[:earlier]]
    return ClaimBackups(name="files", copies=copies, earlier=ids, has_files=claim == "filled", is_waiting=claim == "waiting")


@pytest.mark.parametrize(
    ("sizes", "earlier", "claim", "at", "taken"),
    [
        ((900, 90), 0, "filled", "", 1),
        ((900, 0, 500), 1, "filled", "", 2),
        ((900, 0), 0, "filled", "00000000", 0),
        ((900, 0, 0), 1, "empty", "", 0),
        ((900, 0), 2, "waiting", "", 0),
        ((900, 0), 1, "empty", "11111111", 1),
        ((0,), 0, "empty", "", 0),
    ],
)
async def test_no_question_is_asked(sizes: tuple[int, ...], earlier: int, claim: str, at: str, taken: int) -> None:
    assert copy_to_restore(known(sizes, earlier, claim), at, confirmed=False).at_s == taken


@pytest.mark.parametrize(
    ("sizes", "earlier", "claim", "at", "words", "better"),
    [
        ((800, 900, 0), 0, "filled", "", "is empty", 1),
        ((0,), 0, "filled", "", "is empty", None),
        ((0,), 1, "waiting", "", "is empty", None),
        ((0, 900), 0, "filled", "00000000", "is empty", 1),
        ((900, 89), 0, "filled", "11111111", "less than a tenth", 0),
        ((900, 89), 1, "empty", "", "less than a tenth", 0),
        ((900,), 1, "filled", "", "earlier claim", None),
        ((900, 500), 1, "filled", "00000000", "earlier claim", 1),
    ],
)
async def test_a_refusal_names_the_better_copy_and_the_option_that_confirms(
    *, sizes: tuple[int, ...], earlier: int, claim: str, at: str, words: str, better: int | None
) -> None:
    copies = known(sizes, earlier, claim)
    with pytest.raises(RestoreNeedsConfirmation, match=words) as caught:
        copy_to_restore(copies, at, confirmed=False)
    assert caught.value.hint.startswith("`--yes`" if better is None else f"`--at {f'{better}' * 8}`")
    assert "`--yes`" in caught.value.hint
    assert copy_to_restore(copies, at, confirmed=True).id in caught.value.message


async def reinstalled() -> BackupHome:
    """Returns a claim with an empty copy, after one with data of the claim before it."""
    home = BackupHome()
    for size in (900, 0):
        home.sizes["files"] = size
        await home.claim()
        await home.skip(FIRST_COPY_AFTER_S)
    return home


async def test_a_new_empty_claim_gets_the_copy_of_the_earlier_one() -> None:
    home = await reinstalled()
    for report in (await home.backups.listed("default", "files"), home.backups.report("default", "files")):
        assert [(one["ofEarlierClaim"], one["emptied"]) for one in report["items"]] == [(True, False), (False, True)]
    await home.backups.restore("default", "files", "")
    await home.run(10)
    assert home.orders[-1][1].copy == home.copies["files"][0].id


@pytest.mark.parametrize("cause", ["it has files", "its node is down"])
async def test_a_claim_that_may_have_data_gets_the_empty_copy_only_if_that_is_confirmed(cause: str) -> None:
    home = await reinstalled()
    home.sizes["files"] = int(cause == "it has files")
    home.dead |= {OLD} if "down" in cause else set()
    writes = home.writes
    with pytest.raises(RestoreNeedsConfirmation, match="is empty"):
        await home.backups.restore("default", "files", "")
    assert home.writes == writes
    assert "ofEarlierClaim" in home.backups.report("default", "files")["items"][0]
    order = (await home.backups.restore("default", "files", "", confirmed=True))["status"]["restore"]
    assert order["copies"]["files"]["id"] == home.copies["files"][1].id
    await home.close()


async def test_the_empty_copy_of_a_claim_that_moves_along_is_doubted_too() -> None:
    home = await reinstalled()
    await home.claim("index")
    await home.skip(FIRST_COPY_AFTER_S)
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in ("files", "index")]
    home.put("Workload", "web", {"template": {"volumes": volumes}})
    home.dead.add(OLD)
    with pytest.raises(RestoreNeedsConfirmation, match=r"of files, .* is empty") as caught:
        await home.backups.restore("default", "index", "")
    assert "files moves with index" in caught.value.hint
