"""Decides the *fate* of each input that Kubernetes knows: Veil honours it, ignores it with a warning, or refuses it."""
