/** A request to join. The page never has its six words: the approver has to hear them. */
import { Action } from "../action.js";
import { ask } from "../session.js";
import { API, html } from "../ui.js";

export const Joiner = ({ of: { name, kind, address, gains, approvals, needed, awaits, awaitsThisNode }, may, isOpen, done }) => {
  const approve = async (fields) => {
    const now = await ask(`${API}/invitations/${encodeURIComponent(name)}/approval`, { method: "POST", body: JSON.stringify(fields) });
    done(now.state === "Admitted" ? `The words match, and ${name} is admitted: tell them so.` : `The words match. ${name} has ${now.approvals} of ${now.needed} approvals.`);
  };
  return html`<li><span class="who">${awaits.join(", ")}</span><div><strong>The ${kind} ${name} asks to join</strong>
      <p class="note">It has ${approvals} of ${needed} approvals. ${may && awaitsThisNode && !isOpen && html`Run <code>veil approve ${name}</code> on this node's machine. To approve here, set <code>VEIL_API_APPROVALS=members</code> there.`}</p></div>
    ${may && awaitsThisNode && isOpen && html`<${Action} main label="Approve" title=${`Approve ${name}?`} run=${approve}>
      <p>It asks from ${address}. It gets ${gains}.</p><p>Get the six words from a person whom you know, by telephone and never by mail. You vote for your whole organisation.</p>
      <label>The six words <input name="words" required autocomplete="off" autocapitalize="off" spellcheck=${false} /></label><//>`}</li>`;
};
