import { ask } from "../session.js";
import { html, useObjects, useState } from "../ui.js";
import { accountOf, blockOf, send, useWallets } from "../wallet.js";
import { says } from "../policy_words.js";

const DRAFT = "/apis/veil.dev/v1alpha1/clusterpolicies/cluster/draft";
const REJECTED = 4001;

/** How many of those who answer apply `policy`. Members of earlier releases do not say it. */
const Followers = ({ policy }) => {
  const nodes = useObjects("/apis/veil.dev/v1alpha1/nodes"), there = nodes.list.filter(({ status }) => status.mesh === "alive");
  return nodes.whole && html`${there.filter(({ status }) => status.policy === policy).length} of ${there.length} members that answer follow it.`;
};

const draft = (change) => ask(DRAFT, { method: "POST", body: JSON.stringify(change) });

/**
 * What becomes of a draft of the policy: `change` is signed by a wallet, or its call printed for a multisig, and followed until
 * the members apply it. `signed` is called once it is on the chain.
 */
export const Signing = ({ change, policy: { spec, status }, signed, discard }) => {
  const [said, setSaid] = useState({}), wallets = useWallets();
  const act = (work) => async () => {
    try {
      await work();
    } catch ({ code, message }) {
      setSaid({ problem: code === REJECTED ? "Nothing was signed." : message });
    }
  };
  const sign = (wallet) => act(async () => {
    setSaid({ busy: `${wallet.info.name} asks which account signs…` });
    const account = await accountOf(wallet), { call, spec: drafted } = await draft({ ...change, account });
    setSaid({ busy: `${wallet.info.name} shows the call, to be signed…`, call });
    const hash = await send(wallet, account, call);
    setSaid({ busy: `Sent as ${hash}. It waits for its block…`, call });
    const block = await blockOf(wallet, hash);
    setSaid({ block, drafted });
    signed();
  });
  const print = act(async () => setSaid({ safe: (await draft(change)).safe }));
  const { busy, call, problem, block, drafted, safe } = said;
  return html`${change && html`<div class="bar">${wallets.map((wallet) => html`<button class="main" key=${wallet.info.uuid} disabled=${busy} onClick=${sign(wallet)}>Sign with ${wallet.info.name}</button>`)}
      <button disabled=${busy} onClick=${print}>Print the call for a multisig</button><button disabled=${busy} onClick=${() => (setSaid({}), discard())}>Discard</button></div>
    ${!wallets.length && html`<p class="note">No wallet was found in this browser. <code>veil policy</code> signs with a key file.</p>`}`}
    ${busy && html`<p role="status">${busy}</p>`}${call && html`<p class="note">The call: <code>${call.text}</code></p>`}
    ${problem && html`<p role="alert" class="bad">${problem}</p>`}
    ${block && !change && html`<p role="status"><span class="good">In block ${block}.</span> ${says(spec, drafted) ? html`<${Followers} policy=${status?.policy} />` : "This node has not seen the block yet…"}</p>`}
    ${safe && change && html`<p>Load this file in Safe's Transaction Builder.</p><pre class="text low" tabindex="0">${JSON.stringify(safe, null, 2)}</pre>`}`;
};
