"""Drives container runtimes (containerd, Docker, plain processes) behind the interface in :mod:`veil.host.runtime.ports`."""
