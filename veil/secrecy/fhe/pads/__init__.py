"""Pads are ciphertexts of random tables, proven well-formed long before a round needs them.

In the round a node sends the difference between its table and the pad's, in clear: 5 bits a slot, uniform to any party that does
not know the pad's table. Members add it to the pad and have a ciphertext of the table, made by a node that knows what it holds.
The argument, its assumptions and what it leaves open are in docs/internals/pads.md.

An epoch whose encoding says ``"telemetry":"pads"`` and ``"demands":"pads"`` accepts only padded inputs, as every new epoch
does.
"""
