"""Serves a node's objects in the form of Kubernetes' API, to `veil`, kubectl, the console and the controllers.

A request passes ``access``, which finds its user and checks the user's rights, and then one of the ``routes``. ``verbs`` reads
and writes objects, ``kubernetes`` shows them as Pods and Deployments, and ``streams`` carries logs and commands. ``console``
serves the pages for a browser, and ``signin`` finds out who a token stands for. ``extension`` says what a feature may add.
"""
