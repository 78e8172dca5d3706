/** The guests on the organisation's machines, and the hours that it has lent and borrowed. */
import { useRights } from "../rights.js";
import { Table } from "../table.js";
import { API, Away, Command, html, List, Mark, Problem, useAnswer, useObjects, usePolled, useState } from "../ui.js";
import { capital, instanceState, used } from "../words.js";

const BORROWER = "veil.dev/borrower", OF_GUESTS = `permitted=true&labelSelector=${encodeURIComponent(BORROWER)}`;
const PERIODS = { "1h": "Last hour", "24h": "Last 24 hours", "7d": "Last 7 days", "30d": "Last 30 days", "365d": "Last 365 days" };
const RESOURCES = { cpuHours: "CPU hours", memoryGiBHours: "Memory GiB hours", gpuHours: "GPU hours", diskGiBHours: "Disk GiB hours" };
const PLOTTED = ["lent", "borrowed"], COLOURS = 6, ASKED_MS = 60_000;

const figure = (hours) => hours.toLocaleString("en", hours < 1000 ? { maximumSignificantDigits: 4 } : { maximumFractionDigits: 0 });
const utc = (time) => `${new Date(time).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "short", timeZone: "UTC" })} UTC`;
const together = (parts, field) => parts.reduce((sum, part) => sum + part[field], 0);
const inStep = (rows, step, field) => together(rows.map((row) => row.steps[step]), field);
const highest = (report, side, field) => Math.max(...report.steps.map((_, step) => inStep(report[side], step, field)));

const Guests = ({ go }) => {
  const guests = useObjects(`${API}/instances?${OF_GUESTS}`), metrics = usePolled(`/apis/metrics.k8s.io/v1beta1/pods?${OF_GUESTS}`);
  const nameOf = ({ metadata }) => `${metadata.namespace}/${metadata.name}`, use = used(metrics.map((pod) => ({ ...pod, metadata: { name: nameOf(pod) } })));
  return html`<h2>Guests <span class="note">on your organisation's machines; open one for its log</span></h2><${Away} of=${guests} />
    <${Table} label="Guests" rows=${guests.list.toSorted((first, second) => nameOf(first).localeCompare(nameOf(second)))} empty=${guests.whole && "No other organisation runs anything here."}
      open=${({ metadata }) => go("logs", metadata.namespace, metadata.name)} columns=${[
        ["Pod", nameOf], ["Borrower", ({ metadata }) => metadata.labels[BORROWER], "24%"], ["State", (guest) => html`<${Mark} state=${instanceState(guest)} />`, "7.5rem"],
        ["Node", ({ status }) => status?.node, "14%", "minor"], ["CPU", (guest) => use.get(nameOf(guest))?.cpu, "5rem", "minor"], ["Memory", (guest) => use.get(nameOf(guest))?.memory, "6rem", "minor"],
      ]} />`;
};

/** Stacks the organisations' hours in one bar for each step. Both sides' plots have one scale. */
const Plot = ({ report, side, field, colourOf }) => {
  const rows = report[side], top = Math.max(...PLOTTED.map((either) => highest(report, either, field))) || 1;
  const bar = (row, index, step) => row.steps[step][field] > 0 && html`<rect class=${colourOf(row)} x=${step + 0.1} width="0.8" height=${row.steps[step][field] / top}
    y=${1 - inStep(rows.slice(0, index + 1), step, field) / top}><title>${row.organisation}: ${figure(row.steps[step][field])} from ${utc(report.steps[step])}</title></rect>`;
  return html`<section class="card"><h3>${capital(side)}</h3><p class="figure">${figure(together(rows, field))} ${RESOURCES[field]}</p><p class="note">highest bar ${figure(highest(report, side, field))}</p>
    <svg class="plot tall" viewBox=${`0 0 ${report.steps.length} 1`} preserveAspectRatio="none" role="img" aria-label=${`${RESOURCES[field]} ${side} over time`}>
      ${rows.map((row, index) => report.steps.map((_, step) => bar(row, index, step)))}</svg>
    <p class="axis note"><span>${utc(report.since)}</span><span>now</span></p></section>`;
};

const Report = ({ report, field }) => {
  const rows = [...PLOTTED, "disputed"].flatMap((side) => report[side].map((row) => ({ ...row, side })));
  const ids = [...new Set(rows.map(({ id }) => id))], colourOf = ({ id }) => `partner-${ids.indexOf(id) % COLOURS}`;
  return html`${report.missing.map(({ node, countedUntil, message }) => html`<p class="wait" key=${node}>Any hours of ${node}${countedUntil && ` after ${utc(countedUntil)}`} are missing: ${message}.</p>`)}
    ${report.disputed.map(({ id, organisation }) => html`<p class="bad" key=${id}>${organisation} reports more than your workloads asked for. The excess is listed as disputed.</p>`)}
    ${rows.length > 0 && html`<div class="tiles wide">${PLOTTED.map((side) => html`<${Plot} report=${report} side=${side} field=${field} colourOf=${colourOf} />`)}</div>`}
    <${List} label="Hours" rows=${rows} empty="Nothing was lent or borrowed in this period." columns=${{
      Direction: ({ side }) => capital(side), Organisation: (row) => html`<span class=${`swatch ${colourOf(row)}`}></span>${row.organisation}`,
      ...Object.fromEntries(Object.entries(RESOURCES).map(([name, title]) => [title, (row) => figure(row[name])])),
    }} />`;
};

const Period = ({ since, field }) => {
  const { answer, problem } = useAnswer(`${API}/usage?since=${since}`, ASKED_MS);
  return html`<${Problem} text=${problem} />${answer ? html`<${Report} report=${answer} field=${field} />` : !problem && html`<p role="status" class="note">Reading…</p>`}`;
};

const Choice = ({ label, among, value, choose }) =>
  html`<label>${label} <select value=${value} onChange=${(event) => choose(event.target.value)}>${Object.entries(among).map(([key, title]) => html`<option value=${key}>${title}</option>`)}</select></label>`;

export const Lending = ({ go }) => {
  const [since, setSince] = useState("30d"), [field, setField] = useState("cpuHours"), may = useRights({ count: "list usage" });
  return html`<h1>Lending</h1><${Guests} go=${go} />
    ${may.count && html`<h2>Hours <span class="note">that replicas have reserved</span></h2>
      <div class="bar"><${Choice} label="Period" among=${PERIODS} value=${since} choose=${setSince} /><${Choice} label="Plot" among=${RESOURCES} value=${field} choose=${setField} /></div>
      <${Period} key=${since} since=${since} field=${field} />`}
    <${Command}>veil top -A; veil usage --since ${since}<//>`;
};
