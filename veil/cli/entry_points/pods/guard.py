"""Runs :mod:`veil.features.kubernetes_member.guard` as ``python -m veil.pods.guard``."""

from runpy import run_module

if __name__ == "__main__":
    run_module("veil.features.kubernetes_member.guard", run_name="__main__", alter_sys=True)
