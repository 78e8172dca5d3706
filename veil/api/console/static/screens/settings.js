import { differences } from "../policy_words.js";
import { html, useState } from "../ui.js";
import { Signing } from "./signing.js";

const HOUR_S = 3600;

/** A field of the policy: its name, what it is called, and its choices or its least value and the unit that people count it in. */
const FIELDS = [
  ["profile", "Rounds compare nodes", { default: "roughly", precise: "finely, and name one" }],
  ["finality", "A replica starts once its placement is", { latest: "latest", safe: "safe", finalized: "finalized" }],
  ["transcriptRetentionSeconds", "Hours for which rounds can be audited", 0, HOUR_S],
  ["decisionsPerCandidate", "Decisions about one node in a key epoch, at most", 1, 1],
  ["minCandidates", "Other organisations' nodes that a workload must select, at least", 1, 1],
  ["replicasPerHour", "Replicas that an organisation may place on other organisations' nodes in an hour (0: any number)", 0, 1],
];

const Field = ({ name, what, choices, unit, value, write }) => {
  if (typeof choices !== "object") {
    const read = ({ target }) => target.value !== "" && write(name, Math.round(target.valueAsNumber * unit));
    return html`<dt><label for=${name}>${what}</label></dt><dd><input id=${name} type="number" min=${choices} step="any" value=${value / unit} onChange=${read} /></dd>`;
  }
  return html`<dt><label for=${name}>${what}</label></dt><dd><select id=${name} value=${value ?? ""} onChange=${({ target }) => target.value && write(name, target.value)}>
    ${value === undefined && html`<option value="">as each node's own setting says</option>`}
    ${Object.entries(choices).map(([choice, words]) => html`<option key=${choice} value=${choice}>${words}</option>`)}</select></dd>`;
};

/** A draft of a change of the policy's settings. */
export const Settings = ({ policy }) => {
  const { spec } = policy;
  const [open, setOpen] = useState(false), [settings, setSettings] = useState({});
  const write = (name, value) => setSettings(({ [name]: _, ...others }) => (value === spec[name] ? others : { ...others, [name]: value }));
  const found = differences(spec, settings), leave = () => (setSettings({}), setOpen(false));
  return html`${!open && html`<p class="bar"><button onClick=${() => setOpen(true)}>Draft a change</button></p>`}
    ${open && html`<dl class="form">${FIELDS.map(([name, what, choices, unit]) =>
      html`<${Field} key=${name} name=${name} what=${what} choices=${choices} unit=${unit} value=${settings[name] ?? spec[name]} write=${write} />`)}</dl>
      <p class="note">Older nodes may not understand a setting. Check the members' versions first.</p>
      ${found.length > 0 && html`<h3>Your draft</h3><ul class="plain">${found.map(([what, before, after]) => html`<li key=${what}>${what} <span class="less">${before}</span> <span class="more">${after}</span></li>`)}</ul>`}
      ${!found.length && html`<p class="bar"><button onClick=${leave}>Close</button></p>`}`}
    <${Signing} change=${found.length > 0 && { settings }} policy=${policy} signed=${leave} discard=${leave} />`;
};
