"""Plays the node that replicas may go to: as a candidate of rounds, and as the holder of what it has won."""
