import { html, usePolled } from "../ui.js";

const PATH = "/apis/veil.dev/v1alpha1/clusterpolicies/cluster/scheduled";
const LOOK_MS = 60_000;

/** What the registry's timelock is to do: until then who disagrees can leave. Nothing where nothing waits. */
export const Scheduled = () => {
  const waiting = usePolled(PATH, LOOK_MS);
  return waiting.length > 0 && html`<section class="card"><h2>Changes that wait</h2>
    <p class="note">These changes can be executed once the timelock's delay is over. Operators who disagree can leave with their stake before then: <code>veil node leave</code></p>
    <ul class="plain">${waiting.map(({ operation, does, readyAt }) => html`<li key=${operation}><span class="wait">
      ${Date.parse(readyAt) <= Date.now() ? "may be done now" : html`from <time datetime=${readyAt}>${new Date(readyAt).toLocaleString()}</time> on`}</span>
      ${does.map((one) => html`<div key=${one}>${one}</div>`)}</li>`)}</ul></section>`;
};
