"""Holds the rules that Veil copies from Kubernetes. They are pure, and every package may import them."""
