"""Computes on encrypted figures with fully homomorphic encryption: keys, circuits, evaluation and threshold decryption."""
