"""Finds out who a bearer token stands for: a person whom the organisation's OpenID provider vouches for, or a program."""
