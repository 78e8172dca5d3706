import { useRightsSomewhere } from "../rights.js";
import { Table, useFilter } from "../table.js";
import { Away, Command, Go, html, Mark, useAll } from "../ui.js";
import { age, fares, plain, readiness, tally } from "../words.js";
import { Workload } from "./workload.js";

const logOf = ({ metadata: { namespace, name } }) => ["logs", namespace, "workload", name];

const COLUMNS = [
  ["Name", ({ metadata }) => metadata.name],
  ["Namespace", ({ metadata }) => metadata.namespace],
  ["State", (workload) => html`<${Mark} state=${fares(workload).state} />`, "7rem"],
  ["Ready", readiness, "7rem", "minor"],
  ["Why", (workload) => plain(fares(workload).reason), "14rem", "minor"],
  ["Age", ({ metadata }) => age(metadata.creationTimestamp), "5rem", "minor"],
];
const LOG = ["Open", (workload) => html`<${Go} to=${logOf(workload)}>log<//>`, "4rem", "minor"];

const AllWorkloads = ({ namespace, go }) => {
  const workloads = useAll("workloads"), may = useRightsSomewhere({ apply: "create workloads", log: "get instances/log" });
  const rows = namespace ? workloads.list.filter(({ metadata }) => metadata.namespace === namespace) : workloads.list;
  const [filter, found, setFilter] = useFilter(rows, "workloads", (one) => `${one.metadata.namespace}/${one.metadata.name} ${Object.values(fares(one)).join(" ")}`);
  return html`<h1>Workloads${namespace && ` in ${namespace}`}</h1><${Away} of=${workloads} />
    <div class="bar">${filter}${tally(rows.map((one) => fares(one).state)).map(([state, count]) =>
      html`<button key=${state} class="tally" onClick=${() => setFilter(state)}><${Mark} state=${state} /> ${count}</button>`)}
      ${may.apply && html`<a class="button main last" href="#apply">Apply a manifest</a>`}</div>
    <${Table} label="Workloads" columns=${may.log ? [...COLUMNS, LOG] : COLUMNS} rows=${found} open=${({ metadata }) => go("workloads", metadata.namespace, metadata.name)}
      keys=${{ l: (workload) => may.log && go(...logOf(workload)) }} empty=${workloads.whole && "no workload"} />
    <${Command}>veil get workloads ${namespace ? `-n ${namespace}` : "-A"}<//>`;
};

export const Workloads = ({ rest: [namespace, name], go, words }) => html`<${name ? Workload : AllWorkloads} namespace=${namespace} name=${name} go=${go} words=${words} />`;
