"""Lists the guests of all machines of the node's organisation, for :mod:`veil.api.guests`."""
