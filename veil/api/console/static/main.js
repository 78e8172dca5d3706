/** The page around the screens: where one is, which node is asked, the keys, and the end of a session. */
import { ask, begin, end, waysIn } from "./session.js";
import { signedIn, useRights, useRightsSomewhere } from "./rights.js";
import { Apply } from "./screens/apply.js";
import { Datasets } from "./screens/datasets.js";
import { Events } from "./screens/events.js";
import { Keys } from "./screens/keys.js";
import { Lending } from "./screens/lending.js";
import { Logs } from "./screens/logs.js";
import { Members } from "./screens/members.js";
import { Namespaces } from "./screens/namespaces.js";
import { Overview } from "./screens/overview.js";
import { Policy } from "./screens/policy.js";
import { Rounds } from "./screens/rounds.js";
import { Shell } from "./screens/shell.js";
import { SignIn } from "./screens/sign_in.js";
import { Sources } from "./screens/sources.js";
import { Storage } from "./screens/storage.js";
import { Workloads } from "./screens/workloads.js";
import { html, render, useEffect, useLayoutEffect, useRef, useState } from "./ui.js";

const SCREENS = {
  overview: ["Overview", Overview],
  workloads: ["Workloads", Workloads],
  storage: ["Storage", Storage],
  sources: ["Git sources", Sources],
  events: ["Events", Events],
  namespaces: ["Namespaces", Namespaces],
  members: ["Members", Members],
  datasets: ["Datasets", Datasets],
  keys: ["Keys", Keys],
  policy: ["Policy and images", Policy],
  rounds: ["Rounds", Rounds],
  lending: ["Lending", Lending],
};

/** What a user has to be allowed for a screen to be in the menu. */
const IN_A_NAMESPACE = { workloads: "watch workloads", storage: "watch persistentvolumeclaims", sources: "watch gitsources", events: "watch events", namespaces: "watch namespaces" };
const IN_THE_CLUSTER = { members: "watch nodes", datasets: "list datasets", keys: "watch keyepochs", policy: "watch clusterpolicies", rounds: "watch placements", lending: "list instances" };
const WITHIN = { apply: ["workloads", Apply], logs: ["workloads", Logs], shell: ["workloads", Shell] };

const where = () => location.hash.slice(1).split("/").map(decodeURIComponent);
const go = (...parts) => (location.hash = parts.map(encodeURIComponent).join("/"));

const Help = ({ dialog }) => html`<dialog ref=${dialog} aria-label="Keyboard shortcuts"><dl>
    <dt><kbd>1</kbd> to <kbd>9</kbd></dt><dd>to that entry of the menu</dd><dt><kbd>/</kbd></dt><dd>to the filter</dd>
    <dt><kbd>↑</kbd> <kbd>↓</kbd></dt><dd>choose a row</dd><dt><kbd>Enter</kbd></dt><dd>open it</dd>
    <dt><kbd>l</kbd></dt><dd>the log of a workload</dd><dt><kbd>Esc</kbd></dt><dd>cancel a question</dd><dt><kbd>?</kbd></dt><dd>this</dd></dl>
  <form method="dialog"><button>Close</button></form></dialog>`;

const press = (event, dialog) => {
  if (event.target.matches("input, textarea, select") || document.querySelector("dialog[open]") || event.ctrlKey || event.metaKey || event.altKey) return;
  const screen = document.querySelectorAll("nav a")[Number(event.key) - 1];
  if (screen) screen.click();
  else if (event.key === "?") dialog.current.showModal();
  else if (event.key === "/") event.preventDefault(), document.querySelector("input[type=search]")?.focus();
  else if (event.key === "ArrowDown" && event.target.matches("body, main") && document.querySelector(".rows")) event.preventDefault(), document.querySelector(".rows").focus();
};

const RUN_AGAIN = "This session is over: run `veil ui` again. What is shown may be old, and what you write here stays.";

/** Over the page, which stays as it is: nobody loses what they were writing. */
const Again = ({ ways, entered }) => {
  const dialog = useRef();
  useEffect(() => dialog.current.showModal(), []);
  return html`<dialog ref=${dialog} aria-label="Sign in again" onCancel=${(event) => event.preventDefault()}><p class="note">This session is over.</p><${SignIn} ways=${ways} entered=${entered} /></dialog>`;
};

const Menu = ({ current }) => {
  const somewhere = useRightsSomewhere(IN_A_NAMESPACE), everywhere = useRights(IN_THE_CLUSTER), may = { overview: true, ...somewhere, ...everywhere };
  return somewhere.known && everywhere.known && html`<nav aria-label="Screens">${Object.entries(SCREENS).map(([key, [title]]) =>
    may[key] && html`<a key=${key} href=${`#${key}`} aria-current=${key === current ? "page" : undefined}>${title}</a>`)}</nav>`;
};

const App = ({ about }) => {
  const [[name, ...rest], setPlace] = useState(where), [over, setOver] = useState(null), [left, setLeft] = useState(false), dialog = useRef();
  useLayoutEffect(() => {
    addEventListener("hashchange", () => setPlace(where()));
    addEventListener("keydown", (event) => press(event, dialog));
    addEventListener("veil-session-over", () => waysIn().then(setOver, () => setOver({})));
  }, []);
  const [part, Screen] = WITHIN[name] ?? [name in SCREENS ? name : "overview", (SCREENS[name] ?? SCREENS.overview)[1]];
  useEffect(() => void (document.title = `${SCREENS[part][0]} · Veil`), [part]);
  const main = useRef(), place = [name, ...rest].join("/");
  useLayoutEffect(() => void (scrollTo(0, 0), (main.current?.querySelector("[autofocus]") ?? main.current)?.focus({ preventScroll: true })), [place]);
  const leave = () => end().then(() => setLeft(true));
  if (left) return html`<main><h1>You are signed out</h1><p role="status">${about.byCommand ? html`Run <code>veil ui</code> again to come back.` : html`<a href="/">Sign in again</a>`}</p></main>`;
  return html`<header><strong><img src="/veil.svg" alt="" />Veil</strong>
      <${Menu} current=${part} />
      <span class="node" title=${about.account || about.server}>${about.user && html`<b>${about.user}</b> `}${about.context || about.server}</span>
      <button onClick=${() => dialog.current.showModal()} aria-label="Keyboard shortcuts">?</button><button onClick=${leave}>Sign out</button></header>
    ${over && (over.node ? html`<${Again} ways=${over} entered=${() => (setOver(null), open().catch(sayProblem))} />` : html`<p role="alert" class="away">${RUN_AGAIN}</p>`)}
    <main ref=${main} tabindex="-1"><${Screen} key=${place} rest=${rest} go=${go} about=${about} words=${about.words} /></main><${Help} dialog=${dialog} />`;
};

const app = document.getElementById("app");
const show = (what) => render(what, app);
const sayProblem = ({ message }) => show(html`<main><h1>Veil</h1><p role="alert">${message}</p></main>`);
const open = () => ask("/about").then((about) => (signedIn(about), show(html`<${App} about=${about} />`)));

/** Who has no session is shown the ways in, where there are any. */
const start = async () => {
  await begin();
  await open().catch(async (problem) => {
    const ways = problem.status === 401 ? await waysIn() : {};
    if (!ways.node) throw problem;
    show(html`<main><${SignIn} ways=${ways} entered=${() => open().catch(sayProblem)} /></main>`);
  });
};

start().catch(sayProblem);
