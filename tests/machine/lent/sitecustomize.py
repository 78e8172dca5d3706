"""Has an emulated guest's node make its pads on the host's processor. :mod:`tests.machine.pads` is the other end."""

import os
import sys
from multiprocessing.connection import Client


def make_on_the_host(*arguments: object) -> object:
    host, port = os.environ["PAD_MAKER"].split(":")
    with Client((host, int(port))) as connection:
        connection.send(arguments)
        return connection.recv()


if sys.orig_argv[2:4] == ["node", "run"]:
    from veil.secrecy.fhe.pads import batch

    batch.make = make_on_the_host
