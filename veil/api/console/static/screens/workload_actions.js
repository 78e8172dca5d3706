/** Scales, restarts, undoes and deletes a workload, each after a question that says what follows. */
import { Action } from "../action.js";
import { ask } from "../session.js";
import { API, html, Problem, useAnswer, useState } from "../ui.js";
import { counted, shortImage } from "../words.js";

const Scale = ({ workload: { metadata: { name }, spec }, autoscaled, run, children }) => {
  const [typed, setTyped] = useState(null), wanted = typed ?? spec.replicas, loses = spec.claimsEndWithReplica && Number(wanted) < spec.replicas;
  return html`<${Action} label="Scale" title=${`Scale ${name}`} destroys=${loses} confirmBy=${loses && name} run=${() => run(Number(wanted))} closed=${() => setTyped(null)}>
    <label>Replicas <input type="number" min="0" required value=${wanted} onInput=${({ target }) => setTyped(target.value)} /></label>
    <p>With 0, all replicas stop and the workload stays.${autoscaled && " Its autoscaler will change any other number again."}</p>
    ${loses && html`<p class="bad">The claims of the removed replicas are deleted with them.</p>`}${children}<//>`;
};

const Revisions = ({ path }) => {
  const { answer, problem } = useAnswer(`${path}/revisions`), earlier = answer?.items.slice(0, -1).reverse() ?? [];
  return html`<label>Go back to <select name="to" required>${earlier.map(({ revision, images }) => html`<option key=${revision} value=${revision}>revision ${revision}: ${images.map(shortImage).join(", ")}</option>`)}</select></label>
    <${Problem} text=${problem ?? (answer && !earlier.length && "It has no earlier revision.")} />`;
};

export const WorkloadActions = ({ workload, related, may, go, done }) => {
  const { metadata: { namespace, name, uid, labels }, spec } = workload, source = labels?.["veil.dev/gitsource"];
  const path = `${API}/namespaces/${namespace}/workloads/${name}`, own = `/workload/${namespace}/${name}`;
  const scale = (replicas) => ask(`${path}/scale`, { method: "PATCH", body: JSON.stringify({ spec: { replicas } }), type: "application/merge-patch+json" }).then(() => done(`Scaled to ${counted(replicas, "replica")}.`));
  const restart = () => ask(`${own}/restart`, { method: "POST" }).then(() => done("The restart has begun."));
  const undo = ({ to }) => ask(`${own}/undo?to=${to}`, { method: "POST" }).then(() => done(`Going back to revision ${to}.`));
  const remove = () => ask(path, { method: "DELETE", body: JSON.stringify({ preconditions: { uid } }) }).then(() => go("workloads"));
  const fromGit = source && html`<p class="wait">It comes from Git, whose next sync can revert this.</p>`;
  return html`${may.scale && related?.scales && html`<${Scale} workload=${workload} autoscaled=${related.autoscalers.length > 0} run=${scale}>${fromGit}<//>`}
    ${may.patch && related?.rollsOut && html`<${Action} label="Restart" title=${`Restart ${name}?`} run=${restart}><p>New Pods replace all present ones, as in an update. Claims keep their data, and other volumes start empty.</p><//>`}
    ${may.update && related?.rollsOut && html`<${Action} label="Undo" title=${`Undo a change of ${name}?`} run=${undo}><${Revisions} path=${own} /><p>The number of replicas and the data stay as they are.</p>${fromGit}<//>`}
    ${may.delete && html`<${Action} key=${uid} destroys label="Delete" title=${`Delete ${namespace}/${name}?`} confirmBy=${name} run=${remove}>
      <p>All its Pods stop. You cannot undo this.</p>
      ${spec.claimsEndWithWorkload ? html`<p class="bad">Its claims are deleted with it.</p>` : related?.claims.length > 0 && html`<p>Its claims keep their data.</p>`}${fromGit}<//>`}`;
};
