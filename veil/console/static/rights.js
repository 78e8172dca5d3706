/** Asks the node what the user may do, so that screens hide the rest. The node checks each request all the same. */
import { ask } from "./session.js";
import { API, useEffect, useObjects, useState } from "./ui.js";

const REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
const GROUPS = { pods: "", events: "", rolebindings: "rbac.authorization.k8s.io" };
const READS = new Set(["get", "list", "watch"]);

/** An open page follows a change of the user's rights within this time. */
const KEPT_MS = 30_000;
const known = new Map();
const forget = () => (known.clear(), dispatchEvent(new Event("veil-rights-old")));
setInterval(forget, KEPT_MS);
addEventListener("veil-session-begun", forget);

const once = (key, find) => known.get(key) ?? known.set(key, find()).get(key);

/** `deed` is such as "patch workloads/scale". Without an answer reading is tried, so that the screen can say why it fails. */
const may = (deed, namespace = "", name = "") => once(`${deed} ${namespace}/${name}`, () => {
  const [verb, resource, subresource = ""] = deed.split(/[ /]/);
  const spec = { resourceAttributes: { verb, group: GROUPS[resource] ?? "veil.dev", resource, subresource, namespace, name } };
  const body = JSON.stringify({ apiVersion: "authorization.k8s.io/v1", kind: "SelfSubjectAccessReview", spec });
  return ask(REVIEWS, { method: "POST", body }).then(({ status }) => status.allowed, () => READS.has(verb));
});

/** The namespaces in which the user may do that; `[""]` for all. */
const where = async (deed) => {
  if (await may(deed)) return [""];
  const names = await once("namespaces", () => ask(`${API}/overview`).then(({ namespaces }) => namespaces, () => []));
  const answers = await Promise.all(names.map((name) => may(deed, name)));
  return names.filter((_, index) => answers[index]);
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
export const useRightsSomewhere = (deeds) => useReviewed(() => each(deeds, async (deed) => (await where(deed)).length > 0), deeds) ?? {};

const OF_CLUSTER = new Set(["nodes", "namespaces", "keyepochs", "placements"]);

/** All objects of a kind that the user may watch, as `useObjects` gives them. `partly`: some are hidden from the user. */
export const useAll = (plural) => {
  const deed = `watch ${plural}`, root = GROUPS[plural] === "" ? "/api/v1" : API;
  const places = useReviewed(async () => (OF_CLUSTER.has(plural) && !(await may(deed)) ? [] : where(deed)), plural);
  return Object.assign(useObjects(places?.map((name) => `${root}${name && `/namespaces/${name}`}/${plural}`)), { partly: places?.[0] !== "" });
};
