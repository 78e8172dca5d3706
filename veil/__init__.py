"""Veil: a confidential, decentralized container orchestrator.

It has ten parts, and each imports only those after it: ``cli``, ``features``, ``node``, ``api``, ``host``, ``secrecy``,
``cluster``, ``client``, ``model``, ``base``. Each part's ``__init__.py`` says what it is for.
"""

__version__ = "0.10.0"

__path__.append(f"{__path__[0]}/cli/entry_points")  # the module names by which charts and pods start Veil's programs
