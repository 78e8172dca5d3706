"""The API's client: typed requests, two transports (asyncio, blocking), the kubeconfig.

Programs, the controllers and the command `veil` reach a node through it. ``command_line`` holds what all commands share.

Nothing is imported here: the command line must not pay for aiohttp.
"""
