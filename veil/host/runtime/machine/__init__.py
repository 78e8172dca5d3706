"""Works on the Linux machine itself: namespaces, mounts, routes, nftables, detached processes."""
