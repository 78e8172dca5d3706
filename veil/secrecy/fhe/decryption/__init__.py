"""Opens a result by a quorum of key holders: partial decryptions, and what they add up to."""
