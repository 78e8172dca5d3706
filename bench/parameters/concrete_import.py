"""Imports Concrete's Python package, with its compiler. Veil itself needs only that package's runtime library.

Concrete's metadata asks for torch (6 GB), but only two extensions that Veil does not use name it, in tables built at import.
So a stand-in answers those names while Concrete is imported and is gone afterwards; a call of such an extension fails.
"""

import sys
import types
import warnings


class _NoTorch(types.ModuleType):
    """Has every attribute and none that works."""

    def __getattr__(self, name: str) -> object:
        if name.startswith("__"):
            raise AttributeError(name)
        return None


def _import() -> types.ModuleType:
    stand_in = "torch" not in sys.modules
    if stand_in:
        sys.modules["torch"] = _NoTorch("torch")
    try:
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", message="pkg_resources is deprecated")
            warnings.filterwarnings("ignore", category=DeprecationWarning)
            from concrete import fhe as imported
    finally:
        if stand_in:
            del sys.modules["torch"]
    module: types.ModuleType = imported
    return module


fhe = _import()
"""This is the package ``concrete.fhe``."""
