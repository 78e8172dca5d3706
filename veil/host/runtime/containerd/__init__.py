"""Drives containers through containerd's native gRPC services. Begin with :mod:`veil.host.runtime.containerd.driver`."""
