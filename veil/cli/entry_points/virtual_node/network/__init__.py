"""Names the program of a Pod's stand-in."""
