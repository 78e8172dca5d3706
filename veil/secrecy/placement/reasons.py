"""Names why something is not done: stable identifiers, shown in conditions and logs. They never carry a figure.

``docs/reference/reasons.md`` explains each one. *Anchored* means recorded on the chain.
"""

# of a replica that waits (conditions)
NO_NODE_FITS = "NoNodeFits"
DATA_STAYS = "DataStays"
NO_CANDIDATES = "NoCandidates"
FHE_UNAVAILABLE = "FheUnavailable"
QUORUM_MISSING = "QuorumMissing"
COMMITTEE_BUSY = "CommitteeBusy"
STORAGE_UNAVAILABLE = "StorageUnavailable"
DEMAND_NOT_IN_EPOCH = "DemandNotInEpoch"
EPOCH_MISSING = "EpochMissing"
BUDGET_EXHAUSTED = "BudgetExhausted"
NAMESPACE_LIMIT = "NamespaceLimit"
HOURLY_LIMIT = "HourlyLimit"
FEW_CANDIDATES = "FewCandidates"
NO_PLACE_APART = "NoPlaceApart"
DECRYPTION_DISPUTED = "DecryptionDisputed"
POLICY_UNREADABLE = "PolicyUnreadable"
PLACING = "Placing"
APPENDING = "Appending"
CHAIN_STANDS = "ChainStands"
LISTENING = "Listening"
NODE_LOST = "NodeLost"
HELD_ELSEWHERE = "HeldElsewhere"
NO_ROOM_FOR_GROUP = "NoRoomForGroup"
HOLD_EXPIRED = "HoldExpired"

# of a replica that waits, as the node that shows it works out
PERMISSION_NEEDED = "PermissionNeeded"

# of a replica of a trial that is answered
PLACE_FOUND = "PlaceFound"
NO_PLACE_FOUND = "NoPlaceFound"

# of a committee member that withholds its partial decryption of a round's result
CIRCUIT_UNKNOWN = "CircuitUnknown"
EPOCH_DIFFERS = "EpochDiffers"
NOT_COORDINATOR = "NotCoordinator"
ROUND_EXPIRED = "RoundExpired"
ROUND_SPENT = "RoundSpent"  # a round is good for one decryption, and this one was used or opened differently before
NOT_ANCHORED = "NotAnchored"  # the member does not see the round's workload, generation or replicas on the chain
DEMAND_NOT_ANCHORED = "DemandNotAnchored"  # the demand is not the chain's for this workload and key epoch, or is unavailable
DEMAND_NOT_PROVEN = "DemandNotProven"
CANDIDATES_WRONG = "CandidatesWrong"
CANDIDATE_OMITTED = "CandidateOmitted"
COMMITS_WRONG = "CommitsWrong"
CIPHERTEXT_REUSED = "CiphertextReused"
TELEMETRY_MISSING = "TelemetryMissing"
MEMBERS_WRONG = "MembersWrong"  # the committee members that the coordinator asked are no valid quorum
EVALUATION_DIFFERS = "EvaluationDiffers"
NO_SHARE = "NoShare"  # the node has no key share of the epoch
EXCLUSION_UNFOUNDED = "ExclusionUnfounded"
FORM_OUTDATED = "FormOutdated"  # the cluster's policy requires a newer format of rounds

# of a node that is left out of a round, beside CiphertextReused, TelemetryMissing and BudgetExhausted
GONE = "Gone"
REFUSED = "Refused"
ORGANISATION_SERVED = "OrganisationServed"  # its organisation already has as many replicas as the workload's rules allow
REGION_SERVED = "RegionServed"  # the same for its region
NOT_OWN = "NotOwn"  # the round asks only the nodes of the workload's own organisation
NOT_PERMITTED = "NotPermitted"

SPOILT = (TELEMETRY_MISSING, CIPHERTEXT_REUSED, BUDGET_EXHAUSTED)
"""The reasons for which members blame some candidates. The next round can succeed without those."""

# of a candidate that declines
CAPACITY_SHORT = "CapacityShort"
OUTGROWN = "Outgrown"  # the replica is larger than the place that it was to take over
KEY_UNAVAILABLE = "KeyUnavailable"
ALREADY_BOUND = "AlreadyBound"
RELEASED = "Released"
STALE = "Stale"

# of a coordinator that ends a binding
SUPERSEDED = "Superseded"
DELETED = "Deleted"
SCALED_DOWN = "ScaledDown"
RETIRED = "Retired"

# of a node that ends what it holds
NOT_MEMBER = "NotMember"
EVICTED = "Evicted"
UNDER_NOTICE = "UnderNotice"

# of a placement (condition DecryptionChecked)
DECRYPTION_CHECKED = "QuorumAgreed"
DECRYPTION_UNCHECKED = "DecryptionUnchecked"
NO_DECISION = "NoDecision"

# of a winner
STARTING = "Starting"
WAITING_FOR_FINALITY = "WaitingForFinality"
WAITING_FOR_KEY = "WaitingForKey"
WAITING_FOR_HOLDER = "WaitingForHolder"
STOPPED = "Stopped"
