"""Implements the command `veil`, and what it does to a machine.

``SECTIONS`` in :mod:`veil.cli.main` lists the commands, and a feature brings its own. ``installer`` installs and updates the
package, ``node_backup`` and ``node_reset`` save and remove a node, and ``dev_cluster`` runs a whole cluster on one machine.
``released`` has the code for what earlier releases have left.
"""
