/** Asks the node what the user may do, so that screens hide the rest. The node checks each request all the same. */
import { ask } from "./session.js";
import { API, useEffect, useState } from "./ui.js";

const REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
const GROUPS = { pods: "", events: "", rolebindings: "rbac.authorization.k8s.io" };
const READS = new Set(["get", "list", "watch"]);

/** An open page follows a change of the user's rights within this time. */
const KEPT_MS = 30_000;
const known = new Map();
const forget = () => (known.clear(), dispatchEvent(new Event("veil-rights-old")));
setInterval(forget, KEPT_MS);

/** The guests of a node, who sign in by a wallet, cannot ask it. They read, and draft changes of the policy. */
let isGuest = false;
const NOT_FOR_GUESTS = new Set(["list datasets", "list instances", "list usage", "list rolebindings", "get placements/audit", "get gitsources/preview"]);
export const DRAFTING = "create clusterpolicies/draft";

/** Begins anew for the user of a new session. */
export const signedIn = ({ account }) => ((isGuest = Boolean(account)), forget());

const once = (key, find) => known.get(key) ?? known.set(key, find()).get(key);

/** `deed` is such as "patch workloads/scale". Without an answer reading is tried, so that the screen can say why it fails. */
const may = (deed, namespace = "", name = "") => once(`${deed} ${namespace}/${name}`, async () => {
  const [verb, resource, subresource = ""] = deed.split(/[ /]/);
  if (isGuest) return deed === DRAFTING || (READS.has(verb) && !NOT_FOR_GUESTS.has(deed));
  const spec = { resourceAttributes: { verb, group: GROUPS[resource] ?? "veil.dev", resource, subresource, namespace, name } };
  const body = JSON.stringify({ apiVersion: "authorization.k8s.io/v1", kind: "SelfSubjectAccessReview", spec });
  const review = () => ask(REVIEWS, { method: "POST", body });
  // Browsers drop waiting requests when the machine's network changes.
  return review().catch(review).then(({ status }) => status.allowed, () => READS.has(verb));
});

/** A role may hide its own namespace. Its user is offered the lists, which the node narrows. */
const maySomewhere = async (deed) => {
  if (await may(deed)) return true;
  const namespaces = await once("namespaces", () => ask(`${API}/namespaces?permitted=true`).then(({ items }) => items, () => []));
  for (const { metadata } of namespaces) if (await may(deed, metadata.name)) return true;
  return !namespaces.length && deed.startsWith("watch ") && may("watch nodes");
};

const useReviewed = (find, question) => {
  const [found, setFound] = useState();
  useEffect(() => {
    let over = false;
    const look = () => find().then((answer) => over || setFound(answer));
    look();
    addEventListener("veil-rights-old", look);
    return () => ((over = true), removeEventListener("veil-rights-old", look));
  }, [JSON.stringify(question)]);
  return found;
};

const each = async (deeds, decide) => ({ known: true, ...Object.fromEntries(await Promise.all(Object.entries(deeds).map(async ([key, deed]) => [key, await decide(deed)]))) });

/** Which of `deeds` the user may do, by their keys. All come at once, with `known`. */
export const useRights = (deeds, namespace, name) => useReviewed(() => each(deeds, (deed) => may(deed, namespace, name)), [deeds, namespace, name]) ?? {};

/** The same for at least one namespace. */
export const useRightsSomewhere = (deeds) => useReviewed(() => each(deeds, maySomewhere), deeds) ?? {};
