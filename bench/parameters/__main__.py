"""Prints the tables of docs/internals/fhe.md, pads.md and joint-keys.md: ``python -m bench.parameters``."""

import argparse
import itertools
import sys

from bench.parameters import joint, keys, tables
from veil.secrecy.fhe.circuits.keyset import DIMENSIONS
from veil.secrecy.fhe.decryption.flooding import OUTPUT_NOISE_LOG2, output_noise_log2


def main() -> int:
    """Returns 1 if a search finds that a stated dimension is too small."""
    parser = argparse.ArgumentParser(prog="python -m bench.parameters", description="Prints the tables of the FHE pages.")
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--search", action="store_true", help="ask Concrete's optimiser for the smallest dimensions (15 s)")
    instead.add_argument("--measure", action="store_true", help="measure the noise of outputs under real keys (a minute)")
    instead.add_argument("--measure-joint", action="store_true", help="the same under keys of 1 to 5 dealers (five minutes)")
    asked = parser.parse_args()
    if asked.search:
        found = keys.smallest()
        print(f"132 bits: the smallest dimensions are {found}, and {DIMENSIONS[132]} are stated")
        return int(any(stated < least for stated, least in zip(DIMENSIONS[132], found, strict=True)))
    if asked.measure:
        for parameters, stated in OUTPUT_NOISE_LOG2.items():
            measured = joint.measured_noise_log2(parameters, 1)
            print(f"{parameters}: outputs have a noise of 2^{measured:.2f}, and 2^{stated} is stated")
        return 0
    if asked.measure_joint:
        for parameters, dealers in itertools.product(OUTPUT_NOISE_LOG2, joint.DEALERS):
            measured, assumed = joint.measured_noise_log2(parameters, dealers), output_noise_log2(parameters, dealers)
            print(f"{parameters}, dealers: {dealers}, noise 2^{measured:.2f}, and 2^{assumed:.2f} is stated", flush=True)
        return 0
    for page, shown in tables.pages().items():
        print(f"# {page}", *shown, sep="\n\n", end="\n\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
