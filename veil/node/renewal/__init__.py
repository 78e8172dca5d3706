"""Under their operators' standing consent, nodes make, publish and activate the next key epoch (docs/how-to/rotate-keys.md).

An operator gives that *standing consent* once, for all later renewals, with `veil key renewal on`.

No node leads, and no node proposes anything. Each computes the plan itself (:mod:`.plan`), asks the plan's members how far they
are (:mod:`.statuses`), and does its next step (:mod:`.renewer`). Another node's word decides at most when a ceremony happens.
"""
