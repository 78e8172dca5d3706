"""Restarts or refuses the containers that earlier releases have made.

``listeners`` rewrites a specification of 0.9.0, which asks runc to trap calls. ``outside_users`` refuses a guest to which 0.9.0
gave the machine's users.
"""
