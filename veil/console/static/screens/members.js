import { age, labelsOf, ownNode, short } from "../words.js";
import { Table, useFilter } from "../table.js";
import { Away, Command, Facts, html, Mark, useObjects, Wide } from "../ui.js";

const PATH = "/apis/veil.dev/v1alpha1/nodes";

const COLUMNS = [
  ["Name", ({ metadata }) => metadata.name],
  ["In the registry", ({ status }) => html`<${Mark} state=${status.phase} />`, "9rem"],
  ["Seen from here", ({ status }) => html`<${Mark} state=${status.mesh} />`, "9rem"],
  ["Operator", ({ status }) => status.organisationName ?? short(status.operator), "13rem", "minor"],
  ["Version", ({ status }) => status.version, "9rem", "minor"],
  ["Labels", labelsOf, "", "minor"],
];

/** What keeps the node that is asked from its work, with what to do. */
const OwnTroubles = ({ node, words }) => {
  const wrong = node?.status.conditions.filter(({ status }) => status === "False") ?? [];
  if (!node) return null;
  if (!wrong.length) return html`<p><a href=${`#members/${node.metadata.name}`}>${node.metadata.name}</a>, which this page asks: <span class="good">all is well</span></p>`;
  return html`<p><a href=${`#members/${node.metadata.name}`}>${node.metadata.name}</a>, which this page asks:</p>
    ${wrong.map((one) => html`<div class="reason" key=${one.type}><p><strong>${one.type}: ${one.reason}</strong></p><p>${one.message}</p><p>${words[one.reason]?.todo}</p></div>`)}
    <p class="command"><code>veil doctor</code> says what to do about each.</p>`;
};

const nameOf = (id, nodes) => nodes.find(({ status }) => (status.organisation ?? status.operator) === id)?.status.organisationName ?? id;

/** Only the node that is asked has this, and only for its operator. */
const Exposure = ({ of: { organisations, allBits, reservePercent }, nodes }) => html`<h2>What others can know of its free memory</h2>
  ${organisations.length ? html`<${Wide} label="Exposure"><table><thead><tr><th>Organisation</th><th>Rounds</th><th>Can know</th></tr></thead>
    <tbody>${organisations.map((one) => html`<tr key=${one.organisation}><td><code>${nameOf(one.organisation, nodes)}</code></td><td>${one.rounds}</td>
      <td>${one.knownBits.toFixed(1)} of ${allBits} bits</td></tr>`)}</tbody></table><//>` : html`<p>No rounds of other organisations yet.</p>`}
  <p class="note">Each bit halves the possible range. The bits are simulated for the worst party. Secret reserve: ${reservePercent ? `up to ${reservePercent} %` : "none"}.</p>`;

const Member = ({ node, nodes }) => html`<h1>${node.metadata.name}</h1>
  <${Facts} facts=${{
    "In the registry": html`<${Mark} state=${node.status.phase} />`, "Seen from here": html`<${Mark} state=${node.status.mesh} />`,
    Organisation: node.status.organisationName, Operator: html`<code>${node.status.operator}</code>`, "Peer ID": html`<code>${node.status.peerID}</code>`,
    Version: node.status.version, Addresses: (node.status.addresses ?? []).join(" "), Labels: labelsOf(node),
    "Labels vouched for by": node.status.labelsVouchedBy, Taints: Object.entries(node.spec.taints ?? {}).map((pair) => pair.join("=")).join(" "),
  }} />
  <h2>Conditions</h2>
  <${Wide} label="Conditions"><table><thead><tr><th>Condition</th><th>Is</th><th>Reason</th><th>Message</th><th>Since</th></tr></thead>
    <tbody>${(node.status.conditions ?? []).map((one) => html`<tr key=${one.type}><td>${one.type}</td><td><${Mark} state=${one.status} /></td>
      <td>${one.reason}</td><td>${one.message}</td><td>${one.lastTransitionTime && age(one.lastTransitionTime)}</td></tr>`)}</tbody></table><//>
  ${node.status.exposure && html`<${Exposure} of=${node.status.exposure} nodes=${nodes} />`}
  <p class="note">Free capacity is not shown, because each node knows only its own.</p>
  <${Command}>veil describe node ${node.metadata.name}<//>`;

export const Members = ({ rest: [name], go, words }) => {
  const nodes = useObjects(PATH);
  const [filter, found] = useFilter(nodes.list, "members", (node) => `${node.metadata.name} ${node.status.phase} ${node.status.mesh} ${node.status.operator} ${node.status.organisationName ?? ""} ${labelsOf(node)}`);
  const one = nodes.objects.get(`/${name}`);
  if (one) return html`<${Away} of=${nodes} /><${Member} node=${one} nodes=${nodes.list} />`;
  return html`<h1>Members</h1><${Away} of=${nodes} />
    <${OwnTroubles} node=${ownNode(nodes.list)} words=${words} />
    <div class="bar">${filter}</div><${Table} label="Members" columns=${COLUMNS} rows=${found} open=${({ metadata }) => go("members", metadata.name)} empty=${nodes.whole && "no member"} />
    <${Command}>veil get nodes<//>`;
};
