"""Holds the messages of placement: rounds, pads, renewals, holdings."""
