"""Drives containers through the Docker API: dockerd, or podman's compatible socket."""

from veil.host.runtime.docker.driver import DockerRuntime

__all__ = ["DockerRuntime"]
