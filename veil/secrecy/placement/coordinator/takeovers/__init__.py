"""A coordinator gives replicas the places that their namespace has already (:mod:`veil.secrecy.placement.log.takeovers`)."""
