"""Drives containers through containerd's native gRPC services."""

from veil.host.runtime.containerd.driver import ContainerdRuntime

__all__ = ["ContainerdRuntime"]
