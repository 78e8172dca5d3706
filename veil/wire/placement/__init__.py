"""The messages of placement: rounds, pads, renewals, holdings."""
