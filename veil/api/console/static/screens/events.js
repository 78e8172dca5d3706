import { useFilter } from "../table.js";
import { Away, Command, Go, html, List, useAll, useMemo } from "../ui.js";
import { age, eventWords, markOf, plain, subjectOf, together } from "../words.js";

const SHOWN_MAX = 200, OF_ONE_MAX = 20;

const COLUMNS = {
  When: ({ lastTimestamp }) => `${age(lastTimestamp)} ago`,
  What: ({ type, reason }) => html`<span class=${markOf(type)}>${plain(reason)}</span>`,
  About: (event) => html`<${Go} to=${subjectOf(event).to}>${subjectOf(event).text}<//>`,
  Details: (event) => `${eventWords(event)}${event.count > event.names.size ? ` (${event.count} times)` : ""}`,
};

/** The newest events of one object. */
export const Happened = ({ events }) => events.length > 0 && html`<h2>What happened</h2><${List} label="What happened" rows=${together(events).slice(0, OF_ONE_MAX)}
  columns=${{ ...COLUMNS, About: ({ names, involvedObject }) => (names.size > 1 ? `${names.size} Pods` : involvedObject.name) }} />`;

export const Events = () => {
  const events = useAll("events"), told = useMemo(() => together(events.list), [events]);
  const [filter, found] = useFilter(told, "events", (one) => `${subjectOf(one).text} ${one.of} ${one.type} ${one.reason} ${plain(one.reason)} ${one.message}`);
  return html`<h1>Events</h1><${Away} of=${events} />
    <div class="bar">${filter}</div><${List} label="Events" columns=${COLUMNS} rows=${found.slice(0, SHOWN_MAX)} />
    <p class="note">What nodes noted in the last hour. States that last only a few seconds can be missing. ${found.length > SHOWN_MAX && `These are the newest ${SHOWN_MAX}: filter to find older ones.`}</p>
    <${Command}>veil get events -A<//>`;
};
