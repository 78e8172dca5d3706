/** Claims, their backups, and restoring one. */
import { Action } from "../action.js";
import { useRights } from "../rights.js";
import { ask } from "../session.js";
import { useFilter } from "../table.js";
import { API, Away, Command, Facts, Go, html, List, Problem, Sentence, useAnswer, useState } from "../ui.js";
import { age, moment, size } from "../words.js";

/** A watch would miss the state of backups, which the node works out for each answer. */
export const CLAIMS = `${API}/persistentvolumeclaims?permitted=true`;

const LOOK_MS = 1000;
const DEEDS = { list: "get persistentvolumeclaims/copies", copy: "create persistentvolumeclaims/copies", restore: "create persistentvolumeclaims/restore", cancel: "delete persistentvolumeclaims/restore" };

export const lastBackup = ({ status: { veilBackup: backup } = {} }) => {
  if (!backup) return html`<span class="over">no backups</span>`;
  if (backup.restore?.phase === "Restoring") return html`<span class="wait">being restored</span>`;
  if (backup.failing) return html`<span class="bad">backups fail</span>`;
  return backup.newestCopyTime ? html`<span class="good">backed up ${age(backup.newestCopyTime)} ago</span>` : html`<span class="wait">no backup yet</span>`;
};

const sizeOf = ({ spec }) => spec?.resources?.requests?.storage;
const nodeOf = ({ status }) => status?.veilNode || (status?.phase === "Bound" ? "a node that has left" : "none yet");

/** The node may doubt the choice: then the user is asked once more. */
const Restore = ({ name, copy, path, again }) => {
  const [doubted, setDoubted] = useState(false);
  const restore = ({ anyway }) => ask(`${path}/restore?at=${encodeURIComponent(copy.id)}&confirm=${Boolean(anyway)}`, { method: "POST", body: "{}" }).then(again, (refusal) => {
    if (refusal.reason !== "RestoreNeedsConfirmation") throw refusal;
    setDoubted(true);
    throw new Error(refusal.message.replace(/, so nothing was changed.*/, ""));
  });
  return html`<${Action} destroys label="Restore" title=${`Replace the data of ${name}?`} confirmBy=${name} run=${restore} closed=${() => setDoubted(false)}>
    <p>It gets the data of ${moment(copy.time)}, without what was written since. Its programs restart.</p>
    <p>Its node keeps the present data aside for seven days. If that node is down, the claim moves to another, and the replica's other claims are restored with it.</p>
    ${doubted && html`<label><input type="checkbox" name="anyway" required /> Restore it anyway</label>`}<//>`;
};

const Progress = ({ of: { copying, restoreStep, status: { restore, failing, lastFailure } }, name }) => html`<div role="status">
  ${copying && !copying.done && html`<p class="wait">Backing up… ${copying.step}</p>`}
  ${copying?.done && !copying.error && html`<p class="good">The backup is complete.</p>`}
  ${(copying?.error || failing) && html`<p class="bad">The last backup failed: ${copying?.error || lastFailure?.message}</p>`}
  ${restore?.phase === "Restoring" ? html`<p class="wait">Restoring… ${restoreStep}</p>`
    : restore?.phase === "Restored" ? html`<p class="good">Restored${restore.copies[name] && ` from the backup of ${moment(restore.copies[name].time)}`}.</p>`
    : restore && (restore.cancelled ? html`<p class="over">The restore was stopped, and the data is unchanged.</p>` : html`<p class="bad">The restore failed: ${restore.message}</p>`)}
  ${[...(copying?.notes ?? []), ...(restore?.notes ?? [])].map((one) => html`<p class="note"><${Sentence} text=${one} /></p>`)}</div>`;

const Backups = ({ namespace, name }) => {
  const path = `${API}/namespaces/${namespace}/persistentvolumeclaims/${name}`, may = useRights(DEEDS, namespace, name);
  const { answer: report, problem, again } = useAnswer(may.list && `${path}/copies`, LOOK_MS), [said, setSaid] = useState({});
  const send = (what, method) => () => {
    setSaid({ busy: true });
    ask(`${path}/${what}`, { method }).then((found) => (setSaid({ listed: method === "GET" ? found : null }), again()), ({ message }) => setSaid({ problem: message }));
  };
  if (!report) return html`<${Problem} text=${problem} />`;
  const isRestoring = report.status.restore?.phase === "Restoring", { items, notes } = said.listed ?? report;
  return html`<div class="bar">${may.copy && html`<button class="main" disabled=${said.busy || isRestoring || report.copying?.done === false} onClick=${send("copies", "POST")}>Back up now</button>`}
      ${may.restore && html`<button disabled=${said.busy} onClick=${send("copies?list=true", "GET")}>Look in the repository</button>`}
      ${may.cancel && isRestoring && html`<button onClick=${send("restore", "DELETE")}>Stop the restore</button>`}</div>
    <${Problem} text=${said.problem ?? problem} /><${Progress} of=${report} name=${name} />
    <h2>Backups</h2>${notes.map((one) => html`<p class="note">${one}</p>`)}
    <${List} label="Backups" rows=${items.toReversed()} keyOf=${({ id }) => id} empty="None yet." columns=${{
      Made: (one) => `${moment(one.time)}${one.ofEarlierClaim ? ", of an earlier claim with this name" : ""}`,
      Size: (one) => (one.sizeBytes ? `${size(one.sizeBytes)}${one.emptied ? ", nearly empty" : ""}` : "empty"),
      ...(may.restore && !isRestoring ? { Action: (one) => html`<${Restore} name=${name} copy=${one} path=${path} again=${again} />` } : {}),
    }} />`;
};

const Claim = ({ of: claim }) => {
  const { namespace, name } = claim.metadata, rule = claim.status?.veilBackup;
  return html`<${Facts} facts=${{ Size: sizeOf(claim), Node: nodeOf(claim), Schedule: rule?.every, "Backups kept": rule?.keep }} />
    ${rule ? html`<${Backups} namespace=${namespace} name=${name} />` : html`<p>This claim is not backed up. It needs the annotation <code>veil.dev/backup: daily</code>, and a Secret that names a repository.</p>`}
    <${Command}>veil backup list pvc/${name} -n ${namespace}<//>`;
};

const COLUMNS = {
  Claim: ({ metadata: { namespace, name } }) => html`<${Go} to=${["storage", namespace, name]}>${namespace}/${name}<//>`,
  Size: sizeOf, Node: nodeOf, Backups: lastBackup,
};

export const Storage = ({ rest: [namespace, name] }) => {
  const { answer, problem } = useAnswer(CLAIMS), claims = answer?.items ?? [], one = claims.find(({ metadata }) => metadata.namespace === namespace && metadata.name === name);
  const state = html`<${Away} of=${{ whole: answer && !problem, away: problem }} />`;
  const [filter, found] = useFilter(claims.filter(sizeOf), "claims", (claim) => `${claim.metadata.namespace}/${claim.metadata.name} ${nodeOf(claim)}`);
  if (name) return html`<h1>${namespace}/${name}</h1>${state}${one ? html`<${Claim} of=${one} />` : answer && html`<p role="status">There is no such claim.</p>`}`;
  return html`<h1>Storage</h1>${state}<div class="bar">${filter}</div><${List} label="Claims" columns=${COLUMNS} rows=${found} />
    <${Command}>veil get pvc -A<//>`;
};
