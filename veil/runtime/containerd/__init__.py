"""Drives containers through containerd's native gRPC services."""

from veil.runtime.containerd.driver import ContainerdRuntime

__all__ = ["ContainerdRuntime"]
