"""Stores images in containerd and unpacks them to root file systems."""
