"""A node notices that its machine was rolled back to a snapshot, and then forgets what would be unsafe to remember.

Nothing on a disk shows that the disk is old, so the node leaves signed *bookmarks* with other members. One that is ahead of its
journal proves a rollback. tests/models/bookmarks.pml is the checked model.
"""
