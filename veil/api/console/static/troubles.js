/** Works out who has to do what, from what the node shows. Each trouble is `{who, what, detail, todo, to}`. */
import { adviceFor, conditionOf, counted, fares, ownNode, plain, saying } from "./words.js";

const operatorOf = ({ metadata, status }) => status.organisationName || `the operator of ${metadata.name}`;
const inNamespace = ({ metadata: { namespace, name } }, screen) => ({ who: `users of ${namespace}`, to: [screen, namespace, name] });

/** A line of `veil status`. */
export const ofLine = (line) => {
  const [who, ...what] = line.split(": ");
  return { who, what: what.join(": ") };
};

/** An operator has chosen these: a cordon, and a node in a Kubernetes cluster that only dials out. */
const isMeant = (node, { type, reason }) => reason === "Cordoned" || (type === "Dialled" && reason === "NotPublished" && conditionOf(node, "RoomHeld").type);

export const ofNodes = (nodes, words) => {
  const own = ownNode(nodes), about = (node) => ({ who: operatorOf(node), to: ["members", node.metadata.name] });
  const unmet = own?.status.conditions.filter((one) => one.status === "False" && one.type !== "BlocksCome" && !isMeant(own, one)) ?? [];
  const silent = nodes.filter((one) => one !== own && ["Active", "Cordoned"].includes(one.status.phase) && conditionOf(one, "Reachable").status === "False");
  return [
    ...unmet.map((one) => ({ ...about(own), what: `Node ${own.metadata.name}: ${saying(one)}`, todo: (words[`Node.${one.reason}`] ?? words[`Node.${one.type}`])?.todo })),
    ...silent.map((one) => ({ ...about(one), what: `Node ${one.metadata.name} does not answer`, todo: "Start it, or repair its network." })),
    ...nodes.filter(({ status }) => status.phase === "Pending").map((one) => ({ ...about(one), who: "an administrator of the registry", what: `Node ${one.metadata.name} waits to be admitted`, todo: "Run `veil node approve`, if you know its operator." })),
  ];
};

/** False for a workload of another organisation, whose state this node does not get. */
export const isKnown = (workload) => !workload.status?.conditions?.some(({ reason }) => reason === "Withheld");

const UNWELL = { Failed: "has failed", Crashing: "keeps crashing", Waiting: "waits for a node", Starting: "is not ready", Unknown: "has not reported yet" };

export const ofWorkloads = (workloads, words) => workloads.filter(isKnown).flatMap((one) => {
  const state = fares(one), stuck = ["Progressing", "Placed"].map((type) => conditionOf(one, type)).find(({ status }) => status === "False");
  const [how, cause] = state.state in UNWELL ? [UNWELL[state.state], state] : ["runs, but its last change waits", state.state === "Available" && stuck];
  return cause ? [{ ...inNamespace(one, "workloads"), what: `Workload ${one.metadata.name} ${how}`, detail: saying(cause), todo: adviceFor(words[cause.reason]?.todo, one) }] : [];
});

export const ofClaims = (claims) => claims.filter(({ status }) => status?.veilBackup?.failing)
  .map((one) => ({ ...inNamespace(one, "storage"), what: `Backups of ${one.metadata.name} fail`, detail: one.status.veilBackup.lastFailure?.message }));

/** Of objects with the condition Ready. `screen` is empty for those that have none. */
export const ofUnready = (objects, called, screen, words) => objects.flatMap((one) => {
  const { status, reason, message } = conditionOf(one, "Ready"), { who, to } = inNamespace(one, screen);
  return status === "False" ? [{ who, to: screen && to, what: `${called} ${one.metadata.name}: ${plain(reason).toLowerCase()}`, detail: message, todo: words[reason]?.todo }] : [];
});

export const ofDatasets = (datasets) => datasets
  .flatMap(({ name, requests, reviews }) => [requests && `Dataset ${name} has ${counted(requests, "program")} to decide on`, reviews && `Dataset ${name} has the results of ${counted(reviews, "run")} to review`])
  .filter(Boolean).map((what) => ({ who: "this node's operator", what, to: ["datasets"] }));

export const ofStandstill = (nodes, words) => {
  const own = ownNode(nodes), { status, message } = own ? conditionOf(own, "BlocksCome") : {};
  if (status !== "False") return [];
  const [what, ...detail] = message.split(". ");
  return [{ who: own.status.standstill?.silent?.join(", ") || "the chain's operators", what, detail: detail.join(". "), todo: words["Node.BlocksCome"]?.todo }];
};

export const ofCluster = ({ next }) => next.map(ofLine);
