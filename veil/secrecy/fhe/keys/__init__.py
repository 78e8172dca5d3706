"""Makes an epoch's keys in a ceremony, and deals the shares."""
