/** The node's datasets, with the programs that wait for its operator's approval. */
import { Action } from "../action.js";
import { useRights } from "../rights.js";
import { ask } from "../session.js";
import { API, Command, Facts, html, List, Problem, useAnswer } from "../ui.js";
import { counted, moment, shortImage, visibly, whose } from "../words.js";

/** All that an approval covers. Another organisation wrote it. */
const Program = ({ of: { image, digest, readable } }) => html`<dl><dt>Image</dt><dd><code>${visibly(image)}</code></dd><dt>Digest</dt><dd><code>${digest || "none: ask its owner to name one"}</code></dd>
  ${readable.map(({ label, text }) => html`<dt>${label}</dt><dd><code class="lines">${text.split(/\n|(?<=\r)(?!\n)/).map((line) => line.split("\t").map(visibly).join("\t")).join("\n")}</code></dd>`)}</dl>`;

const Dataset = ({ of: { name, requests, waiting, approvals, problem, path, owners, connectTo, allow, variables }, cluster, again }) => {
  const may = useRights({ approve: "create datasets/approval" }, "", name), named = (accounts) => [...new Set(accounts.map((one) => whose(cluster, one)))].join(", ");
  const approve = (request) => ({ note }) => ask(`${API}/datasets/${name}/approval`, { method: "POST", body: JSON.stringify({ request, note }) }).then(again);
  if (!waiting) return html`<section class="card"><h2>${name}</h2><p>${counted(requests, "program")} to decide on</p></section>`;
  return html`<section class="card"><h2>${name}</h2><${Problem} text=${problem} />
    <${Facts} facts=${{ Folder: path, "Open to": named(owners) || "no organisation", "Programs may connect to": connectTo.join(", ") || "nothing", "Allowed without approval": [...allow, ...variables.map((one) => `$${one}`)].join(", ") }} />
    ${waiting.map((one) => html`<div class="reason" key=${one.id}><p><strong>${named(one.owners)} asks to run ${one.workload}</strong></p><p class="note">Since ${moment(one.time)}: ${one.why}.</p><${Program} of=${one} />
      ${may.approve && one.digest && html`<${Action} main label="Approve" title=${`Let this program read ${name}?`} run=${approve(one.id)}><${Program} of=${one} />
        <p>It can read all of the dataset. The dataset's record keeps this approval.</p><label>Note for the record (optional) <input name="note" /></label><//>`}</div>`)}
    <h3>Approved</h3><${List} label=${`Approved for ${name}`} rows=${approvals} empty="Nothing besides what its rules name." columns=${{
      What: (one) => (one.owner ? whose(cluster, one.owner) : visibly(shortImage(one.image))), By: (one) => one.by, When: (one) => moment(one.time),
    }} /></section>`;
};

export const Datasets = () => {
  const { answer, problem, again } = useAnswer(`${API}/datasets`), cluster = useAnswer(`${API}/overview`).answer;
  return html`<h1>Datasets</h1><${Problem} text=${problem} />${!answer && !problem && html`<p role="status" class="note">Reading…</p>`}
    ${answer?.items.length === 0 && html`<p>This node offers no dataset. Its operator names them in <code>datasets.yaml</code>.</p>`}
    ${answer?.items.length > 0 && !answer.approvesHere && html`<p>Requests stay on the node's machine. To read and approve them here, set <code>VEIL_API_APPROVALS=datasets</code> there.</p>`}
    ${answer?.items.map((one) => html`<${Dataset} key=${one.name} of=${one} cluster=${cluster} again=${again} />`)}
    <${Command}>veil dataset list; veil dataset withdraw<//>`;
};
