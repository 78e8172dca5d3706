/** Which organisation owns each namespace, which others have rights in it, and which people have roles there. */
import { useRightsSomewhere } from "../rights.js";
import { useFilter } from "../table.js";
import { API, Away, Command, Go, html, List, useAll, useAnswer, usePolled } from "../ui.js";
import { short, whose } from "../words.js";

export const Namespaces = () => {
  const namespaces = useAll("namespaces"), nodes = useAll("nodes"), cluster = useAnswer(`${API}/overview`).answer;
  const may = useRightsSomewhere({ roles: "list rolebindings" }), bindings = usePolled(may.roles && "/apis/rbac.authorization.k8s.io/v1/rolebindings?permitted=true");
  const having = (right) => ({ metadata }) => cluster?.rights[metadata.name]?.[right].map((one) => whose(cluster, one)).join(", ") || "–";
  const nodeOf = (peer) => nodes.list.find(({ status }) => status.peerID === peer)?.metadata.name ?? short(peer);
  const people = ({ metadata }) => bindings.filter((one) => one.metadata.namespace === metadata.name).flatMap(({ subjects, roleRef }) =>
    (subjects ?? []).filter(({ kind }) => kind !== "ServiceAccount").map(({ name }) => html`<div>${name}: ${roleRef?.name}</div>`));
  const [filter, found] = useFilter(namespaces.list, "namespaces", ({ metadata, status }) => `${metadata.name} ${whose(cluster, status?.owner)}`);
  return html`<h1>Namespaces</h1><${Away} of=${namespaces} /><div class="bar">${filter}</div>
    <${List} label="Namespaces" rows=${found} columns=${{
      Name: ({ metadata }) => html`<${Go} to=${["workloads", metadata.name]}>${metadata.name}<//>`, Owner: ({ status }) => whose(cluster, status?.owner),
      "Home nodes": ({ spec }) => spec?.homePeers?.map(nodeOf).join(", "), Editors: having("editors"), Viewers: having("viewers"),
      ...(bindings.length ? { "People and groups": people } : {}),
    }} />
    <${Command}>veil get namespaces<//>`;
};
