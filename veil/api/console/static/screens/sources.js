import { conditionOf, markOf, plain } from "../words.js";
import { useRights } from "../rights.js";
import { ask } from "../session.js";
import { Table, useFilter } from "../table.js";
import { API, Away, Command, Facts, html, Mark, useAll, useObjects, useState } from "../ui.js";
import { Happened } from "./events.js";

const follows = ({ spec }) => Object.values(spec.ref ?? {}).join(", ");

const COLUMNS = [
  ["Namespace", ({ metadata }) => metadata.namespace],
  ["Name", ({ metadata }) => metadata.name],
  ["Ready", (source) => html`<${Mark} state=${conditionOf(source, "Ready").status ?? "Unknown"} />`, "7rem"],
  ["Reason", (source) => plain(conditionOf(source, "Ready").reason), "12rem", "minor"],
  ["Commit", ({ status }) => status?.lastAppliedCommit?.slice(0, 7), "7rem", "minor"],
  ["Repository", ({ spec }) => spec.url, "30%", "minor"],
];

/** What the newest commit would do, asked for when somebody wants to know: the node reads the repository for it. */
const Preview = ({ source: { metadata } }) => {
  const [said, setSaid] = useState(null), may = useRights({ look: "get gitsources/preview" }, metadata.namespace, metadata.name);
  const look = async () => {
    setSaid("reading the repository…");
    const path = `${API}/namespaces/${metadata.namespace}/gitsources/${metadata.name}/preview`;
    setSaid(await ask(path).then((found) => JSON.stringify(found, null, 2), ({ message }) => message));
  };
  return may.look && html`<p><button onClick=${look}>What would the newest commit change?</button></p>${said && html`<pre class="text low" tabindex="0">${said}</pre>`}`;
};

const Source = ({ source, words }) => {
  const { namespace, name } = source.metadata, ready = conditionOf(source, "Ready");
  const events = useObjects(`/api/v1/namespaces/${namespace}/events?fieldSelector=${encodeURIComponent(`involvedObject.name=${name}`)}`);
  return html`<h1>${namespace}/${name}</h1>
    <${Facts} facts=${{
      Repository: source.spec.url, Follows: follows(source), Folder: source.spec.path, "Applied commit": source.status?.lastAppliedCommit,
      "Equal to it since": source.status?.lastSyncTime, State: html`<span class=${markOf(ready.status)}>${[plain(ready.reason), ready.message].filter(Boolean).join(": ")}</span>`,
    }} />
    ${ready.status === "False" && html`<div class="reason"><p>${words[ready.reason]?.meaning}</p><p>${words[ready.reason]?.todo}</p></div>`}
    <${Preview} source=${source} /><${Happened} events=${events.list} />
    <${Command}>veil describe gitsource ${name} -n ${namespace}<//>`;
};

export const Sources = ({ rest: [namespace, name], go, words }) => {
  const sources = useAll("gitsources"), one = sources.objects.get(`${namespace}/${name}`);
  const [filter, found] = useFilter(sources.list, "Git sources", (source) => `${source.metadata.namespace}/${source.metadata.name} ${source.spec.url} ${conditionOf(source, "Ready").reason}`);
  if (one) return html`<${Source} source=${one} words=${words} />`;
  return html`<h1>Git sources</h1><${Away} of=${sources} />
    <div class="bar">${filter}</div><${Table} label="Git sources" columns=${COLUMNS} rows=${found} open=${({ metadata }) => go("sources", metadata.namespace, metadata.name)}
      empty=${sources.whole && "no repository is followed: apply a GitSource"} />
    <${Command}>veil get gitsources -A<//>`;
};
