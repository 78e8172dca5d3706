"""How many ordinary applications run unmodified: ``python -m bench.applications [--apply [DIR]] [--only NAME] [--json]``.

The sets beside this file have the shapes that people's manifests have: databases, blogs, shops, home automation, GPUs, compose
files. Without ``--apply`` the manifests alone are checked, as `veil apply --dry-run=client` does, and no cluster is needed.
With it, those that are taken are applied to a cluster of `veil dev up` that runs, ``--together`` several at a time, with small
programs in the place of the images that they name. All of each has to become ready, or to end well. They are deleted afterwards.
"""

import argparse
from collections.abc import Iterator
from pathlib import Path

import msgspec

from bench.applications.checked import Checked, check, sets


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.applications", description=__doc__)
    usual = Path.home() / ".veil" / "dev"
    parser.add_argument(
        "--apply", type=Path, nargs="?", const=usual, metavar="DIR", help=f"run them, too, in the cluster of {usual}"
    )
    parser.add_argument("--only", action="append", metavar="NAME", help="this set (repeatable)")
    parser.add_argument("--together", type=int, default=8, metavar="N", help="so many are applied at a time")
    parser.add_argument("--deadline", type=float, default=60, metavar="S", help="for those of one time, once all are applied")
    parser.add_argument("--json", action="store_true")
    arguments = parser.parse_args()
    paths = {name: path for name, path in sets().items() if not arguments.only or name in arguments.only}
    found = []
    for one in _results([check(name, path) for name, path in paths.items()], paths, arguments):
        found.append(one)
        if not arguments.json:
            show(one, runs=bool(arguments.apply))
    if arguments.json:
        print(msgspec.json.encode(found).decode())
        return
    print(f"{sum(one.is_taken for one in found)} of {len(found)} {'run' if arguments.apply else 'are taken'} unmodified")


def _results(checked: list[Checked], paths: dict[str, Path], arguments: argparse.Namespace) -> Iterator[Checked]:
    if not arguments.apply:
        yield from checked
        return
    from bench.applications.applied import applied
    from veil.cli.dev_cluster.layout import Layout

    yield from (one for one in checked if not one.is_taken)
    taken = [one for one in checked if one.is_taken]
    for first in range(0, len(taken), arguments.together):
        some = taken[first : first + arguments.together]
        yield from applied(some, paths, Layout(arguments.apply), deadline_s=arguments.deadline)


def show(one: Checked, *, runs: bool) -> None:
    """A line for it and for each cause."""
    verdict = "no" if not one.is_taken else f"{one.running_s:5.1f} s" if runs else "yes"
    print(f"{one.name:20} {verdict}", flush=True)
    for cause in one.causes:
        print(f"{'':20}   {cause}", flush=True)


if __name__ == "__main__":
    main()
