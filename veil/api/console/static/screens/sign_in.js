import { enter, leaveForProvider, providerProblem, textFor } from "../session.js";
import { tokenFor, tokensIn } from "../tokens.js";
import { html, useState } from "../ui.js";
import { accountOf, signText, useWallets } from "../wallet.js";

const REJECTED = 4001;

/** What proves to a node who somebody is. `ways` are those of the node, `entered` is called once there is a session. */
export const SignIn = ({ ways, entered }) => {
  const [problem, setProblem] = useState(providerProblem), [busy, setBusy] = useState(""), wallets = useWallets();
  const act = (doing, work) => async (event) => {
    event.preventDefault();
    setProblem(""), setBusy(doing);
    try {
      await work(event);
      entered();
    } catch ({ code, message }) {
      setProblem(code === REJECTED ? "Nothing was signed." : message), setBusy("");
    }
  };
  const sign = (wallet) => act(`${wallet.info.name} asks for a signature. It costs nothing, and sends no transaction.`, async () => {
    const account = await accountOf(wallet), { nonce, text } = await textFor(account);
    await enter({ nonce, signature: await signText(wallet, account, text) });
  });
  const read = act("Reading the file…", async ({ target }) => {
    const token = await tokenFor(ways.token, tokensIn(await target.files[0].text()));
    target.value = "";
    if (!token) throw new Error("That file has no token for this node. The node wrote one to api/kubeconfig in its directory.");
    await enter({ token });
  });
  const type = act("Asking the node…", ({ target }) => enter({ token: target.elements.token.value.trim() }));
  const leave = () => leaveForProvider().catch(({ message }) => setProblem(message));
  return html`<section class="card signing"><h1>Sign in to ${ways.node}</h1>
    ${ways.provider && html`<p><button class="main" disabled=${busy} onClick=${leave}>Sign in with your organisation</button></p>`}
    <h2>With a wallet</h2>
    ${wallets.map((wallet) => html`<p key=${wallet.info.uuid}><button class="main" disabled=${busy} onClick=${sign(wallet)}>Sign in with ${wallet.info.name}</button></p>`)}
    ${!wallets.length && html`<p class="note">No wallet was found in this browser.</p>`}
    <p class="note">For the node's operator, for accounts that may view a namespace here, and for accounts with a role of the registry.</p>
    <h2>With a token</h2>
    <p><label>Kubeconfig <input type="file" disabled=${busy} onChange=${read} /></label></p>
    <form class="say" onSubmit=${type}><input type="password" name="token" aria-label="Token" placeholder="or the token itself" autocomplete="off" required /><button disabled=${busy}>Sign in</button></form>
    ${busy && html`<p role="status">${busy}</p>`}${problem && html`<p role="alert" class="bad">${problem}</p>`}</section>`;
};
