import { inWords } from "../policy_words.js";
import { DRAFTING, useRights } from "../rights.js";
import { Away, Command, Facts, html, useObjects } from "../ui.js";
import { Images } from "./images.js";
import { Scheduled } from "./scheduled.js";
import { Settings } from "./settings.js";

export const Policy = () => {
  const policies = useObjects("/apis/veil.dev/v1alpha1/clusterpolicies"), [policy] = policies.list;
  // Older nodes deny the first even to their operator.
  const may = useRights({ draft: DRAFTING, operate: "patch nodes" }), drafts = may.draft || may.operate;
  return html`<h1>Policy and images</h1><${Away} of=${policies} />
    ${policy && html`<p>Every node follows these rules. Accounts with the registry's role POLICY_ADMIN can change them.</p><${Scheduled} />
      ${policy.spec.profile ? html`<section class="card"><h2>Settings</h2><${Facts} facts=${inWords(policy.spec)} />${drafts && html`<${Settings} policy=${policy} />`}</section>` : html`<p role="alert">This node does not understand the cluster's policy: update Veil on it.</p>`}
      <${Images} policy=${policy} drafts=${drafts} />`}
    <${Command}>veil get clusterpolicies -o yaml<//>`;
};
