import { html, useEffect, useRef } from "../ui.js";

const WORDS = { Yes: ["good", "Yes"], Some: ["wait", "Partly"], No: ["bad", "No"], Unknown: ["over", "No answer"] };

const Item = ({ item: { kind, name, answer, message, reason, notes } }) => {
  const [mark, word] = WORDS[answer] ?? WORDS.Unknown;
  return html`<li><strong class=${mark}>${word}</strong> <code>${kind.toLowerCase()}/${name}</code>: ${message}${reason && ` (${reason})`}
    ${notes.map((note) => html`<div key=${note} class="note">${note}</div>`)}</li>`;
};

/** The answer to "would it fit?", a FitReview. It stands below the manifest, which may fill the screen. */
export const Fits = ({ review }) => {
  const card = useRef();
  useEffect(() => void card.current.scrollIntoView({ block: "nearest" }), [review]);
  return html`<section ref=${card} class="card" role="status" aria-label="Would it fit?">
    <ul class="plain">${review.items.map((item) => html`<${Item} key=${`${item.kind}/${item.namespace}/${item.name}`} item=${item} />`)}</ul>
    ${review.skipped.length > 0 && html`<p class="note">Skipped, because only workloads need places: ${review.skipped.map(({ kind, name }) => `${kind.toLowerCase()}/${name}`).join(", ")}.</p>`}
    <p class="note">${review.notes.join(" ")}</p></section>`;
};
