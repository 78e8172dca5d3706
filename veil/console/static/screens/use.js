/** Plots what a workload's replicas use together. Nodes keep no history, so a plot begins when its page opens. */
import { html, useEffect, useState } from "../ui.js";
import { size, usedTogether } from "../words.js";

const SHOWN_MS = 3_600_000, LEAST_MS = 60_000;

const Plot = ({ title, samples, figure, words }) => {
  const last = samples.at(-1), most = Math.max(...samples.map((one) => one[figure])), span = Math.max(LEAST_MS, last.at - samples[0].at);
  const points = samples.map((one) => [100 - (100 * (last.at - one.at)) / span, 100 - (85 * one[figure]) / (most || 1)]);
  return html`<section class="card"><h3>${title}</h3><p class="figure">${words(last[figure])} <span class="note">at most ${words(most)}</span></p>
    <svg class="plot" viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label=${`${title} over time`}>
      <polygon points=${[[points[0][0], 100], ...points, [100, 100]].join(" ")} /><polyline points=${[points[0], ...points].join(" ")} /></svg>
    <p class="axis note"><span>${Math.round(span / 60_000)} min ago</span><span>now</span></p></section>`;
};

export const Use = ({ metrics }) => {
  const [samples, setSamples] = useState([]);
  useEffect(() => {
    const at = Date.now();
    setSamples((before) => (before.length || metrics.length ? [...before.filter((one) => one.at > at - SHOWN_MS), { at, ...usedTogether(metrics) }] : before));
  }, [metrics]);
  return samples.length > 0 && html`<h2>Use <span class="note">of all replicas, since you opened this page</span></h2><div class="tiles">
    <${Plot} title="CPU" samples=${samples} figure="cpu" words=${(cores) => `${cores.toFixed(cores < 0.1 ? 3 : 2)} cores`} /><${Plot} title="Memory" samples=${samples} figure="memory" words=${size} /></div>`;
};
