"""A registry in memory, with the rules and errors of the contract."""
