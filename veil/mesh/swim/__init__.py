"""Detects failed nodes by SWIM with Lifeguard: a pure state machine from time, messages and randomness to effects."""
