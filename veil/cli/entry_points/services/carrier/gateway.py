"""Runs :mod:`veil.host.services.carrier.gateway` as ``python -m veil.services.carrier.gateway``."""

from runpy import run_module

if __name__ == "__main__":
    run_module("veil.host.services.carrier.gateway", run_name="__main__", alter_sys=True)
