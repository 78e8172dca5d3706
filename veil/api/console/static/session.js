/** The page's half of a session, and requests to the console with it. */
const KEY = "veil.key";

export const key = () => localStorage.getItem(KEY) ?? "";

/** `veil ui` serves without a certificate, and to this machine alone; a node never does. */
const BY_COMMAND = location.protocol === "http:";
export const SILENT = BY_COMMAND ? "the console does not answer: does `veil ui` still run?" : "the node does not answer";

/** An answer that is no success; `status` is 401 when the session is over. */
export class Refused extends Error {
  constructor(status, message, reason = "") {
    super(message);
    this.status = status;
    this.reason = reason;
  }
}

/** JSON, or text where the node answers with text. Throws Refused. */
export const ask = async (path, { method = "GET", body, type = "application/json" } = {}) => {
  const headers = { "X-Veil-Key": key(), ...(body === undefined ? {} : { "Content-Type": type }) };
  const answer = await fetch(path, { method, headers, body }).catch(() => {
    throw new Refused(0, method === "GET" ? SILENT : `the outcome is unknown, so look before you repeat it: ${SILENT}`);
  });
  const text = await answer.text();
  const read = answer.headers.get("Content-Type")?.startsWith("application/json") ? JSON.parse(text) : text;
  if (!answer.ok) throw new Refused(answer.status, read.message ?? answer.statusText, read.reason);
  return read;
};

export const openSocket = (path, protocol) => new WebSocket(location.origin.replace("http", "ws") + path, [protocol, `veil.key.${key()}`]);

/** What else than an address leads in here: `{node, token, provider}`. Nothing where a command serves. */
export const waysIn = () => ask("/session");

const tell = (given) => ask("/session", { method: "POST", body: JSON.stringify(given) });

/** Begins a session with what proves that one may have it. */
export const enter = async (given) => {
  localStorage.setItem(KEY, (await tell(given)).key);
  providerProblem = "";
  dispatchEvent(new Event("veil-session-begun"));
};

/** The text that `account` signs to get in: `{nonce, text}`. */
export const textFor = (account) => tell({ account });

const BEGUN = "veil.sign-in";

/** Why the provider's page led to no session, if it did not. */
export let providerProblem = "";

/** Leaves for the organisation's provider. Only this tab can finish what it has begun. */
export const leaveForProvider = async () => {
  const { url, state, verifier } = await tell({ provider: "" });
  sessionStorage.setItem(BEGUN, JSON.stringify({ state, verifier, screen: location.hash }));
  location.assign(url);
};

const returnFromProvider = async (answer) => {
  const begun = JSON.parse(sessionStorage.getItem(BEGUN));
  sessionStorage.removeItem(BEGUN);
  history.replaceState(null, "", `/${begun?.screen ?? ""}`);
  if (answer.get("state") !== begun?.state) throw new Error("This tab did not begin that sign-in. Sign in again.");
  if (!answer.has("code")) throw new Error(`The provider refuses: ${answer.get("error_description") ?? answer.get("error")}`);
  await enter({ code: answer.get("code"), verifier: begun.verifier });
};

/** Uses the ticket or the provider's code in the address. Each works once, so it leaves the address and the history first. */
export const begin = async () => {
  const answer = new URLSearchParams(location.search);
  if (answer.has("state")) return returnFromProvider(answer).catch(({ message }) => (providerProblem = message));
  const [, ticket] = location.hash.match(/^#ticket=(.+)$/) ?? [];
  if (!ticket) return;
  history.replaceState(null, "", "/");
  await enter({ ticket });
};

/** Also where the console does not answer any more. */
export const end = () => ask("/session", { method: "DELETE" }).catch(() => {}).then(() => (localStorage.removeItem(KEY), sessionStorage.clear()));
