"""Gives each Instance its network, and keeps the firewall as the Instances need it."""
