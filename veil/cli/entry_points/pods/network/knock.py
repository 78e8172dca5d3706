"""Runs :mod:`veil.features.kubernetes_member.network.knock` as ``python -m veil.pods.network.knock``."""

from runpy import run_module

if __name__ == "__main__":
    run_module("veil.features.kubernetes_member.network.knock", run_name="__main__", alter_sys=True)
