"""Stores a node's state: its copy of the registry, the objects that its API serves, and its journal."""
