"""Runs :mod:`veil.features.virtual_node.network.program` as ``python -m veil.virtual_node.network.program``."""

from runpy import run_module

if __name__ == "__main__":
    run_module("veil.features.virtual_node.network.program", run_name="__main__", alter_sys=True)
