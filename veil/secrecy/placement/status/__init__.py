"""Carries a replica's status as one numbered record, from its holder or its coordinator to the nodes that show it.

The sender repeats the record at a constant cadence: whole until a receiver acknowledges it, and then only its number. A receiver
acts on the newest record each time. So a lost, late or repeated message, a restart and a new home node all end in the same view.
"""
