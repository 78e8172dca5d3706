"""A running node loads its key epochs, claims them for its journal, and keeps them until they are retired."""
