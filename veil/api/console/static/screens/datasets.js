/** The node's datasets, with the programs and the results that wait for its operator's decision. */
import { Action } from "../action.js";
import { useRights } from "../rights.js";
import { ask } from "../session.js";
import { API, Command, Facts, html, List, Problem, useAnswer, useState } from "../ui.js";
import { counted, moment, shortImage, size, visibly, whose } from "../words.js";

/** All that an approval covers. Another organisation wrote it. */
const Program = ({ of: { image, digest, readable } }) => html`<dl><dt>Image</dt><dd><code>${visibly(image)}</code></dd><dt>Digest</dt><dd><code>${digest || "none: ask its owner to name one"}</code></dd>
  ${readable.map(({ label, text }) => html`<dt>${label}</dt><dd><code class="lines">${text.split(/\n|(?<=\r)(?!\n)/).map((line) => line.split("\t").map(visibly).join("\t")).join("\n")}</code></dd>`)}</dl>`;

/** One frozen file, read when the reviewer opens it. The program wrote its text. */
const ResultFile = ({ at, run, of: { name, sizeBytes, sha256 } }) => {
  const [read, setRead] = useState({}), { text, path } = read.answer ?? {};
  const open = ({ target }) => target.open && !read.answer && ask(`${at}?${new URLSearchParams({ run, file: name })}`).then((answer) => setRead({ answer }), ({ message }) => setRead({ problem: message }));
  return html`<details class="file" onToggle=${open}><summary><code>${name}</code>, ${size(sizeBytes)}</summary><p class="note">sha256:${sha256}</p><${Problem} text=${read.problem} />
    ${text === null && html`<p>Not shown: it is no text, or too long. On the node's machine, open a copy of <code>${path}</code></p>`}
    ${text && html`<code class="lines">${text.split("\n").map((line) => line.split("\t").map(visibly).join("\t")).join("\n")}</code>`}</details>`;
};

const Result = ({ dataset, of: { run, time, workload, image, command, files, leftOut }, owner, may, again }) => {
  const at = `${API}/datasets/${dataset}/results`, decide = (decision) => ask(at, { method: "POST", body: JSON.stringify({ run, ...decision }) }).then(again);
  return html`<div class="reason"><p><strong>${owner} waits for the results of ${visibly(workload)}</strong></p><p class="note">Run ${run}, ended ${moment(time)}.</p>
    <${Facts} facts=${{ Image: visibly(image), Command: visibly(command) }} />
    ${files.map((file) => html`<${ResultFile} key=${file.name} at=${at} run=${run} of=${file} />`)}${leftOut.map((words) => html`<p class="note">Left out: ${visibly(words)}</p>`)}
    ${may.review && html`<p class="bar"><${Action} main label="Release" title=${`Which files may ${owner} fetch?`} run=${({ note, ...chosen }) => decide({ release: Object.keys(chosen), note })}>
        ${files.map(({ name }) => html`<p><label><input type="checkbox" name=${name} /> <code>${name}</code></label></p>`)}
        <p>The decision is final. The dataset's record keeps your name and the files' digests.</p><label>Note for the record (optional) <input name="note" /></label><//>
      <${Action} label="Refuse" title="Release none of these files?" run=${decide}><label>Reason, which ${owner} reads <input name="refuse" required /></label><//></p>`}</div>`;
};

const Dataset = ({ of: { name, requests, reviews, results = [], waiting, approvals, problem, path, owners, connectTo, allow, variables }, cluster, again }) => {
  const may = useRights({ approve: "create datasets/approval", review: "create datasets/results" }, "", name), named = (accounts) => [...new Set(accounts.map((one) => whose(cluster, one)))].join(", ");
  const approve = (request) => ({ note }) => ask(`${API}/datasets/${name}/approval`, { method: "POST", body: JSON.stringify({ request, note }) }).then(again);
  if (!waiting) return html`<section class="card"><h2>${name}</h2><p>${counted(requests, "program")} to decide on${reviews > 0 && `, and the results of ${counted(reviews, "run")}`}</p></section>`;
  return html`<section class="card"><h2>${name}</h2><${Problem} text=${problem} />
    <${Facts} facts=${{ Folder: path, "Open to": named(owners) || "no organisation", "Programs may connect to": connectTo.join(", ") || "nothing", "Allowed without approval": [...allow, ...variables.map((one) => `$${one}`)].join(", ") }} />
    ${waiting.map((one) => html`<div class="reason" key=${one.id}><p><strong>${named(one.owners)} asks to run ${one.workload}</strong></p><p class="note">Since ${moment(one.time)}: ${one.why}.</p><${Program} of=${one} />
      ${may.approve && one.digest && html`<${Action} main label="Approve" title=${`Let this program read ${name}?`} run=${approve(one.id)}><${Program} of=${one} />
        <p>It can read all of the dataset. The dataset's record keeps this approval.</p><label>Note for the record (optional) <input name="note" /></label><//>`}</div>`)}
    ${results.filter(({ state }) => state === "waiting").map((result) => html`<${Result} key=${result.run} dataset=${name} of=${result} owner=${named(result.owners)} may=${may} again=${again} />`)}
    <h3>Approved</h3><${List} label=${`Approved for ${name}`} rows=${approvals} empty="Nothing besides what its rules name." columns=${{
      What: (one) => (one.owner ? whose(cluster, one.owner) : visibly(shortImage(one.image))), By: (one) => one.by, When: (one) => moment(one.time),
    }} /></section>`;
};

export const Datasets = () => {
  const { answer, problem, again } = useAnswer(`${API}/datasets`), cluster = useAnswer(`${API}/overview`).answer;
  return html`<h1>Datasets</h1><${Problem} text=${problem} />${!answer && !problem && html`<p role="status" class="note">Reading…</p>`}
    ${answer?.items.length === 0 && html`<p>This node offers no dataset. Its operator names them in <code>datasets.yaml</code>.</p>`}
    ${answer?.items.length > 0 && !answer.approvesHere && html`<p>Requests and results stay on the node's machine. To read and approve them here, set <code>VEIL_API_APPROVALS=datasets</code> there.</p>`}
    ${answer?.items.map((one) => html`<${Dataset} key=${one.name} of=${one} cluster=${cluster} again=${again} />`)}
    <${Command}>veil dataset list; veil dataset review; veil dataset withdraw<//>`;
};
