import { useFilter } from "../table.js";
import { API, Away, Command, Facts, Go, html, List, Mark, Sentence, useAll, useAnswer } from "../ui.js";
import { age, labelsOf, markOf, plain, saying, whose } from "../words.js";

const organisationOf = ({ status }, cluster) => status.organisationName || whose(cluster, status.operator);

/** Only the node that is asked has this, and only for its operator. */
const Exposure = ({ of: { organisations, allBits, reservePercent, fixedShare }, cluster }) => fixedShare
  ? html`<p>It lends a fixed share, so its answers reveal nothing of its owner's load.</p>`
  : html`<h2>What others can know of its free memory</h2>
  <${List} label="Exposure" rows=${organisations} empty="No rounds of other organisations yet." columns=${{
    Organisation: (one) => whose(cluster, one.organisation), Rounds: (one) => one.rounds, "Can know": (one) => `${one.knownBits.toFixed(1)} of ${allBits} bits`,
  }} />
  <p class="note">Each bit halves the possible range. The bits are simulated for the worst party. Secret reserve: ${reservePercent ? `up to ${reservePercent} %` : "none"}.</p>`;

const CHECKS = {
  Check: ({ type }) => plain(type),
  State: (one) => html`<span class=${markOf(one.status)}><${Sentence} text=${saying(one)} /></span>`,
  Since: ({ lastTransitionTime }) => age(lastTransitionTime),
};

const Member = ({ node, cluster }) => html`<h1>${node.metadata.name}</h1>
  <${Facts} facts=${{
    "In the registry": html`<${Mark} state=${node.status.phase} />`, "Seen from here": html`<${Mark} state=${node.status.mesh} />`,
    Organisation: organisationOf(node, cluster), Account: html`<code>${node.status.operator}</code>`, "Peer ID": html`<code>${node.status.peerID}</code>`,
    Version: node.status.version, Addresses: (node.status.addresses ?? []).join(" "), Labels: labelsOf(node),
    "Labels vouched for by": node.status.labelsVouchedBy, Taints: Object.entries(node.spec.taints ?? {}).map((pair) => pair.join("=")).join(" "),
  }} />
  <h2>Checks</h2><${List} label="Checks" columns=${CHECKS} rows=${(node.status.conditions ?? []).toSorted((one, other) => (one.status === "True") - (other.status === "True"))} />
  ${node.status.exposure && html`<${Exposure} of=${node.status.exposure} cluster=${cluster} />`}
  <p class="note">Free capacity is not shown, because each node knows only its own.</p>
  <${Command}>veil describe node ${node.metadata.name}<//>`;

const Organisations = ({ cluster }) => html`<h2>Organisations</h2>
  <${List} label="Organisations" rows=${cluster.organisations} columns=${{ Name: ({ id }) => whose(cluster, id), Nodes: ({ nodes }) => nodes.join(", ") }} />
  ${cluster.witnesses.length > 0 && html`<p>Witnesses, which only validate the chain: ${cluster.witnesses.join(", ")}</p>`}
  ${cluster.invitations.length > 0 && html`<p><a href="#overview">Asking to join: ${cluster.invitations.map(({ name }) => name).join(", ")}</a></p>`}`;

export const Members = ({ rest: [name] }) => {
  const nodes = useAll("nodes"), cluster = useAnswer(`${API}/overview`).answer, one = nodes.objects.get(`/${name}`);
  const [filter, found] = useFilter(nodes.list, "nodes", (node) => `${node.metadata.name} ${node.status.phase} ${node.status.operator} ${organisationOf(node, cluster)} ${labelsOf(node)}`);
  if (one) return html`<${Away} of=${nodes} /><${Member} node=${one} cluster=${cluster} />`;
  return html`<h1>Members</h1><${Away} of=${nodes} /><div class="bar">${filter}</div>
    <${List} label="Nodes" rows=${found} columns=${{
      Node: ({ metadata }) => html`<${Go} to=${["members", metadata.name]}>${metadata.name}<//>`, Organisation: (node) => organisationOf(node, cluster),
      "In the registry": ({ status }) => html`<${Mark} state=${status.phase} />`, "Seen from here": ({ status }) => html`<${Mark} state=${status.mesh} />`,
      Version: ({ status }) => status.version, Labels: labelsOf,
    }} />
    ${cluster && html`<${Organisations} cluster=${cluster} />`}
    <${Command}>veil get nodes -o wide<//>`;
};
