"""Implements `veil key ceremony`, with one dealer or jointly (:mod:`veil.cli.registry.joint_ceremony`)."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.cli.consent import consent_as_dealer
from veil.cli.registry.administration import PATH, directory_option, output_option, print_fields, registry_read
from veil.cli.registry.epoch_fields import epoch_fields, warn_of_open_marks
from veil.cli.registry.sealed_marks import check_committee_has_circuits, check_members_support_sealed_marks
from veil.client.command_line.connection import parse_duration
from veil.errors import ConfigInvalid
from veil.secrecy.ceremony.joint.limits import DEALERS_MAX, DEALERS_MIN, RUNS_DEFAULT, RUNS_MAX, RUNS_MIN

if TYPE_CHECKING:
    from veil.secrecy.ceremony.dealing import Dealt
    from veil.secrecy.ceremony.keyplan import KeyPlan

ONE_DEALER = (
    "this machine is the only dealer: it has the whole secret key during the ceremony, and all members have to trust it to "
    "forget the key. With --dealer, several organisations make a key that no machine ever has"
)

NO_SPARE_MEMBER = (
    "all members are needed to decrypt: no decryption is checked, so one member can falsify a decision, and nothing is placed "
    "while one is away. Rotate to 2 of 3 when a third organisation joins"
)

TIMEOUT = "30m"
"""The default of --timeout (:data:`veil.secrecy.ceremony.joint.ports.PATIENCE_S`)."""

TIMEOUT_MAX_S = 86_400
"""The longest --timeout. It is well below the silence after which the node deletes a ceremony's messages."""


def _required(context: click.Context, option: click.Parameter, value: Path | None) -> Path | None:
    """Demands the option, except with --give-up."""
    if value is None and not context.params.get("give_up"):
        raise click.MissingParameter(ctx=context, param=option)
    return value


# Many arguments: click passes one for each option.
@click.command(short_help="create the keys of a new epoch")
@click.option(
    "--committee", type=PATH, callback=_required, help="the members' entries, as `veil key classes` prints them (required)"
)
@click.option(
    "--dealer",
    "dealers",
    multiple=True,
    metavar="NODE",
    help=f"the name or peer ID of a dealer's node; give it {DEALERS_MIN} to {DEALERS_MAX} times, also for this node",
)
@click.option(
    "--runs",
    type=click.IntRange(RUNS_MIN, RUNS_MAX),
    help=f"with --dealer: how many keys are made, of which all but one are checked "
    f"(default: twins where they are possible, else {RUNS_DEFAULT})",
)
@click.option("--timeout", help=f"with --dealer: how long to wait for the other dealers at each step (default: {TIMEOUT})")
@click.option(
    "--give-up",
    is_flag=True,
    is_eager=True,
    help="end this node's unfinished joint ceremony for all dealers, and delete its secrets",
)
@click.option(
    "--threshold", type=click.IntRange(1, 32), help="how many members decrypt: more than half, but not all, except 2 of 2"
)
@click.option("--epoch", type=click.IntRange(1), help="the epoch's number (default: the next one)")
@click.option("--parameters", type=click.Choice(["plain", "flooded"]), help="the parameter set")
@click.option("--mode", type=click.Choice(["threshold", "designated"]), help="designated: one node holds the whole key")
@click.option(
    "--config",
    "plan_file",
    type=click.Path(path_type=Path),
    help="a KeyPlan file, or one of designated, precise, small, standard",
)
@click.option("--open-marks", is_flag=True, help="make an epoch that older nodes can use, and that shows the committee more")
@click.option("--out", type=PATH, help="a new directory for the files to publish (default: ./epoch-NUMBER)")
@output_option
@directory_option
def ceremony(
    committee: Path | None,
    dealers: tuple[str, ...],
    runs: int | None,
    timeout: str | None,
    give_up: bool,
    threshold: int | None,
    epoch: int | None,
    parameters: str | None,
    mode: str | None,
    plan_file: Path | None,
    open_marks: bool,
    out: Path | None,
    output: str,
    directory: Path,
) -> None:
    """Create a key epoch: make keys, and encrypt a share for each member.

    With --dealer, nodes of different organisations make the keys jointly, and the secret key is never on any machine. Each
    dealer's operator runs the same command while its node runs. After an interruption or a time-out, run it again to resume.
    The exit code is 2 if a dealer is missing, and 3 if one has cheated.

    If the dealers are the three members of a committee of 2 of 3, they deal as twins: two of them compute every message, so one
    run is enough and a single cheat has no chance. --runs turns that off.

    Without --dealer, this machine makes the keys alone and destroys the secret. All members trust it while the command runs:
    a program that can read its memory gets the key.

    The --out directory holds no readable secret. Publish it with `veil key publish`. The node in --dir consents to the
    epoch, unless it newly lets one organisation decrypt alone: see `veil key consent`.

    The epoch seals its marks: each node opens only its own part of a decision. The command refuses that while the node in --dir
    does not know that every member is new enough. docs/reference/compatibility.md says which release each kind of epoch needs.

    Except for twins, the dealers wait for a new final block, about 15 minutes on Ethereum. If the chain makes no block for 30
    s, as an idle anvil does, the command sends up to 100 empty transactions from the operator's account.

    Try again if the error says "has twins, not --runs 16" although none of you gave --runs: your nodes have heard different
    versions of some node.

    With runs, a cheat could stop instead of being caught. So your node refuses from then on the dealers that it missed between
    the pick of the kept run and the end of its checks. A dealer that resumes before the others give up leaves no such record.
    If it has lost its folder ceremony/, go on without it, or have each operator delete the file that the error names. Each
    deletion gives a cheat one more chance of one in the number of runs.

    If a dealer is named as a cheat, publish no epoch of this ceremony; the active one is not affected. Keep the evidence file,
    and compare the name with the other operators. Have the named operator check its machine: faulty memory and a changed
    installation look like cheating. Then hold a ceremony without that dealer, and consider removing it from the committee and
    the cluster.
    """
    if give_up:
        _give_up(directory, output)
        return
    assert committee is not None
    plan = _plan(plan_file, threshold, parameters, mode)
    if open_marks:
        plan = replace(plan, seals_marks=False)
    if not dealers:
        if runs is not None or timeout is not None:
            raise ConfigInvalid("--runs and --timeout are for a joint ceremony", hint="name its dealers with --dealer")
        _show_dealt(*asyncio.run(_ceremony(plan, committee, epoch, out, directory)), output)
        return
    patience_s = _check_joint(plan, len(dealers), timeout or TIMEOUT)
    _check_evaluator()
    from veil.cli.registry.joint_ceremony import JointOptions, deal_jointly

    options = JointOptions(committee=committee, dealers=dealers, runs=runs, patience_s=patience_s, epoch=epoch, out=out)
    try:
        _show_dealt(*asyncio.run(deal_jointly(plan, options, directory)), output)
    except KeyboardInterrupt:
        click.echo("interrupted: run the same command to resume, or end the ceremony with --give-up", err=True)
        raise


def _check_joint(plan: KeyPlan, dealers: int, timeout: str) -> float:
    """Returns the time-out in seconds. Raises ConfigInvalid for options that a joint ceremony does not support."""
    if not DEALERS_MIN <= dealers <= DEALERS_MAX:
        raise ConfigInvalid(
            f"a joint ceremony has {DEALERS_MIN} to {DEALERS_MAX} dealers, and --dealer names {dealers}",
            hint="name fewer" if dealers > 1 else f"name more, or leave out --dealer. Then {ONE_DEALER}",
        )
    if not plan.seals_marks:
        raise ConfigInvalid(
            "a joint ceremony makes only epochs that seal their marks",
            hint="leave out --open-marks and the plan's sealsMarks",
        )
    if not 1 <= (patience_s := parse_duration(timeout)) <= TIMEOUT_MAX_S:
        raise ConfigInvalid(f"--timeout {timeout} is not between 1s and 24h", hint=f"the default is {TIMEOUT}")
    return patience_s


def _check_evaluator() -> None:
    """Raises FheUnavailable, with the remedy, where a joint ceremony's modules could not be imported."""
    from veil.secrecy.fhe.evaluation import installed

    installed.check()


def _give_up(directory: Path, output: str) -> None:
    _check_evaluator()
    from veil.cli.registry.joint_ceremony import give_up_unfinished

    epoch = asyncio.run(give_up_unfinished(directory))
    if output == "json":
        click.echo(json.dumps({"givenUp": epoch}, indent=2))
    else:
        click.echo("this node has no unfinished ceremony" if epoch is None else f"ceremony for epoch {epoch} given up")


def _plan(plan_file: Path | None, threshold: int | None, parameters: str | None, mode: str | None) -> KeyPlan:
    from veil.model.manifest.bundled import look_up_plan
    from veil.secrecy.ceremony.keyplan import KeyPlan, read_plan

    overrides = {name: value for name, value in (("threshold", threshold), ("parameters", parameters), ("mode", mode)) if value}
    if plan_file is not None:
        plan = read_plan(look_up_plan(plan_file.expanduser()))
        return replace(plan, **overrides, members=None if "threshold" in overrides else plan.members)  # type: ignore[arg-type]
    if mode == "designated":
        overrides.setdefault("threshold", 1)
    if "threshold" not in overrides:
        raise ConfigInvalid("how many members decrypt?", hint="give --threshold, or a plan with --config")
    return KeyPlan(**overrides)  # type: ignore[arg-type]


async def _ceremony(
    plan: KeyPlan, committee_file: Path, number: int | None, out: Path | None, directory: Path
) -> tuple[Dealt, Path]:
    from veil.cli.dev_cluster.steps import Steps
    from veil.model.wire.policy import least_version_in
    from veil.secrecy.ceremony.committee import read_committee
    from veil.secrecy.ceremony.dealing import hold, next_number
    from veil.secrecy.ceremony.epoch_files import check_empty

    steps = Steps()
    async with registry_read(directory, None) as (chain, projection):
        if plan.seals_marks:
            check_members_support_sealed_marks(directory, projection.members())
        committee = read_committee(committee_file, chain.cluster, projection.members())
        check_committee_has_circuits(directory, projection.members(), committee.peers)
        epoch = next_number(projection, number)
        plan = plan.for_committee(len(committee.peers)).for_cluster(least_version_in(projection.policy()))
        out_directory = out or Path.cwd() / f"epoch-{epoch}"
        check_empty(out_directory)
        steps.note(f"note: {ONE_DEALER}")
        dealt = await hold(plan, committee, epoch, directory=out_directory, progress=steps)
        consent_as_dealer(dealt.epoch, projection, directory)
    return dealt, out_directory


def _show_dealt(dealt: Dealt, out_directory: Path, output: str) -> None:
    from veil.base.identity import peer_id_text
    from veil.base.types import Epoch
    from veil.secrecy.ceremony.committee import how_to_get_keys, lacking_keys

    if dealt.without_key:
        number = Epoch(dealt.epoch.epoch)
        click.echo(
            f"warning: {lacking_keys(dealt.without_key, number)}. Their shares are sealed to their identity keys, so a later "
            f"theft of those keys opens them. To avoid that, {how_to_get_keys(number)}; then hold the ceremony again",
            err=True,
        )
    if dealt.epoch.mode == "threshold" and dealt.epoch.threshold == len(dealt.epoch.committee):
        click.echo(f"warning: {NO_SPARE_MEMBER}", err=True)
    abstaining = [peer_id_text(peer) for peer in dealt.abstaining]
    fields = epoch_fields(dealt.epoch) | {
        "digest": dealt.digest.hex(),
        "abstaining": abstaining,
        "withoutOneTimeKey": [peer_id_text(peer) for peer in dealt.without_key],
        "sizeBytes": dealt.size_bytes,
        "directory": str(out_directory),
    }
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields(fields)
    warn_of_open_marks(fields)
    for peer in abstaining:
        click.echo(f"warning: {peer} computes other bytes: it will abstain until it runs Veil 0.9.0 or later", err=True)
    click.echo(f"publish it with `veil key publish {out_directory} --dir …`, on the machine of a node", err=True)
    click.echo(f"then each member's operator that was no dealer runs `veil key consent {dealt.digest.hex()}`", err=True)
