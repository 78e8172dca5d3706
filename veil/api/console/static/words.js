/** What states, conditions and times are called, for people. */
const GOOD = new Set(["True", "Running", "Available", "Complete", "Succeeded", "Active", "alive", "ok", "agreed", "Normal"]);
const BAD = new Set(["False", "Failed", "Crashing", "Gone", "dead", "lie", "Warning"]);
const OVER = new Set(["Retired", "Later", "left"]);

export const markOf = (state) => (GOOD.has(state) ? "good" : BAD.has(state) ? "bad" : OVER.has(state) ? "over" : "wait");

const STATES = { True: "Yes", False: "No", alive: "Answers", suspect: "Slow to answer", dead: "Does not answer", left: "Has left", Cordoned: "Accepts no new work", Normal: "Note" };
export const stateWords = (state) => STATES[state] ?? state;

const REASONS = {
  OOMKilled: "Out of memory", CrashLoopBackOff: "Keeps crashing", BackoffLimitExceeded: "Failed too often", NoNodeFits: "No node has room and permits it", Withheld: "Not shown to this node",
  Appending: "Being recorded", FheUnavailable: "A key holder cannot compute", QuorumMissing: "Too few key holders answer", DataStays: "Waits for its data's node",
  TransactionMined: "Written to the chain", EpochPublished: "New keys", EpochComplete: "Complete", NoNextEpoch: "None are planned", AllMembers: "All are still members",
  SwimAlive: "Answers", SwimDown: "Does not answer", SwimSuspect: "Slow to answer", InClass: "Works", ByPeers: "Others reach it", RenewalOff: "Off", RenewalNotDue: "Not due yet",
  BlocksCome: "The chain makes blocks", WorkloadsGoOn: "No, but workloads go on", WorkloadsWait: "No, and workloads wait",
  ChainSynced: "Follows the chain", Funded: "Has ether", MeshJoined: "Sees other members", Dialled: "Open to other members", KeysReady: "Keys", NextKeysReady: "Next keys",
  FheReady: "Computes on encrypted figures", BudgetLeft: "Decisions left", KeysRenewed: "Automatic renewal", JournalWritable: "Can write to its disk", Eligible: "Accepts new work",
  RuntimeReady: "Can run containers", PidsFree: "Can start processes", GpusReady: "GPUs", Isolated: "Keeps tenants apart",
};

/** A reason or a condition's type as words. */
export const plain = (name = "") => REASONS[name] ?? name.replace(/(?<=[a-z])[A-Z](?=[a-z])/g, (letter) => ` ${letter.toLowerCase()}`);

/** What a condition says: its message, unless that only names the protocol's state. */
export const saying = ({ reason, message }) => (message && !reason?.startsWith("Swim") ? message : plain(reason));

/** An event's message without the position in the placement log, which Rounds has. */
export const eventWords = ({ reason, message }) => (reason === "Placed" ? message.replace(/: shard \d+, .*/, "") : message);

export const counted = (number, what) => `${number.toLocaleString("en")} ${what}${number === 1 ? "" : "s"}`;
export const capital = (text = "") => text.charAt(0).toUpperCase() + text.slice(1);
export const moment = (timestamp) => new Date(timestamp).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "medium" });

/** Text with escapes for the characters that are invisible, or that reorder others. */
export const visibly = (text) => text.replace(/(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]/gu, (one) => `\\u{${one.codePointAt(0).toString(16)}}`);

export const size = (bytes) => {
  const step = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  return `${Number((bytes / 1024 ** step).toFixed(1))} ${["bytes", "KiB", "MiB", "GiB", "TiB"][step]}`;
};

/** The organisation that an address stands for, by the overview. */
export const whose = (overview, address = "") => overview?.accounts[address.toLowerCase()] ?? short(address);

export const conditionOf = (object, type) => object.status?.conditions?.find((one) => one.type === type) ?? {};

export const CRASH_LOOP = "CrashLoopBackOff";

export const instanceState = ({ status }) => {
  if (status?.reason === CRASH_LOOP) return "Crashing";
  return status?.phase === "Running" && !status.ready ? "Not ready" : status?.phase ?? "Pending";
};

/** The name of the GitSource that wrote an object. */
export const sourceOf = ({ metadata }) => metadata.labels?.["veil.dev/gitsource"];

/** A reason's advice for one workload, with a command that can be pasted. A sync would undo a change that is not in Git. */
export const adviceFor = (todo, workload, instance = workload.metadata.name) => {
  const advice = todo?.replace("logs POD", `logs ${instance} -n ${workload.metadata.namespace}`);
  return sourceOf(workload) ? advice?.replace("apply it again", "commit it to Git") : advice;
};

/** How a workload fares: `{state, reason, message}`, the last two only where it is not well. */
export const fares = (workload) => {
  const is = (type, status) => conditionOf(workload, type).status === status;
  const why = (state, type) => ({ state, reason: conditionOf(workload, type).reason, message: conditionOf(workload, type).message });
  if (is("Failed", "True")) return why("Failed", "Failed");
  if (is("Complete", "True")) return { state: "Complete" };
  if (is("Available", "True")) return { state: "Available" };
  if (is("Placed", "False")) return why("Waiting", "Placed");
  if (conditionOf(workload, "Available").reason === CRASH_LOOP) return why("Crashing", "Available");
  return is("Available", "False") ? why("Starting", "Available") : why("Unknown", "Available");
};

export const readiness = ({ spec, status }) =>
  status?.succeeded !== undefined ? `${status.succeeded}/${spec.replicas ?? 1} ended` : `${status?.readyReplicas ?? "?"}/${spec.replicas ?? 1}`;

/** As `veil get` has it: seconds, then minutes, hours, days. */
export const age = (timestamp, now = Date.now()) => {
  const seconds = Math.max(0, Math.floor((now - Date.parse(timestamp)) / 1000));
  if (Number.isNaN(seconds)) return "";
  if (seconds < 120) return `${seconds}s`;
  if (seconds < 3 * 3600) return `${Math.floor(seconds / 60)}m`;
  return seconds < 48 * 3600 ? `${Math.floor(seconds / 3600)}h` : `${Math.floor(seconds / 86400)}d`;
};

/** Without the label that only repeats the name. */
export const labelsOf = ({ metadata: { name, labels = {} } }) =>
  Object.entries(labels).filter(([key, value]) => key !== "kubernetes.io/hostname" || value !== name).map((pair) => pair.join("=")).join(" ");

/** An identifier by its first and last characters. */
export const short = (text = "") => (text.length > 17 ? `${text.slice(0, 8)}…${text.slice(-8)}` : text);

const SEEN_BY_ALL = new Set(["Reachable", "Eligible", "Dialled"]);

/** The node that is asked: of others only what can be seen from outside is known. */
export const ownNode = (nodes) => nodes.find((node) => node.status?.conditions?.some(({ type }) => !SEEN_BY_ALL.has(type)));

const waits = ({ status }) => !status?.ready && status?.phase !== "Succeeded";

/** Why instances are not ready, those with one reason together: `{reason, message, names}`. */
export const reasons = (instances) => {
  const found = new Map();
  for (const instance of instances.filter(waits)) {
    const placed = conditionOf(instance, "Placed");
    const { reason = "", message = "" } = placed.status === "True" ? instance.status : { ...instance.status, ...placed };
    const known = found.get(reason) ?? { reason, message, names: [] };
    known.names.push(instance.metadata.name);
    found.set(reason, known);
  }
  return [...found.values()].sort((one, other) => other.names.length - one.names.length);
};

const sum = (containers, figure) => containers.reduce((all, { usage }) => all + parseInt(usage[figure], 10), 0);

const inMi = (ki) => `${Math.round(ki / 1024)}Mi`;

/** What instances use, by name, of PodMetrics in millicores and KiB. Their disk is not known at once. */
export const used = (metrics) =>
  new Map(metrics.map(({ metadata, containers, usage }) => [metadata.name, { cpu: `${sum(containers, "cpu")}m`, memory: inMi(sum(containers, "memory")), disk: usage ? inMi(parseInt(usage.storage, 10)) : "" }]));

/** What all of these instances use together: cores and bytes. */
export const usedTogether = (metrics) => {
  const containers = metrics.flatMap((one) => one.containers);
  return { cpu: sum(containers, "cpu") / 1000, memory: sum(containers, "memory") * 1024 };
};

/** Images as people tell them apart: of a digest the first digits are enough. */
export const shortImage = (image) => image.replace(/(sha256:[0-9a-f]{8})[0-9a-f]+/, "$1…");

/** How many there are of each state, those that need somebody first: `[state, count]`. */
export const tally = (states) => {
  const found = new Map();
  for (const state of states) found.set(state, (found.get(state) ?? 0) + 1);
  const order = ["bad", "wait", "good", "over"];
  return [...found].sort(([one], [other]) => order.indexOf(markOf(one)) - order.indexOf(markOf(other)));
};

const PLACES = { Node: "members", KeyEpoch: "keys", ClusterPolicy: "policy", Operator: "members" };

/** What an event is about, and the screen that shows it: `{text, to}`. */
export const subjectOf = ({ metadata: { namespace }, of, names, involvedObject: { kind, name } }) => {
  if (kind === "Operator") return { text: "own transactions", to: [PLACES.Operator] };
  if (kind === "ClusterPolicy") return { text: "the policy", to: [PLACES.ClusterPolicy] };
  if (kind in PLACES) return { text: name, to: [PLACES[kind], name] };
  return { text: `${namespace}/${names.size > 1 ? `${of}: ${names.size} Pods` : name}`, to: [kind === "GitSource" ? "sources" : "workloads", namespace, of] };
};

/** The one row of a crash loop stands for these too. */
const IN_CRASH_LOOP = new Set(["Restarting", "Restarted"]);
const objectOf = ({ metadata, involvedObject }) => `${metadata.namespace}/${involvedObject.name}`;

/** Events, newest first; what happened to several objects of one workload in the same words is told once: `{names, …event}`. */
export const together = (events) => {
  const found = new Map();
  const looping = new Set(events.filter(({ reason }) => reason === CRASH_LOOP).map(objectOf));
  for (const event of events.toSorted((one, other) => other.lastTimestamp.localeCompare(one.lastTimestamp))) {
    if (IN_CRASH_LOOP.has(event.reason) && looping.has(objectOf(event))) continue;
    const of = event.metadata.labels?.["veil.dev/workload"] ?? event.involvedObject.name;
    const what = [event.metadata.namespace, of, event.reason, event.reason === CRASH_LOOP ? "" : event.message].join("\n");
    const known = found.get(what);
    if (known) known.names.add(event.involvedObject.name), (known.count += event.count ?? 1);
    else found.set(what, { ...event, of, names: new Set([event.involvedObject.name]), count: event.count ?? 1 });
  }
  return [...found.values()];
};
