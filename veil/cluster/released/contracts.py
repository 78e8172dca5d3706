"""Names the contracts that releases have deployed."""

EARLIER_REGISTRIES = {
    "fd0d686346795c3fc1ef0e00a7ec0f3db0961443a6a49f8981beaaf26b98cd90": "0.1.0",
    "1e6b97d89ede7329bac508a5aa6f0e9f183cdda75644221ecc76be4d9c7cf7c0": "0.2.0 or 0.3.0",
    "afb0876d24751d06932b542a94552aa62df765b9ae4d6bdf81ed8f89e1fcfca0": "0.4.0 to 0.7.0",
    "b4ef3ab882aa4eeb8e4e0b14b54a2070e03fd321f6071c6fa8c5c8c4a43f58b5": "0.8.0",
}
"""Names the releases before this one by :func:`veil.cluster.chain.governance.released_code.fingerprint`."""

FOUNDINGS = {
    "c20a8692e12cc59d96e5519a58436e181be86fa8173576acd03e2058cb29079d": "0.8.0",
    "0f63e322e9922a15bb87e5de9f47116a2cc6a72b47e7fe2050dc73cd25bfa9f9": "0.9.0 or 0.10.0",
}
"""Names the releases, also this one, by the digest of what `veil found` deploys.

See :mod:`veil.cluster.chain.organisations.founding_check`. A change of these contracts or their arguments adds a line.
"""

EARLIER_CHANNELS = ("0.2.0",)
"""Names the first release of each earlier code of the channel's contract. Clusters may still use that code."""
