"""``python -m tests.unit.surface RELEASE`` adds to ``released.jsonl`` what is new since the last release.

It only adds. While something released is gone or means something else, it says so and writes nothing.
"""

import sys
from pathlib import Path

from tests.unit.surface.corrected import promised
from tests.unit.surface.entries import breaks, dump, grown, load
from tests.unit.surface.today import today, unseen

PATH = Path(__file__).with_name("released.jsonl")


def main(release: str) -> int:
    released, now = load(PATH.read_text()), today()
    problems = list(breaks(promised(released), now))
    problems += [
        f"{command} -o json: run it in administering.py or serving.py, so that its fields are known" for command in unseen(now)
    ]
    if problems:
        print(*problems, sep="\n", file=sys.stderr)
        return 1
    PATH.write_text(dump(grown(released, now, release)))
    print(f"{len(now) - len(released)} new entries, {len(now)} in all")
    return 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("which release? A commit or a version: python -m tests.unit.surface RELEASE")
    sys.exit(main(sys.argv[1]))
