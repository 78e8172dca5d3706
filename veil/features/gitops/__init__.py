"""Follows Git repositories, and applies what their commits describe.

``fetch`` gets a commit, and ``build``, ``render`` and ``flux`` turn its files into objects. ``sync`` applies these through the
API, in the controllers' process (``controllers/gitsource.py``). ``node`` shares the statuses by ``messages``, and makes previews.
``capability`` adds this to the node, and ``api`` to its API. ``commands`` has `veil gitops`, ``explanations`` is for `veil why`,
and ``checks`` for `veil doctor`. The other modules hold what these share: the marks on objects, a source's status, and errors.
"""
