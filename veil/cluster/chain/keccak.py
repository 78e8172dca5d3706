"""Provides Keccak-256 without eth_hash's checks around each call. The wheel veil-client has only the slower backend."""

try:
    from eth_hash.backends.pysha3 import keccak256 as keccak
except ImportError:
    from eth_hash.backends.pycryptodome import keccak256 as keccak

__all__ = ["keccak"]
