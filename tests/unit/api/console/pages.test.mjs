// What the console's pages make of what they are told. Run by test_pages.py.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import test from "node:test";
import { nothing, take } from "../../../../veil/api/console/static/changes.js";
import { addText, endText, forget, LINES_MAX, noLines } from "../../../../veil/api/console/static/lines.js";
import { checksOf, hadRound, PARTIES, sealsMarks, STEPS, withInstances } from "../../../../veil/api/console/static/steps.js";
import { allowedAfter, differences, says } from "../../../../veil/api/console/static/policy_words.js";
import { tokenFor, tokensIn } from "../../../../veil/api/console/static/tokens.js";
import { ofClaims, ofNodes, ofWorkloads } from "../../../../veil/api/console/static/troubles.js";
import { age, fares, labelsOf, ownNode, reasons, shortImage, subjectOf, tally, together, used, visibly } from "../../../../veil/api/console/static/words.js";

const object = (name, more = {}) => ({ metadata: { name, namespace: "default" }, ...more });
const told = (state, ...lines) => lines.reduce((before, [type, name, more]) => take(before, { type, object: object(name, more) }), state);
const names = ({ objects }) => [...objects.values()].map(({ metadata }) => metadata.name);

test("a watch is whole once the first bookmark is there, and follows what changes", () => {
  const state = told(nothing(), ["BEGIN"], ["ADDED", "a"], ["ADDED", "b"]);
  assert.deepEqual([state.whole, names(state)], [false, ["a", "b"]]);
  told(state, ["BOOKMARK"], ["DELETED", "a"], ["ADDED", "c"], ["MODIFIED", "b", { changed: true }]);
  assert.deepEqual([state.whole, names(state)], [true, ["b", "c"]]);
  assert.equal(state.objects.get("default/b").changed, true);
});

test("what was there stays on the screen until all of it was sent anew", () => {
  const state = told(nothing(), ["BEGIN"], ["ADDED", "old"], ["BOOKMARK"]);
  take(state, { type: "AWAY", message: "the node does not answer" });
  assert.deepEqual([names(state), state.away], [["old"], "the node does not answer"]);
  told(state, ["BEGIN"], ["ADDED", "new"]);
  assert.deepEqual(names(state), ["old"]);
  told(state, ["BOOKMARK"]);
  assert.deepEqual([names(state), state.away], [["new"], ""]);
});

test("a log has whole lines, each with its source, and no more than fit", () => {
  const log = addText(addText(noLines(), "a", "one\ntw"), "b", "eins\n");
  assert.deepEqual(log.lines.map(({ source, text }) => [source, text]), [["a", "one"], ["b", "eins"]]);
  endText(addText(log, "a", "o"), "a");
  assert.equal(log.lines.at(-1).text, "two");
  addText(log, "b", "x\n".repeat(LINES_MAX));
  assert.deepEqual([log.lines.length, log.dropped, new Set(log.lines.map(({ number }) => number)).size], [LINES_MAX, 3, LINES_MAX]);
  assert.equal(forget(log, "b").lines.length, 0);
});

const waiting = (name, reason) => object(name, { status: { phase: "Pending", conditions: [{ type: "Placed", status: "False", reason, message: "no" }] } });

test("instances that wait for the same reason are told together, those that are well not at all", () => {
  const running = object("well", { status: { phase: "Running", ready: true } });
  const placed = object("slow", { status: { phase: "Creating", reason: "PullingImage", conditions: [{ type: "Placed", status: "True", reason: "Appended" }] } });
  const found = reasons([running, waiting("a", "NoNodeFits"), placed, waiting("b", "NoNodeFits")]);
  assert.deepEqual(found.map(({ reason, names }) => [reason, names]), [["NoNodeFits", ["a", "b"]], ["PullingImage", ["slow"]]]);
});

const event = (name, reason, minute) =>
  ({ metadata: { name: `${name}.${minute}`, namespace: "default", labels: { "veil.dev/workload": "web" } }, involvedObject: { name }, reason, message: reason, type: "Normal", count: 2, lastTimestamp: `2026-12-23T10:0${minute}:00Z` });

test("the same that happened to several instances is one line, the newest first", () => {
  const found = together([event("web-0", "Placed", 1), event("web-1", "Placed", 2), event("web-0", "Running", 3)]);
  assert.deepEqual(found.map(({ reason, names, count }) => [reason, names.size, count]), [["Running", 1, 2], ["Placed", 2, 4]]);
});

test("each check of an audit is shown once, also one that no step knows", () => {
  const known = STEPS.flatMap(([, , checks]) => checks);
  assert.equal(new Set(known).size, known.length);
  const audit = { checks: [...known, "of a later version"].map((check) => ({ check, state: "ok", message: "", liars: [] })) };
  const steps = checksOf(audit);
  assert.deepEqual(steps.flatMap(({ checks }) => checks.map(({ check }) => check)), [...known, "of a later version"]);
  assert.ok(steps.every(({ saw }) => saw.length === PARTIES.length));
});

test("a placement at home has no steps of a round", () => {
  const audit = { checks: [{ check: "log" }, { check: "home" }] };
  assert.deepEqual(checksOf(audit).map(({ name }) => name), ["Offered at home", "Appended"]);
  assert.deepEqual([hadRound(audit), hadRound({ checks: [{ check: "decision" }] })], [false, true]);
});

test("the committee is said to see an order only where the epoch does not seal its marks", () => {
  const epoch = (...names) => ({ spec: { circuits: names.map((name) => ({ name })) } });
  const committee = (of) => checksOf({ checks: [] }, [], sealsMarks(of)).find(({ name }) => name === "Decrypted").saw[PARTIES.indexOf("Committee")].as;
  assert.equal(committee(epoch("default-choose-4", "default-top-2-of-4")), "sealed");
  for (const other of [epoch("default-choose-4", "default-pairs-4"), { spec: {} }, undefined]) assert.equal(committee(other), "clear");
});

test("a placement names its instance by the leaf alone", () => {
  const placement = (name, block, leaf) => ({ metadata: { name }, spec: { block, sequence: 1, leaf } });
  const mine = object("web-0", { status: { placement: { leaf: "aa" } } }), unplaced = object("web-1");
  const found = withInstances([placement("old", 1, "aa"), placement("new", 2, "bb"), placement("unknown", 1)], [mine, unplaced]);
  assert.deepEqual(found.map(({ metadata, instance }) => [metadata.name, instance?.metadata.name]), [["new", undefined], ["old", "web-0"], ["unknown", undefined]]);
});

test("the node that is asked is the one that says more of itself", () => {
  const node = (name, ...types) => object(name, { status: { conditions: types.map((type) => ({ type })) } });
  assert.equal(ownNode([node("other", "Reachable", "Eligible", "Dialled"), node("own", "Reachable", "KeysReady")]).metadata.name, "own");
  assert.equal(ownNode([]), undefined);
});

const fare = (conditions) => fares(object("web", { status: { conditions: Object.entries(conditions).map(([type, [status, reason]]) => ({ type, status, reason })) } }));

test("a workload is told in a word, with a reason where it is not well", () => {
  assert.deepEqual(fare({ Placed: ["True", "AllPlaced"], Available: ["True", "AllAvailable"] }), { state: "Available" });
  assert.equal(fare({ Placed: ["False", "NoNodeFits"], Available: ["False", "NoNodeFits"] }).reason, "NoNodeFits");
  assert.equal(fare({ Placed: ["True", "AllPlaced"], Available: ["False", "PullingImage"] }).state, "Starting");
  assert.equal(fare({ Available: ["False", "ReplicaFailed"], Failed: ["True", "ReplicaFailed"] }).state, "Failed");
  assert.equal(fare({ Available: ["Unknown", "Withheld"] }).state, "Unknown");
});

test("a label that repeats the name is left out", () => {
  assert.equal(labelsOf({ metadata: { name: "a", labels: { "kubernetes.io/hostname": "a", zone: "eu" } } }), "zone=eu");
  assert.equal(labelsOf({ metadata: { name: "a", labels: { "kubernetes.io/hostname": "b" } } }), "kubernetes.io/hostname=b");
});

test("a draft is what holds, with more and less", () => {
  const change = (more) => ({ allow: [], refuse: [], every: false, ...more });
  assert.deepEqual(allowedAfter(["b", "c"], change({ allow: ["a", "b"], refuse: ["c"] })), ["a", "b"]);
  assert.deepEqual(allowedAfter(["b"], change({ every: true })), []);
  const spec = { profile: "default", transcriptRetentionSeconds: 86400, minCandidates: 8, replicasPerHour: 8, images: { allowed: "Every" } };
  assert.deepEqual(differences(spec, { profile: "precise", minCandidates: 8 }), [["Rounds compare nodes", "roughly", "finely, and name one"]]);
  assert.ok(says(spec, { images: { allowed: "Every" } }) && !says(spec, { minCandidates: 4 }));
});

test("what an instance uses is the sum of its containers", () => {
  const containers = [{ usage: { cpu: "250m", memory: "1024Ki" } }, { usage: { cpu: "5m", memory: "4096Ki" } }];
  assert.deepEqual(used([object("web-0", { containers })]).get("web-0"), { cpu: "255m", memory: "5Mi", disk: "" });
  assert.equal(used([object("web-0", { containers, usage: { storage: "20480Ki" } })]).get("web-0").disk, "20Mi");
});

test("of a kubeconfig's tokens only the node's own leaves the page", async () => {
  const file = 'users:\n- name: a\n  user:\n    token: one\n- name: b\n  user: {}\n- name: c\n  user:\n    token: "two"\n';
  assert.deepEqual(tokensIn(file), ["one", "two"]);
  const mark = createHash("sha256").update("two").digest("hex").slice(0, 8);
  assert.equal(await tokenFor(mark, tokensIn(file)), "two");
  assert.equal(await tokenFor("00000000", tokensIn(file)), undefined);
});

test("an event leads to what it is about", () => {
  const about = (kind, name, more) => subjectOf({ ...object("e"), of: name, names: new Set([name]), involvedObject: { kind, name }, ...more });
  assert.deepEqual(about("KeyEpoch", "epoch-2"), { text: "epoch-2", to: ["keys", "epoch-2"] });
  assert.deepEqual(about("Operator", "0xab").to, ["members"]);
  assert.deepEqual(about("Instance", "web-0", { of: "web", names: new Set(["web-0", "web-1"]) }), { text: "default/web: 2 Pods", to: ["workloads", "default", "web"] });
});

test("what needs somebody is counted first", () => {
  assert.deepEqual(tally(["Available", "Waiting", "Available", "Failed"]), [["Failed", 1], ["Waiting", 1], ["Available", 2]]);
  assert.equal(shortImage(`web:2@sha256:${"3f".repeat(32)}`), "web:2@sha256:3f3f3f3f…");
});

test("ages are as `veil get` has them", () => {
  const at = Date.parse("2026-12-23T10:00:00Z");
  assert.deepEqual([30, 200, 3 * 3600, 50 * 3600, -5].map((seconds) => age("2026-12-23T10:00:00Z", at + seconds * 1000)), ["30s", "3m", "3h", "2d", "0s"]);
  assert.equal(age(undefined), "");
});

const having = (name, ...conditions) => object(name, { status: { conditions: conditions.map(([type, status, reason]) => ({ type, status, reason })) } });

test("a stuck rollout and failing backups need a person; another organisation's workload and a cordon do not", () => {
  const stuck = having("stuck", ["Available", "True"], ["Progressing", "False", "ImageUnavailable"]);
  const found = ofWorkloads([stuck, having("well", ["Available", "True"]), having("theirs", ["Available", "Unknown", "Withheld"])], {});
  assert.deepEqual(found.map(({ what, detail }) => [what, detail]), [["Workload stuck runs, but its last change waits", "Image unavailable"]]);
  assert.deepEqual(ofClaims([object("a"), object("b", { status: { veilBackup: { failing: true } } })]).map(({ to }) => to), [["storage", "default", "b"]]);
  assert.deepEqual(ofNodes([having("own", ["Registered", "True"], ["Eligible", "False", "Cordoned"])], {}), []);
});

test("a reviewer sees the characters that show as nothing", () => assert.equal(visibly("6 0\ufe0f\u{e0165}\u3164\u2009"), "6 0\\u{fe0f}\\u{e0165}\\u{3164}\\u{2009}"));
test("an approver sees the characters that would reorder a command", () => assert.equal(visibly("é\u202e\n"), "é\\u{202e}\\u{a}"));

test("a crash loop is one row of events, and a single restart keeps its own", () => {
  const loop = ["Placed", "Restarting", "CrashLoopBackOff", "Restarted"].map((reason, minute) => event("web-0", reason, minute));
  const rows = together([...loop, { ...event("web-0", "CrashLoopBackOff", 5), message: "newest" }, event("web-1", "Restarted", 6)]);
  assert.deepEqual(rows.map(({ message, names }) => [message, ...names]), [["Restarted", "web-1"], ["newest", "web-0"], ["Placed", "web-0"]]);
});
