/** Preact and htm as every screen uses them, and the parts that most screens have. */
import htm from "./vendor/htm.js";
import { useEffect, useState } from "./vendor/hooks.js";
import { createElement, render } from "./vendor/preact.js";
import { nothing, take } from "./changes.js";
import { follow } from "./live.js";
import { ask } from "./session.js";
import { markOf, stateWords } from "./words.js";

export const html = htm.bind(createElement);
export { render };
export { useEffect, useLayoutEffect, useMemo, useRef, useState } from "./vendor/hooks.js";

/** Changes that come within this time are shown together. */
const TOGETHER_MS = 100;

export const API = "/apis/veil.dev/v1alpha1";

/** What is at `path`, as it changes: `{objects, list, whole, away, since}`. Without a path it is not whole yet. */
export const useObjects = (path) => {
  const [seen, setSeen] = useState(() => ({ ...nothing(), list: [] }));
  useEffect(() => {
    if (!path) return;
    const state = nothing();
    let due = 0, frame = 0, shown = -TOGETHER_MS;
    const show = () => ((due = 0), (shown = performance.now()), setSeen({ ...state, list: [...state.objects.values()] }));
    const end = follow(path, (lines) => {
      for (const line of lines) take(state, line);
      due ||= setTimeout(() => (frame = requestAnimationFrame(show)), shown + TOGETHER_MS - performance.now());
    });
    return () => (clearTimeout(due), cancelAnimationFrame(frame), end());
  }, [path]);
  return seen;
};

/** All objects of a kind that the user may watch. */
export const useAll = (plural) => useObjects(`${plural === "events" ? "/api/v1" : API}/${plural}?permitted=true`);

/**
 * What cannot be watched, asked for now and then: `{answer, problem, unserved, again}`. The last answer stays while there is a
 * problem. A path that the node refuses or lacks is `unserved`, and is asked for again only by `again`.
 */
export const useAnswer = (path, pauseMs = 5000) => {
  const [seen, setSeen] = useState({}), [turn, setTurn] = useState(0);
  useEffect(() => {
    let timer = 0, over = false;
    const look = async () => {
      const found = await ask(path).then((answer) => ({ answer }), ({ status, message }) => ({ problem: message, unserved: status === 403 || status === 404 }));
      if (over) return;
      setSeen(({ answer }) => (found.unserved ? found : { answer, ...found }));
      if (!found.unserved) timer = setTimeout(look, pauseMs);
    };
    path ? look() : setSeen({});
    return () => ((over = true), clearTimeout(timer));
  }, [path, turn]);
  return { ...seen, again: () => setTurn((before) => before + 1) };
};

const NO_ITEMS = [];

/** The items of such an answer. */
export const usePolled = (path, pauseMs) => useAnswer(path, pauseMs).answer?.items ?? NO_ITEMS;

/** A state in its colour, with a sign for those who do not see it. */
export const Mark = ({ state }) => html`<span class=${markOf(state)}>${stateWords(state)}</span>`;

/** A sentence of the node, with its commands set as code. */
export const Sentence = ({ text = "" }) => text.split("`").map((part, index) => (index % 2 ? html`<code>${part}</code>` : part));

export const Problem = ({ text }) => text && html`<p role="alert" class="bad"><${Sentence} text=${text} /></p>`;

/** A short table whose cells wrap. A phone shows each row as a card. `columns`: what gives a row's cell, by title. */
export const List = ({ label, columns, rows, keyOf = (_, index) => index, empty }) => rows.length
  ? html`<table class="list" aria-label=${label}><thead><tr>${Object.keys(columns).map((title) => html`<th>${title}</th>`)}</tr></thead>
      <tbody>${rows.map((row, index) => html`<tr key=${keyOf(row, index)}>${Object.entries(columns).map(([title, cell]) => html`<td data-title=${title}><div>${cell(row)}</div></td>`)}</tr>`)}</tbody></table>`
  : empty && html`<p class="note">${empty}</p>`;

/** A link to a screen. In a row it is opened in place of the row. */
export const Go = ({ to, children }) => html`<a href=${`#${to.map(encodeURIComponent).join("/")}`} onClick=${(event) => event.stopPropagation()}>${children}</a>`;

/** The command that shows the same. */
export const Command = ({ children }) => html`<p class="command">In a terminal: <code>${children}</code></p>`;

/** A screen that is older than it looks says so. */
export const Away = ({ of }) =>
  of.away
    ? html`<p role="alert" class="away">${of.whole ? `What is shown is as it was at ${of.since.toLocaleTimeString()}: ` : ""}${of.away}</p>`
    : !of.whole && html`<p role="status" class="note">Reading…</p>`;

export const Facts = ({ facts }) =>
  html`<dl class="facts">${Object.entries(facts).filter(([, value]) => value !== "" && value != null).map(([name, value]) => html`<div key=${name}><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>`;
