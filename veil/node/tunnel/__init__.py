"""Opens the one port through which members behind a proxy reach this machine (:mod:`veil.cluster.dialling.tunnel`)."""
