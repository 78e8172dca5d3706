import { age, fares, reasons, shortImage, tally, together, used } from "../words.js";
import { Table, useFilter } from "../table.js";
import { Away, Command, Facts, html, Mark, useMemo, useObjects, usePolled, Wide } from "../ui.js";

const API = "/apis/veil.dev/v1alpha1";

const ready = ({ spec, status }) =>
  status?.succeeded !== undefined ? `${status.succeeded}/${spec.replicas ?? 1} ended` : `${status?.readyReplicas ?? "?"}/${spec.replicas ?? 1}`;

/** A link in a row, which is opened in place of the row. */
const Go = ({ to, children }) => html`<a href=${`#${to}`} onClick=${(event) => event.stopPropagation()}>${children}</a>`;

const logOf = ({ metadata: { namespace, name } }) => `logs/${namespace}/workload/${name}`;

const WORKLOADS = [
  ["Namespace", ({ metadata }) => metadata.namespace, "12rem", "minor"],
  ["Name", ({ metadata }) => metadata.name],
  ["State", (workload) => html`<${Mark} state=${fares(workload).state} />`, "8rem"],
  ["Ready", ready, "7rem", "minor"],
  ["Why", (workload) => fares(workload).reason, "14rem", "minor"],
  ["Age", ({ metadata }) => age(metadata.creationTimestamp), "5rem", "minor"],
  ["Open", (workload) => html`<${Go} to=${logOf(workload)}>log<//>`, "4rem"],
];

const INSTANCES = [
  ["Name", ({ metadata }) => metadata.name],
  ["Phase", ({ status }) => html`<${Mark} state=${status?.phase ?? "Pending"} />`, "8rem"],
  ["Ready", ({ status }) => (status?.ready ? "yes" : "no"), "5rem", "minor"],
  ["Restarts", ({ status }) => status?.restarts ?? 0, "6rem", "minor"],
  ["Node", ({ status }) => status?.node, "8rem", "minor"],
  ["Why", ({ status }) => (status?.ready ? "" : status?.reason), "10rem", "minor"],
  ["Open", ({ metadata: { namespace, name }, status }) => status?.node && html`<${Go} to=${`logs/${namespace}/${name}`}>log<//> <${Go} to=${`shell/${namespace}/${name}`}>shell<//>`, "7rem"],
];

/** With what each uses, where the node says it. */
const withUse = (use) => {
  const columns = Object.entries({ CPU: "cpu", Memory: "memory", Disk: "disk" }).filter(([, part]) => [...use.values()].some((one) => one[part])).map(([title, part]) => [title, ({ metadata }) => use.get(metadata.name)?.[part], "5rem", "minor"]);
  return use.size ? INSTANCES.toSpliced(-1, 0, ...columns) : INSTANCES;
};

const named = ({ node, peer }) => node || peer;
const ROUNDS_SHOWN = 10, FILTERED_FROM = 10;
const seconds = (milliseconds) => `${(milliseconds / 1000).toFixed(1)} s`;

/** Its rounds, also those that placed nothing: the chain has no trace of them. */
const Attempts = ({ rounds }) => html`<h2>Rounds</h2>
  <${Wide} label="Rounds"><table><thead><tr><th>Opened</th><th>Came to</th><th>Replicas</th><th>Nodes asked</th><th>Left out</th><th>Steps</th></tr></thead>
    <tbody>${rounds.slice(0, ROUNDS_SHOWN).map((one) => html`<tr key=${one.round}><td>${age(one.openedAt)} ago by ${named(one.coordinator)}</td>
      <td><span class=${one.outcome === "Placed" ? "good" : "wait"}>${one.outcome || "under way"}</span> ${one.message}</td><td>${one.replicas.join(", ")}</td><td>${one.candidates}</td>
      <td>${one.leftOut.map((left) => `${named(left)}: ${left.reason}`).join(", ") || "nobody"}</td>
      <td>${one.steps.map(({ step, afterMilliseconds }) => `${step} after ${seconds(afterMilliseconds)}`).join(", ")}</td></tr>`)}</tbody></table><//>
  ${rounds.length > ROUNDS_SHOWN && html`<p class="note">and ${rounds.length - ROUNDS_SHOWN} before</p>`}`;

const NAMED_MAX = 5;

const Why = ({ found: { reason, message, names }, words }) => html`<div class="reason">
  <p><strong>${names.slice(0, NAMED_MAX).join(", ")}${names.length > NAMED_MAX && ` and ${names.length - NAMED_MAX} more`}: ${reason || "not started yet"}</strong></p>
  <p>${words[reason]?.meaning}</p><p>${words[reason]?.todo}</p>${message && html`<p class="note">${message}</p>`}</div>`;

const imagesOf = ({ spec }) => spec.template?.containers?.map(({ image }) => html`<div key=${image} title=${image}>${shortImage(image)}</div>`);

const Workload = ({ namespace, name, go, about, words }) => {
  const select = `labelSelector=${encodeURIComponent(`veil.dev/workload=${name}`)}`;
  const workloads = useObjects(`${API}/namespaces/${namespace}/workloads?fieldSelector=${encodeURIComponent(`metadata.name=${name}`)}`), [workload] = workloads.list;
  const instances = useObjects(`${API}/namespaces/${namespace}/instances?${select}`);
  const events = useObjects(`/api/v1/namespaces/${namespace}/events?${select}`);
  const waiting = useMemo(() => reasons(instances.list), [instances]);
  const [filter, found] = useFilter(instances.list, "instances", ({ metadata, status }) => `${metadata.name} ${status?.phase} ${status?.node} ${status?.reason}`);
  const use = used(usePolled(workload && `/apis/metrics.k8s.io/v1beta1/namespaces/${namespace}/pods?${select}`));
  const rounds = usePolled(workload && `${API}/namespaces/${namespace}/workloads/${name}/rounds`);
  const state = workload && fares(workload);
  return html`<h1>${namespace}/${name}</h1><${Away} of=${workloads} />
    ${workloads.whole && !workload && html`<p role="status">There is no such workload.</p>`}
    ${workload && html`<${Facts} facts=${{ State: html`<${Mark} state=${state.state} /> ${state.message}`, Ready: ready(workload), Image: imagesOf(workload) }} />
      <p class="bar"><a class="button main" href=${`#${logOf(workload)}`}>Log of all replicas</a>${!about.account && html`<a class="button" href=${`#apply/workloads/${namespace}/${name}`}>Change it</a>`}</p>`}
    ${waiting.map((found) => html`<${Why} key=${found.reason} found=${found} words=${words} />`)}
    <h2>Instances</h2>${instances.list.length > FILTERED_FROM && html`<div class="bar">${filter}</div>`}
    <${Table} label="Instances" columns=${withUse(use)} rows=${found} open=${({ metadata }) => go("logs", namespace, metadata.name)} empty=${instances.whole && "no instance yet"} />
    ${rounds.length > 0 && html`<${Attempts} rounds=${rounds} />`}
    ${events.list.length > 0 && html`<h2>What happened</h2><${Happened} events=${events.list} />`}
    <${Command}>veil describe workload ${name} -n ${namespace}<//>`;
};

/** The newest of some events. */
export const Happened = ({ events, most = 20 }) => html`<${Wide} label="What happened"><table><thead><tr><th>Ago</th><th>Kind</th><th>Reason</th><th>What</th></tr></thead>
  <tbody>${together(events).slice(0, most).map((one) => html`<tr key=${one.metadata.name}>
    <td>${age(one.lastTimestamp)}</td><td><${Mark} state=${one.type} /></td><td>${one.reason}</td>
    <td>${one.names.size > 1 ? `${one.names.size} of ${one.of}` : one.involvedObject.name}: ${one.message}</td></tr>`)}</tbody></table><//>`;

export const Workloads = ({ rest: [namespace, name], go, about, words }) => {
  const workloads = useObjects(`${API}/workloads`);
  const [filter, found, setFilter] = useFilter(workloads.list, "workloads", (one) => `${one.metadata.namespace}/${one.metadata.name} ${Object.values(fares(one)).join(" ")}`);
  if (name) return html`<${Workload} namespace=${namespace} name=${name} go=${go} about=${about} words=${words} />`;
  return html`<h1>Workloads</h1><${Away} of=${workloads} />
    <div class="bar">${filter}${tally(workloads.list.map((one) => fares(one).state)).map(([state, count]) =>
      html`<button key=${state} class="tally" onClick=${() => setFilter(state)}><${Mark} state=${state} /> ${count}</button>`)}
      ${!about.account && html`<a class="button main last" href="#apply">Apply a manifest</a>`}</div>
    <${Table} label="Workloads" columns=${WORKLOADS} rows=${found} open=${({ metadata }) => go("workloads", metadata.namespace, metadata.name)}
      keys=${{ l: (workload) => go(...logOf(workload).split("/")) }} empty=${workloads.whole && "nothing runs here yet: apply a manifest"} />
    <${Command}>veil get workloads -A<//>`;
};
