"""Builds objects from the files of a commit: plain manifests, or a kustomization."""
