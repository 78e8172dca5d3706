"""Connects each remote Pod with its cluster through a *stand-in*: an unprivileged pod on a real node, which has its address.

A stand-in keeps a *link* to the virtual node, which joins it with the remote Pod's uplink (:mod:`veil.host.uplink`). Its program
is `program.py`, with `link.py` and `api_proxy.py`. They import only the standard library, because the Pod waits for their start.
"""
