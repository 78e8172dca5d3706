/** Plots what a workload's replicas use together. Nodes keep no history, so a plot begins when its page opens. */
import { html, useEffect, useState } from "../ui.js";
import { age, size, usedTogether } from "../words.js";

const SHOWN_MS = 3_600_000;

const Plot = ({ title, samples, figure, words }) => {
  const last = samples.at(-1), most = Math.max(...samples.map((one) => one[figure])), span = Math.max(1000, last.at - samples[0].at);
  const points = samples.map((one) => [100 - (100 * (last.at - one.at)) / span, 100 - (85 * one[figure]) / (most || 1)]), first = [0, points[0][1]];
  return html`<section class="card"><h3>${title}</h3><p class="figure">${words(last[figure])}</p><p class="note">peak ${words(most)}</p>
    <svg class="plot" viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label=${`${title} over time`}>
      <polygon points=${[[0, 100], first, ...points, [100, 100]].join(" ")} /><polyline points=${[first, ...points].join(" ")} /></svg>
    <p class="axis note"><span>${age(new Date(last.at - span).toISOString(), last.at)} ago</span><span>now</span></p></section>`;
};

export const Use = ({ metrics }) => {
  const [samples, setSamples] = useState([]), isMeasured = metrics.some(({ containers }) => containers.length);
  useEffect(() => {
    const at = Date.now();
    if (isMeasured) setSamples((before) => [...before.filter((one) => one.at > at - SHOWN_MS), { at, ...usedTogether(metrics) }]);
  }, [metrics]);
  return samples.length > 0 && html`<h2>Use <span class="note">${isMeasured ? "of all replicas, since you opened this page" : "as last measured: no replica reports now"}</span></h2><div class="tiles">
    <${Plot} title="CPU" samples=${samples} figure="cpu" words=${(cores) => `${cores.toFixed(cores < 0.1 ? 3 : 2)} cores`} /><${Plot} title="Memory" samples=${samples} figure="memory" words=${size} /></div>`;
};
