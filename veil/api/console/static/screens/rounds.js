import { useRights } from "../rights.js";
import { ask } from "../session.js";
import { checksOf, hadRound, PARTIES, sealsMarks, withInstances } from "../steps.js";
import { Table, useFilter } from "../table.js";
import { API, Away, Command, Facts, html, List, useAll, useEffect, useMemo, usePolled, useState } from "../ui.js";

const SIGNS = { ok: "✓", lie: "✗ a lie:", missing: "missing:", skipped: "skipped:" };

const ofWhat = ({ instance }) => (instance ? `${instance.metadata.namespace}/${instance.metadata.name}` : "hidden");

const COLUMNS = [
  ["Pod", ofWhat],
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

const STEPS = {
  Step: ({ name, after }) => html`<strong>${name}</strong> ${after !== undefined && html`<div class="note">${(after / 1000).toFixed(1)} s</div>`}`,
  ...Object.fromEntries(PARTIES.map((title, party) => [title, ({ saw }) => html`<span class=${saw[party]?.as ?? "note"}>${saw[party]?.what ?? "–"}</span>`])),
  Checked: ({ checks }) => checks.map(({ check, state, message, liars }) => html`<div key=${check}>${SIGNS[state]} ${message} ${liars.map(named).join(", ")}</div>`),
};

const Steps = ({ audit, noted, epoch }) => html`<${List} label="Steps" columns=${STEPS} rows=${checksOf(audit, noted, sealsMarks(epoch))} />
  <p class="note">◉ in clear, ▒ encrypted or hashed, – nothing. ${hadRound(audit) && "The round compares free capacity and demand without decrypting them."}</p>`;

const Round = ({ name }) => {
  const [audit, setAudit] = useState(null), [problem, setProblem] = useState("");
  useEffect(() => {
    setAudit(null), setProblem("");
    ask(`${API}/placements/${name}/audit`).then(setAudit, ({ message }) => setProblem(message));
  }, [name]);
  const [namespace, workload] = audit?.workload?.split("/") ?? [];
  const rounds = usePolled(workload && `${API}/namespaces/${namespace}/workloads/${workload}/rounds`, 60_000);
  const epoch = useAll("keyepochs").list.find(({ spec }) => spec.epoch === audit?.epoch);
  const noted = rounds.find(({ round }) => round === audit.round);
  return html`<h1>${audit?.workload ? `${hadRound(audit) ? "Round" : "Offer"} ${audit.round.slice(0, 8)} placed ${audit.workload}` : `Placement ${name}`}</h1>
    ${problem && html`<p role="alert" class="bad">${problem}</p>`}${!audit && !problem && html`<p role="status">Checking the placement, and evaluating it again…</p>`}
    ${audit && html`<${Facts} facts=${{
      Verdict: html`<span class=${VERDICTS[audit.verdict]}>${verdict(audit)}</span>`, Replica: audit.replica, Winner: audit.winner && named(audit.winner),
      Asked: noted && `${noted.candidates} nodes, by ${named(noted.coordinator)}; left out: ${noted.leftOut.map((left) => `${named(left)} (${left.reason})`).join(", ") || "nobody"}`,
      "Key epoch": audit.epoch || undefined, Block: audit.block,
    }} /><${Steps} audit=${audit} noted=${noted?.steps} epoch=${epoch} />`}
    <${Command}>veil audit ${name}<//>`;
};

export const Rounds = ({ rest: [name], go }) => {
  const placements = useAll("placements"), instances = useAll("instances"), [all, setAll] = useState(false);
  const may = useRights({ audit: "get placements/audit" });
  const rows = useMemo(() => withInstances(placements.list, instances.list), [placements, instances]);
  const [filter, found] = useFilter(all ? rows : rows.filter(({ instance }) => instance), "placements", (one) => `${ofWhat(one)} ${one.instance?.status.node} ${one.metadata.name}`);
  if (name) return html`<${Round} name=${name} />`;
  return html`<h1>Rounds</h1><${Away} of=${placements} />
    <p>Each placement was decided on encrypted figures, took over a place that was, or went to a node of its owner without a decision. Open one to see who saw what, and to have it checked. A workload's page also has its rounds that placed nothing.</p>
    <div class="bar">${filter}<label><input type="checkbox" checked=${all} onChange=${(event) => setAll(event.target.checked)} /> include other namespaces' placements (hashes only)</label></div>
    <${Table} label="Rounds" columns=${COLUMNS} rows=${found} open=${may.audit === false ? null : ({ metadata }) => go("rounds", metadata.name)} empty=${placements.whole && "none of this node's namespaces"} />
    <${Command}>veil get placements<//>`;
};
