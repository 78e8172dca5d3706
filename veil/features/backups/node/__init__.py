"""Home nodes decide when a claim is backed up or restored, and the node that has its data does the work.

A home node orders each backup, because it has the namespace's key. The claim's node gets only the password derived for that
claim.

A *slot* is the permission to run one backup or restore on a node. Restores get the next free slot first, and namespaces take
turns. One namespace holds at most two thirds of the slots, or one. If a restore finds no slot, the node stops that namespace's
newest running backup, and begins it again afterwards without repeating its hook. A hook takes no slot. Home nodes order up to 8
scheduled backups of a namespace from one node at a time.
"""
