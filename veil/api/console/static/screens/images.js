import { allowedAfter } from "../policy_words.js";
import { html, useRef, useState } from "../ui.js";
import { Signing } from "./signing.js";

const DIGEST = /^(?:\S+@)?(sha256:[0-9a-f]{64})$/;
const NO_CHANGE = { allow: [], refuse: [], every: false };

const sentence = (count) => (count ? `Only ${count === 1 ? "this image" : `these ${count} images`} may run. Every node refuses others.` : "Every image may run.");

/** Which images may run, and a draft of a change of that. */
export const Images = ({ policy, drafts }) => {
  const { allowed, manifests = [] } = policy.spec.images;
  const [change, setChange] = useState(NO_CHANGE), [problem, setProblem] = useState(""), form = useRef();
  const wanted = allowedAfter(manifests, change), empties = !wanted.length && !change.every;
  const more = wanted.filter((one) => !manifests.includes(one)), less = manifests.filter((one) => !wanted.includes(one));
  const isDraft = more.length + less.length > 0;
  const edit = (next) => (setChange({ ...NO_CHANGE, ...next }), setProblem(""));
  const add = (event) => {
    event.preventDefault();
    const field = form.current.elements.image, found = field.value.trim().match(DIGEST);
    if (!found) return setProblem("Name an image by its digest, NAME@sha256:…: a tag can be moved to another image.");
    edit({ allow: [...change.allow, found[1]], refuse: change.refuse.filter((one) => one !== found[1]) });
    field.value = "";
  };
  return html`<section class="card"><h2>Images</h2>
    <p>${allowed === "Listed" && !manifests.length ? "Only listed images may run. The list is not on this node yet." : sentence(manifests.length)}</p>
    <ul class="plain">${manifests.filter((one) => !less.includes(one)).map((one) => html`<li key=${one}><code>${one}</code> ${drafts && html`<button onClick=${() => edit({ ...change, refuse: [...change.refuse, one] })} aria-label=${`Refuse ${one}`}>Refuse</button>`}</li>`)}</ul>
    ${drafts && html`<form class="say" ref=${form} onSubmit=${add}><input name="image" aria-label="Image by its digest" placeholder="registry.example.org/app:1.2@sha256:…" autocomplete="off" spellcheck=${false} /><button>Allow</button>
      ${manifests.length > 0 && html`<button type="button" onClick=${() => edit({ every: true })}>Allow every image</button>`}</form>`}
    ${problem && html`<p role="alert" class="bad">${problem}</p>`}
    ${isDraft && html`<h3>Your draft</h3><p>${empties ? "An empty list allows every image. To do that, choose “Allow every image”." : sentence(wanted.length)}</p>
      <ul class="plain">${more.map((one) => html`<li key=${one}><code class="more">${one}</code></li>`)}${less.map((one) => html`<li key=${one}><code class="less">${one}</code></li>`)}</ul>`}
    <${Signing} change=${isDraft && !empties && { images: change }} policy=${policy} signed=${() => edit({})} discard=${() => edit({})} /></section>`;
};
