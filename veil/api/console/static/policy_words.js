/** The cluster's policy for people: what it says, and what a draft would change of it. */
const days = (seconds) => (seconds >= 2 * 86400 ? `${Math.round(seconds / 86400)} days` : `${Math.round(seconds / 3600)} hours`);

/** The policy's fields in words; what it does not say is left to each node. */
export const inWords = (spec) => ({
  "Rounds compare nodes": spec.profile && (spec.profile === "precise" ? "finely, and name one" : "roughly"),
  "A replica starts once its placement is": spec.profile && (spec.finality || "as deep in the chain as each node's own setting says"),
  "Rounds can be audited for": spec.transcriptRetentionSeconds && days(spec.transcriptRetentionSeconds),
  "Decisions about one node in a key epoch": spec.decisionsPerCandidate && `at most ${spec.decisionsPerCandidate}${spec.decisionsPerCandidate === 512 ? ", if the epoch has no pads" : ""}`,
  "Other organisations' nodes that a workload must select": spec.minCandidates && `at least ${spec.minCandidates}`,
  "Placements on other organisations' nodes": spec.profile && (spec.replicasPerHour ? `${spec.replicasPerHour} replicas of an organisation in an hour` : "any number of replicas"),
  "A shard keeps its coordinators for": spec.terms && (spec.terms === "hours" ? "an hour" : "256 blocks"),
  "Templates of new Workloads are": spec.profile && (spec.sealedByDefault ? "sealed by default" : "public by default"),
  "State channel": spec.channelStandby ? `${spec.channel}, on standby` : spec.channel,
});

/** Lines `[what, before, after]` of what `settings` would change. */
export const differences = (spec, settings) => {
  const before = inWords(spec), after = inWords({ ...spec, ...settings });
  return Object.keys(after).filter((what) => before[what] !== after[what]).map((what) => [what, before[what], after[what]]);
};

/** What would be allowed after a change of the images: their manifests, none for every image. */
export const allowedAfter = (manifests, { allow, refuse, every }) => (every ? [] : [...new Set([...manifests, ...allow])].filter((one) => !refuse.includes(one)).sort());

/** Whether the policy says what a draft was to bring about. */
export const says = (spec, drafted) => Object.entries(drafted).every(([field, value]) => JSON.stringify(spec[field] ?? "") === JSON.stringify(value));
