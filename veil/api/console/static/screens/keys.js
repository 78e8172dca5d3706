import { API, Away, Command, Facts, html, Sentence, useAll, useAnswer } from "../ui.js";
import { conditionOf, counted, markOf, ownNode, plain, saying } from "../words.js";

const TITLES = { Active: "Keys in use", Next: "Next keys", Later: "Later keys" };
const RENEWAL = { RenewalOff: "Automatic renewal is off: `veil key renewal on`.", RenewalNotDue: "They renew themselves.", RenewalUnderWay: "They are being renewed." };

const lasting = ({ left, days }) => (!left ? "Used up" : days === null ? counted(left, "more decision") : days > 365 ? "Over a year" : days ? `About ${counted(days, "day")}` : "Less than a day");

/** By the limit that is reached first. */
export const KeysLast = ({ of: { keys, decisions }, nodes }) => {
  if (!keys) return html`<p class="figure">No keys yet</p><p class="note">Until then, workloads run only on their owner's nodes, and only from least version 0.10.0.</p>`;
  const renewal = html`<${Sentence} text=${RENEWAL[conditionOf(ownNode(nodes) ?? {}, "KeysRenewed").reason]} />`;
  if (!decisions) return html`<p class="figure">Not counted here</p><p class="note">Only key holders count the decisions. ${renewal}</p>`;
  return html`<p class="figure">${lasting(decisions)}</p>
    <p class="note">${decisions.days !== null && "At last week's pace. "}${decisions.left.toLocaleString("en")} of ${counted(decisions.allowed, "placement decision")} are left. ${renewal}</p>`;
};

const Epoch = ({ epoch: { spec, status }, named, used }) => html`<section class="card"><h2>${TITLES[status.phase]} <span class="note">(epoch ${spec.epoch})</span></h2>
  ${spec.committee ? html`<${Facts} facts=${{
    "Held by": named(spec.committee),
    "Made by": spec.dealers ? `${named(spec.dealers)} together` : spec.madeBy && "one machine, which had the whole key",
    "A decision is decrypted by": spec.mode === "designated" ? "one node that has the whole key" : `${spec.threshold} of ${spec.committee.length} together`,
    "Organisations that can read everything together": used?.epoch === spec.epoch ? used.organisationsToDecrypt : null,
    Strength: spec.parameters === "flooded" ? "for production" : "only for trying Veil",
  }} />` : html`<p class="note">This node does not have the epoch's public keys.</p>`}</section>`;

const OWN = ["KeysReady", "KeyHolders", "NextKeysReady", "BudgetLeft", "KeysRenewed"];

export const Keys = () => {
  const epochs = useAll("keyepochs"), nodes = useAll("nodes"), own = ownNode(nodes.list), cluster = useAnswer(`${API}/overview`).answer;
  const named = (peers) => peers.map((peer) => nodes.list.find(({ status }) => status.peerID === peer)?.metadata.name ?? peer).join(", ");
  const order = epochs.list.toSorted((one, other) => one.spec.epoch - other.spec.epoch);
  const retired = order.filter(({ status }) => status.phase === "Retired").map(({ spec }) => spec.epoch);
  const known = OWN.map((type) => conditionOf(own ?? {}, type)).filter(({ status }) => status);
  return html`<h1>Keys</h1><${Away} of=${epochs} />
    ${cluster && html`<section class="card"><h2>How long they last</h2><${KeysLast} of=${cluster} nodes=${nodes.list} /></section>`}
    ${order.filter(({ status }) => status.phase !== "Retired").map((epoch) => html`<${Epoch} key=${epoch.spec.epoch} epoch=${epoch} named=${named} used=${own?.status.keyEpoch} />`)}
    ${known.length > 0 && html`<section class="card"><h2>On this node, ${own.metadata.name}</h2>
      <${Facts} facts=${Object.fromEntries(known.map((one) => [plain(one.type), html`<span class=${markOf(one.status)}><${Sentence} text=${saying(one)} /></span>`]))} /></section>`}
    ${retired.length > 0 && html`<p class="note">Retired: epoch ${retired.join(", ")}</p>`}
    <${Command}>veil get keyepochs; veil why keys<//>`;
};
