import { ask } from "../session.js";
import { Fits } from "./fits.js";
import { Command, html, useEffect, useState } from "../ui.js";

const KEPT = "veil.model.manifest";

const EXAMPLE = `apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: hello
spec:
  replicas: 2
  template:
    containers:
      - name: main
        image: docker.io/library/busybox:1.36
        command: ["sh", "-c", "while true; do date; sleep 5; done"]
        resources:
          requests:
            cpu: 50m
            memory: 32Mi
`;

/** A manifest as text: a new one, or that of an object that is there. It is kept in this tab until it was applied: it may hold secrets. */
export const Apply = ({ rest: [plural, namespace, name], about, go }) => {
  const [text, setText] = useState(() => (name ? "" : sessionStorage.getItem(KEPT) ?? "")), [said, setSaid] = useState(null);
  const write = (value) => (sessionStorage.setItem(KEPT, value), setText(value), said?.review && setSaid(null));
  useEffect(() => {
    if (name) ask(`/manifest/${plural}/${namespace}/${name}`).then(setText, ({ message }) => setSaid({ errors: [message] }));
  }, [plural, namespace, name]);
  const send = async (dry) => {
    setSaid({ busy: dry ? "Checking…" : "Applying: a change waits for its block on the chain…" });
    const found = await ask(`/apply${dry ? "?dryRun=All" : ""}`, { method: "POST", body: text, type: "application/yaml" }).catch(({ message }) => ({ errors: [message] }));
    if (!dry && !found.errors?.length) sessionStorage.removeItem(KEPT);
    setSaid(found);
  };
  const askFits = async () => {
    setSaid({ busy: "Asking the cluster: it looks for places, counts them and gives them back…" });
    const asked = ask(`/apis/veil.dev/v1alpha1/fits?namespace=${encodeURIComponent(about.namespace)}`, { method: "POST", body: text, type: "application/yaml" });
    setSaid(await asked.then((review) => ({ review }), ({ message }) => ({ errors: [message] })));
  };
  return html`<h1>${name ? `Change ${namespace}/${name}` : "Apply a manifest"}</h1>
    <label>YAML; objects without a namespace go to <strong>${about.namespace}</strong>
      <textarea class="text" value=${text} onInput=${({ target }) => write(target.value)} spellcheck=${false}></textarea></label>
    <div class="bar"><button class="main" onClick=${() => send(false)} disabled=${said?.busy || !text.trim()}>Apply</button>
      <button onClick=${() => send(true)} disabled=${said?.busy || !text.trim()}>Check only</button>
      <button onClick=${askFits} disabled=${said?.busy || !text.trim()}>Would it fit?</button>
      ${!text && !name && html`<button onClick=${() => write(EXAMPLE)}>Begin with an example</button>`}</div>
    ${said?.busy && html`<p role="status">${said.busy}</p>`}
    <div role="alert">${said?.errors?.map((one) => html`<p key=${one} class="bad">${one}</p>`)}</div>
    ${said?.review && html`<${Fits} review=${said.review} />`}
    <ul class="plain">${said?.done?.map(({ text, kind, namespace, name }) => html`<li key=${text}><span class="good">${text}</span> ${kind === "Workload" && html`<a href=${`#workloads/${namespace}/${name}`}>see how it fares</a>`}</li>`)}</ul>
    <${Command}>${said?.review ? "veil fits -f FILE" : name ? `veil edit ${plural.replace(/s$/, "")}/${name} -n ${namespace}` : "veil apply -f FILE"}<//>`;
};
