"""Gives tests Concrete's own client for the stated keys."""

from typing import Any

from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.spec import Parameters


def concrete_client(parameters: Parameters, security: keyset.SecurityBits) -> Any:
    from bench.parameters.concrete_import import fhe

    return fhe.Client(fhe.ClientSpecs.deserialize(keyset.specification(parameters, security)))
