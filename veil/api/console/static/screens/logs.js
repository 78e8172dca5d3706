import { addText, endText, forget, noLines } from "../lines.js";
import { follow } from "../live.js";
import { API, Command, html, useEffect, useObjects, useRef, useState } from "../ui.js";

const TAIL = 500, LAST_LINES = 10, NEAR_PX = 40;

/** The logs of `names`, each with what is to be said of it: `[log, said]`. */
const useLogs = (namespace, names) => {
  const [, draw] = useState(0), log = useRef(noLines()), said = useRef(new Map());
  const known = names.join(" ");
  useEffect(() => {
    let due = 0;
    const soon = () => (due ||= requestAnimationFrame(() => ((due = 0), draw((count) => count + 1))));
    const ends = names.map((name) =>
      follow(`${API}/namespaces/${namespace}/instances/${name}/log?follow=true&tailLines=${TAIL}`, (told) => {
        for (const { type, text, message } of told) {
          if (type === "LOG") addText(log.current, name, text);
          else if (type === "BEGIN") forget(log.current, name), said.current.delete(name);
          else endText(log.current, name), said.current.set(name, message || "its log has ended");
        }
        soon();
      }),
    );
    return () => (cancelAnimationFrame(due), ends.forEach((end) => end()), (log.current = noLines()), said.current.clear());
  }, [namespace, known]);
  return [log.current, said.current];
};

/** A box that stays at its end, until somebody scrolls up in it: `[ref, onScroll, atEnd, toEnd]`. */
export const useEnd = () => {
  const box = useRef(), seen = useRef(0), [atEnd, setAtEnd] = useState(true);
  const toEnd = () => (box.current.scrollTop = box.current.scrollHeight);
  useEffect(() => void (atEnd && toEnd()));
  const look = () => {
    if (!box.current) return; // it was scrolled just before another page came
    const { scrollTop, clientHeight, scrollHeight } = box.current;
    if (scrollTop + clientHeight > scrollHeight - NEAR_PX) setAtEnd(true);
    else if (scrollTop < seen.current) setAtEnd(false); // further down it is only that lines came meanwhile
    seen.current = scrollTop;
  };
  return [box, look, atEnd, () => (setAtEnd(true), toEnd())];
};

const Text = ({ namespace, names }) => {
  const [log, said] = useLogs(namespace, names), [box, look, atEnd, toEnd] = useEnd(), [filter, setFilter] = useState("");
  const shown = filter ? log.lines.filter(({ text }) => text.includes(filter)) : log.lines;
  return html`<div class="bar"><label>Only lines with <input type="search" value=${filter} onInput=${(event) => setFilter(event.target.value)} /></label>
      <span class="note" role="status">${atEnd ? "new lines are shown as they come" : "new lines are below"}</span>${!atEnd && html`<button onClick=${toEnd}>To the newest</button>`}</div>
    ${[...said].map(([name, text]) => html`<p class="note" key=${name}>${name}: ${text}</p>`)}
    ${log.dropped > 0 && html`<p class="note">${log.dropped} older lines are hidden</p>`}
    <div class="text" ref=${box} onScroll=${look} tabindex="0" role="log" aria-label="Log">${shown.map(({ number, source, text }) =>
      html`<div key=${number}>${names.length > 1 && html`<b>${source} </b>`}${text}</div>`)}</div>`;
};

export const LastLines = ({ namespace, name }) => {
  const [{ lines }] = useLogs(namespace, [name]);
  return lines.length > 0 && html`<pre class="text low" tabindex="0" role="log" aria-label=${`Last lines of ${name}`}>${lines.slice(-LAST_LINES).map(({ text }) => text).join("\n")}</pre>`;
};

const OfWorkload = ({ namespace, name }) => {
  const instances = useObjects(`${API}/namespaces/${namespace}/instances?labelSelector=${encodeURIComponent(`veil.dev/workload=${name}`)}`);
  const begun = instances.list.filter(({ status }) => status?.phase && status.phase !== "Pending"), waiting = instances.list.length - begun.length;
  return html`${waiting > 0 && html`<p class="note">${waiting} of ${instances.list.length} Pods have not begun: <a href=${`#workloads/${namespace}/${name}`}>why</a></p>`}
    <${Text} namespace=${namespace} names=${begun.map(({ metadata }) => metadata.name).sort()} />`;
};

export const Logs = ({ rest: [namespace, kind, name] }) => html`<h1>Log of ${namespace}/${name ?? kind}</h1>
  ${name ? html`<${OfWorkload} namespace=${namespace} name=${name} />` : html`<${Text} namespace=${namespace} names=${[kind]} />`}
  <${Command}>veil logs -f ${name ? `workload/${name}` : kind} -n ${namespace}<//>`;
