/** Runs oidc-provider on a free port of the loopback: `node provider.mjs PACKAGES CERTIFICATE KEY`.
 *
 * Each line of input is JSON that changes `state`, and is answered with the issuer. It ends with its input.
 */
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { createInterface } from "node:readline";

console.info = console.warn;
const [packages, certificate, key] = process.argv.slice(2);
const { default: Provider } = await import(`${packages}/oidc-provider/lib/index.js`);

const YEAR_S = 365 * 86400;
const state = { groups: { ada: ["shop"] }, outage: null, key: "first", consoles: [] };
const keys = {}, stored = new Map();

/** What the provider stores outlives a change of its keys and clients. */
const adapter = (model) => {
  const all = stored.get(model) ?? stored.set(model, new Map()).get(model);
  const by = (field) => async (value) => [...all.values()].find((one) => one[field] === value);
  return {
    upsert: async (id, payload) => all.set(id, payload),
    find: async (id) => all.get(id),
    findByUid: by("uid"),
    findByUserCode: by("userCode"),
    consume: async (id) => (all.get(id).consumed = true),
    destroy: async (id) => all.delete(id),
    revokeByGrantId: async (grant) => all.forEach((one, id) => one.grantId === grant && all.delete(id)),
  };
};

const configured = () => {
  keys[state.key] ??= { ...generateKeyPairSync("rsa", { modulusLength: 2048, privateKeyEncoding: { format: "jwk" }, publicKeyEncoding: { format: "jwk" } }).privateKey, kid: randomUUID() };
  const client = {
    application_type: "native",
    redirect_uris: ["http://127.0.0.1/callback"],
    grant_types: ["authorization_code", "refresh_token", "urn:ietf:params:oauth:grant-type:device_code"],
    token_endpoint_auth_method: "none",
  };
  return new Provider(issuer, {
    adapter,
    clients: [
      { ...client, client_id: "veil", ...(state.consoles.length && { application_type: "web", redirect_uris: state.consoles }) },
      { ...client, client_id: "with-secret", client_secret: "a secret: +%", token_endpoint_auth_method: "client_secret_basic" },
    ],
    jwks: { keys: [keys[state.key]] },
    claims: { email: ["email", "email_verified"], groups: ["groups"] },
    conformIdTokenClaims: false,
    features: { deviceFlow: { enabled: true } },
    pkce: { required: () => true },
    rotateRefreshToken: true,
    ttl: { IdToken: YEAR_S, AuthorizationCode: 3600 },
    findAccount: (_, sub) => state.groups[sub] && {
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.org`, email_verified: true, groups: state.groups[sub] }),
    },
  }).callback();
};

const server = createServer({ cert: readFileSync(certificate), key: readFileSync(key) }, (request, response) => {
  const { path, status, body } = state.outage ?? {};
  response.setHeader("Content-Security-Policy", "style-src 'unsafe-inline'"); // its pages would load a font from elsewhere
  if (!path || !request.url.startsWith(path)) answer(request, response);
  else if (status) response.writeHead(status).end(body);
  else request.socket.destroy();
});
server.keepAliveTimeout = 0;
await once(server.listen(0, "127.0.0.1"), "listening");
const issuer = `https://127.0.0.1:${server.address().port}`;
let answer;

for await (const line of createInterface({ input: process.stdin })) {
  Object.assign(state, JSON.parse(line));
  answer = configured();
  console.log(issuer);
}
process.exit();
