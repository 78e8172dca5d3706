/** A button that asks before it changes something, and shows the node's refusal where the user can correct it. */
import { html, Problem, useLayoutEffect, useRef, useState } from "./ui.js";

const Question = ({ title, label, destroys, confirmBy, run, closed, children }) => {
  const dialog = useRef(), [said, setSaid] = useState({}), [typed, setTyped] = useState("");
  useLayoutEffect(() => dialog.current.showModal(), []);
  const close = () => dialog.current?.close();
  const submit = (event) => {
    event.preventDefault();
    if (said.busy) return;
    setSaid({ busy: true });
    run(Object.fromEntries(new FormData(event.target))).then(close, ({ message }) => setSaid({ problem: message }));
  };
  return html`<dialog ref=${dialog} class="question" aria-label=${title} onClose=${closed} onCancel=${(event) => said.busy && event.preventDefault()}><form onSubmit=${submit}><h2>${title}</h2>${children}
    ${confirmBy && html`<label>Type <strong>${confirmBy}</strong> to confirm <input value=${typed} onInput=${({ target }) => setTyped(target.value)} autocomplete="off" autocapitalize="off" /></label>`}
    <${Problem} text=${said.problem} />${said.busy && html`<p role="status" class="note">Waiting for the node…</p>`}
    <p class="bar"><button type="button" class="last" disabled=${said.busy} onClick=${close}>Cancel</button>
      <button class=${destroys ? "danger" : "main"} disabled=${Boolean(confirmBy) && typed.trim() !== confirmBy}>${label}</button></p></form></dialog>`;
};

/** `run` gets the fields among the children by name. `confirmBy`: what the user has to type first, where data would be lost. */
export const Action = ({ main, closed, ...question }) => {
  const [open, setOpen] = useState(false);
  return html`<button class=${main ? "main" : ""} aria-haspopup="dialog" onClick=${() => setOpen(true)}>${question.label}</button>
    ${open && html`<${Question} ...${question} closed=${() => (setOpen(false), closed?.())} />`}`;
};
