"""Kubernetes' own conformance tests: their build, images and verdict, and their run against Veil's API."""
