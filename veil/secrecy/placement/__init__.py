"""Decides which node runs a replica.

Each role of a round has its folder, and none imports another's; the files here are what they share.

Four files put the roles together: ``core`` (all of one node), ``service`` (on asyncio), ``status_reader`` and ``audit``.

docs/internals/terms.md explains round, mark, leaf, holder and the like. These words are the code's own:

- The *view* is this node's copy of the chain's state.
- An *opening* is the signed message with which a coordinator begins a round.
- A *member* is a member of the committee, where a round is concerned. Its *partial* is its partial decryption of a result.
- A *stand-in* is that page's deputy. The coordinator and its two stand-ins are a shard's *first ranks*.
- A *stranger* is a node of another account that has given a workload's owner no permission to ask it alone
  (:mod:`veil.secrecy.placement.rules.company`).
"""
