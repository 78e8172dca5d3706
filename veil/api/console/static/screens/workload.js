/** One workload: how it fares, what belongs to it, and what it uses. */
import { useRights } from "../rights.js";
import { Table, useFilter } from "../table.js";
import { API, Away, Command, Facts, Go, html, List, Mark, Problem, Sentence, useAnswer, useMemo, useObjects, usePolled, useState } from "../ui.js";
import { adviceFor, age, conditionOf, CRASH_LOOP, fares, instanceState, markOf, plain, readiness, reasons, saying, shortImage, sourceOf, used } from "../words.js";
import { Happened } from "./events.js";
import { LastLines } from "./logs.js";
import { lastBackup } from "./storage.js";
import { Use } from "./use.js";
import { WorkloadActions } from "./workload_actions.js";

const ROUNDS_SHOWN = 10, FILTERED_FROM = 10, NAMED_MAX = 5;
const RELATED = ["services", "ingresses", "persistentvolumeclaims", "horizontalpodautoscalers"];
const ON_IT = { scale: "patch workloads/scale", patch: "patch workloads", update: "update workloads", delete: "delete workloads" };
const AROUND = { log: "get instances/log", shell: "create pods/exec", instances: "watch instances", events: "watch events", ...Object.fromEntries(RELATED.map((plural) => [plural, `list ${plural}`])) };

/** With what each uses, where the node says it. */
const instanceColumns = (use, may) => [
  ["Name", ({ metadata }) => metadata.name],
  ["State", (instance) => html`<${Mark} state=${instanceState(instance)} />`, "7.5rem"],
  ["Restarts", ({ status }) => status?.restarts ?? 0, "6rem", "minor"],
  ["Node", ({ status }) => status?.node, "8rem", "minor"],
  ...Object.entries({ CPU: "cpu", Memory: "memory", Disk: "disk" }).filter(([, part]) => [...use.values()].some((one) => one[part])).map(([title, part]) => [title, ({ metadata }) => use.get(metadata.name)?.[part], "5.5rem", "minor"]),
  ["Open", ({ metadata: { namespace, name }, status }) => status?.node && html`${may.log && html`<${Go} to=${["logs", namespace, name]}>log<//>`} ${may.shell && html`<${Go} to=${["shell", namespace, name]}>shell<//>`}`, "6rem"],
];

const named = ({ node, peer }) => node || peer;

/** Of its rounds, also those that placed nothing: the chain has no trace of them. */
const ROUNDS = {
  When: (one) => `${age(one.openedAt)} ago, by ${named(one.coordinator)}`,
  Result: (one) => html`<span class=${one.outcome === "Placed" ? "good" : "wait"}>${plain(one.outcome) || "under way"}</span> <span class="note">${one.message}</span>`,
  For: (one) => `${one.replicas.length === 1 ? "replica" : "replicas"} ${one.replicas.map((number) => `#${number}`).join(", ")}`,
  "Nodes asked": (one) => one.candidates,
  "Left out": (one) => one.leftOut.map((left) => `${named(left)}: ${plain(left.reason).toLowerCase()}`).join(", ") || "none",
  Took: ({ steps }) => steps.length > 0 && `${(steps.at(-1).afterMilliseconds / 1000).toFixed(1)} s`,
};

const Why = ({ found: { reason, message, names }, words, workload, mayReadLog }) => html`<div class="reason">
  <p><strong>${names.slice(0, NAMED_MAX).join(", ")}${names.length > NAMED_MAX && ` and ${names.length - NAMED_MAX} more`}: ${plain(reason) || "not started yet"}</strong></p>
  <p><${Sentence} text=${words[reason]?.meaning} /></p><p><${Sentence} text=${adviceFor(words[reason]?.todo, workload, names[0])} /></p>${message && html`<p class="note">${message}</p>`}
  ${reason === CRASH_LOOP && mayReadLog && html`<${LastLines} namespace=${workload.metadata.namespace} name=${names[0]} />`}</div>`;

const aimOf = ({ resource, containerResource }) => {
  const { name, target } = resource ?? containerResource ?? {};
  return target ? `${name === "cpu" ? "CPU" : name} at ${target.averageValue ?? `${target.averageUtilization} %`}` : [];
};

const unless = (condition) => condition.status && condition.status !== "True" && html` <span class=${markOf(condition.status)}>${saying(condition)}</span>`;

const Related = ({ of: { services, sites, claims, autoscalers } }) => html`<div class="tiles">${Object.entries({
  Services: services.map(({ name, ports }) => html`<strong>${name}</strong>, ${ports.length ? `port ${ports.join(", ")}` : "any port"}`),
  Sites: sites.map((one) => html`<strong>${one.address}</strong>${unless(conditionOf(one, "Ready"))}`),
  Claims: claims.map((one) => html`<${Go} to=${["storage", one.metadata.namespace, one.metadata.name]}>${one.metadata.name}<//> ${lastBackup(one)}`),
  Autoscaler: autoscalers.map((one) => html`<strong>${one.spec.minReplicas ?? 1} to ${one.spec.maxReplicas} replicas</strong>${one.metrics.flatMap(aimOf).map((aim) => `, keeps ${aim}`)}${unless(conditionOf(one, "ScalingActive"))}`),
}).map(([title, lines]) => lines.length > 0 && html`<section class="card" aria-label=${title}><h2>${title}</h2>${lines.map((line) => html`<p>${line}</p>`)}</section>`)}</div>`;

const imagesOf = ({ spec }) => spec.template?.containers?.map(({ image }) => html`<div title=${image}>${shortImage(image)}</div>`);

export const Workload = ({ namespace, name, go, words }) => {
  const select = `labelSelector=${encodeURIComponent(`veil.dev/workload=${name}`)}`, here = `${API}/namespaces/${namespace}`;
  const may = useRights(ON_IT, namespace, name), around = useRights(AROUND, namespace), [done, setDone] = useState("");
  const workloads = useObjects(`${here}/workloads?fieldSelector=${encodeURIComponent(`metadata.name=${name}`)}`), [workload] = workloads.list;
  const instances = useObjects(around.instances !== false && `${here}/instances?${select}`), events = useObjects(around.events && `/api/v1/namespaces/${namespace}/events?${select}`);
  const { answer: related, problem } = useAnswer(workload && around.known && `/workload/${namespace}/${name}?kinds=${RELATED.filter((plural) => around[plural])}`);
  const metrics = usePolled(workload && `/apis/metrics.k8s.io/v1beta1/namespaces/${namespace}/pods?${select}`), rounds = usePolled(workload && `${here}/workloads/${name}/rounds`);
  const waiting = useMemo(() => reasons(instances.list), [instances]), state = workload && fares(workload);
  const [filter, found] = useFilter(instances.list, "Pods", ({ metadata, status }) => `${metadata.name} ${status?.phase} ${status?.node} ${status?.reason}`);
  return html`<h1>${namespace}/${name}</h1><${Away} of=${workloads} />
    ${workloads.whole && !workload && html`<p role="status">There is no such workload.</p>`}
    ${workload && html`<${Facts} facts=${{ State: html`<${Mark} state=${state.state} /> ${state.message}`, Ready: readiness(workload), Kind: related?.kind, Image: imagesOf(workload),
      "Git source": sourceOf(workload) && html`<${Go} to=${["sources", namespace, sourceOf(workload)]}>${sourceOf(workload)}<//>` }} />`}
    ${workload && may.known && (related || problem) && html`<div class="bar" role="group" aria-label="Actions">
      ${around.log && html`<a class="button main" href=${`#logs/${namespace}/workload/${name}`}>Log of all replicas</a>`}
      ${may.patch && html`<a class="button" href=${`#apply/workloads/${namespace}/${name}`}>Change it</a>`}
      <${WorkloadActions} workload=${workload} related=${related} may=${may} go=${go} done=${setDone} /></div>`}
    <p role="status">${done}</p><${Problem} text=${!workloads.away && problem} />
    ${workload && waiting.map((found) => html`<${Why} key=${found.reason} found=${found} words=${words} workload=${workload} mayReadLog=${around.log} />`)}
    ${related && html`<${Related} of=${related} />`}
    ${around.instances !== false && html`<h2>Pods</h2>${instances.list.length > FILTERED_FROM && html`<div class="bar">${filter}</div>`}
      <${Table} label="Pods" columns=${instanceColumns(used(metrics), around)} rows=${found} open=${around.log ? ({ metadata }) => go("logs", namespace, metadata.name) : null} empty=${instances.whole && "no instance"} />`}
    <${Use} metrics=${metrics} />
    ${rounds.length > 0 && html`<h2>Searches for a node</h2><${List} label="Searches for a node" columns=${ROUNDS} rows=${rounds.slice(0, ROUNDS_SHOWN)} />`}
    ${rounds.length > ROUNDS_SHOWN && html`<p class="note">and ${rounds.length - ROUNDS_SHOWN} before</p>`}
    <${Happened} events=${events.list} />
    <${Command}>veil describe workload ${name} -n ${namespace}<//>`;
};
