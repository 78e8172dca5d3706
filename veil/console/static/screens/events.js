import { age, subjectOf, together } from "../words.js";
import { Table, useFilter } from "../table.js";
import { Away, Command, html, Mark, useMemo, useObjects } from "../ui.js";

const COLUMNS = [
  ["Ago", ({ lastTimestamp }) => age(lastTimestamp), "4rem"],
  ["Kind", ({ type }) => html`<${Mark} state=${type} />`, "7rem", "minor"],
  ["Reason", ({ reason }) => reason, "11rem"],
  ["What", (event) => subjectOf(event).text],
  ["Message", ({ message }) => html`<span title=${message}>${message}</span>`, "38%", "minor"],
  ["Times", ({ count }) => count, "5rem", "minor"],
];

export const Events = ({ go }) => {
  const events = useObjects("/api/v1/events"), told = useMemo(() => together(events.list), [events]);
  const [filter, found] = useFilter(told, "events", (one) => `${subjectOf(one).text} ${one.of} ${one.type} ${one.reason} ${one.message}`);
  return html`<h1>Events</h1><${Away} of=${events} />
    <div class="bar">${filter}</div><${Table} label="Events" columns=${COLUMNS} rows=${found} open=${(event) => go(...subjectOf(event).to)} empty=${events.whole && "nothing in the last hour"} />
    <p class="note">What nodes noted in the last hour. States that last only a few seconds can be missing.</p>
    <${Command}>veil get events -A<//>`;
};
