import { conditionOf, ownNode } from "../words.js";
import { Away, Command, Facts, html, Mark, useObjects } from "../ui.js";

const API = "/apis/veil.dev/v1alpha1";
const MEANS = { Active: "rounds use it", Next: "prepared, and used once the one before is retired", Later: "comes after the next one" };

// The node computes these for the epoch that it works with.
const promised = (used) => ({
  "Organisations that can read everything together": String(used.organisationsToDecrypt),
  "Decisions that it allows": used.decisionsAllowed.toLocaleString("en"),
});

const Epoch = ({ epoch: { spec, status }, names, used }) => html`<section class="card"><h2>Epoch ${spec.epoch}: <${Mark} state=${status.phase} /></h2><p class="note">${MEANS[status.phase]}</p>
  ${spec.committee ? html`<${Facts} facts=${{
    Committee: spec.committee.map((peer) => names.get(peer) ?? peer).join(", "),
    "A decision is decrypted by": spec.mode === "designated" ? "one node that has the whole key" : `${spec.threshold} of ${spec.committee.length} together`,
    ...(used?.epoch === spec.epoch && used.decisionsAllowed ? promised(used) : {}), Parameters: spec.parameters,
    Circuits: spec.circuits.map(({ name }) => name).join(", "),
  }} />` : html`<p class="note">This node does not have the epoch's public keys.</p>`}</section>`;

const OWN = [["KeysReady", "Its keys"], ["KeyHolders", "Key holders"], ["NextKeysReady", "Keys of the next epoch"], ["BudgetLeft", "Decisions left"], ["KeysRenewed", "Renewal"]];

export const Keys = () => {
  const epochs = useObjects(`${API}/keyepochs`), nodes = useObjects(`${API}/nodes`), own = ownNode(nodes.list);
  const names = new Map(nodes.list.map(({ metadata, status }) => [status.peerID, metadata.name]));
  const order = epochs.list.toSorted((one, other) => one.spec.epoch - other.spec.epoch);
  const retired = order.filter(({ status }) => status.phase === "Retired").map(({ spec }) => spec.epoch);
  const known = OWN.map(([type, what]) => [what, own && conditionOf(own, type)]).filter(([, one]) => one?.status);
  return html`<h1>Keys</h1><${Away} of=${epochs} />
    ${epochs.whole && !order.length && html`<p>There is no key epoch: nothing can be placed before a key ceremony (<code>veil key ceremony</code>).</p>`}
    ${order.filter(({ status }) => status.phase !== "Retired").map((epoch) => html`<${Epoch} key=${epoch.spec.epoch} epoch=${epoch} names=${names} used=${own?.status.keyEpoch} />`)}
    ${known.length > 0 && html`<section class="card"><h2>On ${own.metadata.name}, which this page asks</h2>
      <${Facts} facts=${Object.fromEntries(known.map(([what, one]) => [what, html`<${Mark} state=${one.status} /> ${one.reason} ${one.message}`]))} /></section>`}
    ${retired.length > 0 && html`<p class="note">Retired: epoch ${retired.join(", ")}</p>`}
    <${Command}>veil get keyepochs<//>`;
};
