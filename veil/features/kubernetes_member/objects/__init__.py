"""Turns an Instance into the objects that Kubernetes runs, and says what a cluster cannot run. Pure.

A template is untrusted input. So no part of it is copied: the agent's plan reads it, and each field of the pod is written here
from that plan. Names of Secrets, claims and volumes, labels and annotations come from the Instance's key and from uids alone.
"""
