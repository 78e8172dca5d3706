"""Asks a node's containerd about its images."""

import subprocess

from tests.e2e.cluster.dev_cluster import Cluster


def manifest_of(cluster: Cluster, image: str) -> str:
    """The digest that ``image`` stands for in the first node's containerd."""
    node = next(iter(cluster.members.values()))
    command = ["ctr", "-a", node["runtime"]["socket"], "-n", node["runtime"]["namespace"], "images", "ls"]
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()[1:]
    return next(line.split()[2] for line in lines if line.split()[0] == image)
