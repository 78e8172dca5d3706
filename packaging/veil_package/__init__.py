"""Builds Veil's .deb and tar file (`make package`).

Every input and every tool is pinned by a checksum, and nothing of the building machine gets in: no path, no time and no system
library. So two builds of one commit are the same file. :mod:`veil.cli.installer` is what the package runs on a member's machine.
"""
