"""Several dealers make an epoch's keys together, and the secret key is never whole (docs/internals/joint-keys.md)."""
