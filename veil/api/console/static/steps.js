/** A placement round, step by step: who saw what of it, and what an audit says of that. */
export const PARTIES = ["Coordinator", "Committee", "Candidates", "Winner", "Everybody (chain)"];

const clear = (what) => ({ as: "clear", what });
const sealed = (what) => ({ as: "sealed", what });

/** What a coordinator notes at the end of a step, where it does. */
const NOTED = { Committed: "committed", Decrypted: "decided", Offered: "accepted" };

/** The step, what each of PARTIES saw, and the audit's checks that are about it. */
export const STEPS = [
  ["Opened", [clear("the workload's labels and policy"), clear("the same"), clear("the same"), , ,], ["opening", "left out", "demand"]],
  ["Committed", [sealed("a hash of each candidate's figures"), sealed("the same"), clear("only their own figures"), , ,], ["inputs", "one story"]],
  ["Evaluated", [sealed("the result"), sealed("demand and figures, encrypted"), , , ,], ["telemetry", "evaluation"]],
  ["Decrypted", [clear("all marked nodes: the best, in no order"), sealed("the marks"), clear("only their own mark"), , ,], ["partials", "decision"]],
  ["Offered", [clear("which nodes accepted or refused"), clear("which nodes got an offer"), , clear("exact resources, the template"), ,], []],
  ["Appended", [clear("the leaf"), , , clear("the leaf"), sealed("a salted hash")], ["log", "leaves", "leaf", "contract", "signed", "named"]],
];

/** The steps of a replica that took over a place: it had no round. */
const TAKEOVER = [
  ["Taken over", [clear("the place, and that the replica fits it"), clear("the place"), , clear("exact resources, the template"), ,], ["takeover"]],
  STEPS.at(-1),
];

/** The steps of a replica that went to a node of its owner: it had no round. */
const HOME = [
  ["Offered at home", [clear("which of the owner's nodes accepted or refused"), clear("at most which nodes got an offer"), , clear("exact resources, the template"), ,], ["home"]],
  STEPS.at(-1),
];

const stepsOf = ({ checks }) => checks.map(({ check }) => ({ takeover: TAKEOVER, home: HOME })[check]).find(Boolean) ?? STEPS;

/** False if the audit shows that no round has decided the placement. */
export const hadRound = (audit) => stepsOf(audit) === STEPS;

/** What PARTIES saw instead, in a key epoch that does not seal its marks. */
const UNSEALED = { Decrypted: [clear("at most the order of the nodes that have room"), clear("the same"), , , ,] };

/** True if the KeyEpoch is known to seal its marks: it has a circuit of the shape `top`. */
export const sealsMarks = (epoch) => Boolean(epoch?.spec.circuits?.some(({ name }) => name.includes("-top-")));

/** The audit's checks by step; those that belong to none come last. `noted`: the steps that the round's coordinator remembers. */
export const checksOf = (audit, noted = [], marksSealed = true) => {
  const left = new Map(audit.checks.map((check) => [check.check, check]));
  const steps = stepsOf(audit).map(([name, saw, about]) => {
    const checks = about.flatMap((check) => left.get(check) ?? []);
    for (const { check } of checks) left.delete(check);
    const after = noted.find(({ step }) => step === NOTED[name])?.afterMilliseconds;
    const seen = marksSealed ? saw : UNSEALED[name] ?? saw;
    return { name, after, saw: PARTIES.map((_, party) => seen[party]), checks };
  });
  return left.size ? [...steps, { name: "Other checks", saw: PARTIES.map(() => undefined), checks: [...left.values()] }] : steps;
};

/** Placements, newest first, each with the own instance that it is of: of others there is only a salted hash. */
export const withInstances = (placements, instances) => {
  const known = new Map(instances.map((instance) => [instance.status?.placement?.leaf, instance]));
  return placements
    .map((placement) => ({ ...placement, instance: placement.spec.leaf && known.get(placement.spec.leaf) }))
    .sort((one, other) => other.spec.block - one.spec.block || other.spec.sequence - one.spec.sequence);
};
