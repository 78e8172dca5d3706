import { ask } from "../session.js";
import { checksOf, PARTIES, sealsMarks, withInstances } from "../steps.js";
import { Table, useFilter } from "../table.js";
import { Away, Command, Facts, html, useEffect, useMemo, useObjects, usePolled, useState, Wide } from "../ui.js";

const API = "/apis/veil.dev/v1alpha1";
const SIGNS = { ok: "✓", lie: "✗ a lie:", missing: "missing:", skipped: "skipped:" };

const ofWhat = ({ instance }) => (instance ? `${instance.metadata.namespace}/${instance.metadata.name}` : "hidden");

const COLUMNS = [
  ["Instance", ofWhat],
  ["Node", ({ instance }) => instance?.status.node, "8rem"],
  ["Placement", ({ metadata }) => metadata.name, "12rem", "minor"],
  ["Block", ({ spec }) => spec.block, "8rem", "minor"],
];

const VERDICTS = { agreed: "good", incomplete: "wait", lie: "bad" };
const named = ({ node, peer }) => node || peer;

const verdict = ({ verdict, checks, reevaluated, liars }) => {
  if (verdict === "lie") return `a lie${liars.length ? ` by ${liars.map(named).join(", ")}` : ""}`;
  if (verdict === "incomplete") return "some evidence is missing; the rest agrees";
  return `${checks.length} checks agree${reevaluated ? ", evaluated again here" : ""}`;
};

const Steps = ({ audit, noted, epoch }) => html`<${Wide} label="Steps"><table class="steps"><thead><tr><th>Step</th>${PARTIES.map((name) => html`<th key=${name}>${name}</th>`)}<th>Checked</th></tr></thead>
  <tbody>${checksOf(audit, noted, sealsMarks(epoch)).map(({ name, after, saw, checks }) => html`<tr key=${name}><th scope="row">${name}${after !== undefined && html`<br /><span class="note">${(after / 1000).toFixed(1)} s</span>`}</th>
    ${saw.map((one, party) => html`<td key=${party}>${one ? html`<span class=${one.as}>${one.what}</span>` : html`<span class="note">–</span>`}</td>`)}
    <td>${checks.map(({ check, state, message, liars }) => html`<div key=${check}>${SIGNS[state]} ${message} ${liars.map(named).join(", ")}</div>`)}</td></tr>`)}</tbody></table><//>
  <p class="note">◉ in clear, ▒ encrypted or hashed, – nothing. The round compares free capacity and demand without decrypting them.</p>`;

const Round = ({ name }) => {
  const [audit, setAudit] = useState(null), [problem, setProblem] = useState("");
  useEffect(() => {
    setAudit(null), setProblem("");
    ask(`${API}/placements/${name}/audit`).then(setAudit, ({ message }) => setProblem(message));
  }, [name]);
  const [namespace, workload] = audit?.workload?.split("/") ?? [];
  const rounds = usePolled(workload && `${API}/namespaces/${namespace}/workloads/${workload}/rounds`, 60_000);
  const epoch = useObjects(`${API}/keyepochs`).list.find(({ spec }) => spec.epoch === audit?.epoch);
  const noted = rounds.find(({ round }) => round === audit.round);
  return html`<h1>${audit?.round ? `Round ${audit.round.slice(0, 8)} placed ${audit.workload}` : `Placement ${name}`}</h1>
    ${problem && html`<p role="alert" class="bad">${problem}</p>`}${!audit && !problem && html`<p role="status">Checking the placement, and evaluating it again…</p>`}
    ${audit && html`<${Facts} facts=${{
      Verdict: html`<span class=${VERDICTS[audit.verdict]}>${verdict(audit)}</span>`, Replica: audit.replica, Winner: audit.winner && named(audit.winner),
      Asked: noted && `${noted.candidates} nodes, by ${named(noted.coordinator)}; left out: ${noted.leftOut.map((left) => `${named(left)} (${left.reason})`).join(", ") || "nobody"}`,
      "Key epoch": audit.epoch, Block: audit.block,
    }} /><${Steps} audit=${audit} noted=${noted?.steps} epoch=${epoch} />`}
    <${Command}>veil audit ${name}<//>`;
};

export const Rounds = ({ rest: [name], go }) => {
  const placements = useObjects(`${API}/placements`), instances = useObjects(`${API}/instances`), [all, setAll] = useState(false);
  const rows = useMemo(() => withInstances(placements.list, instances.list), [placements, instances]);
  const [filter, found] = useFilter(all ? rows : rows.filter(({ instance }) => instance), "placements", (one) => `${ofWhat(one)} ${one.instance?.status.node} ${one.metadata.name}`);
  if (name) return html`<${Round} name=${name} />`;
  return html`<h1>Rounds</h1><${Away} of=${placements} />
    <p>Each placement was decided on encrypted figures, or took over a place that was. Open one to see who saw what, and to have it checked. A workload's page also has its rounds that placed nothing.</p>
    <div class="bar">${filter}<label><input type="checkbox" checked=${all} onChange=${(event) => setAll(event.target.checked)} /> include other namespaces' placements (hashes only)</label></div>
    <${Table} label="Rounds" columns=${COLUMNS} rows=${found} open=${({ metadata }) => go("rounds", metadata.name)} empty=${placements.whole && "none of this node's namespaces"} />
    <${Command}>veil get placements<//>`;
};
