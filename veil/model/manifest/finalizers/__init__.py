"""Holds the finalizers that Veil itself gives to objects of some kinds. Every node shows them, whatever features it runs."""
