// A real OpenID provider on loopback, which issues JWT access tokens to the client "shop".
// A token with the scope "brief" expires after 10 s.
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import Provider from "oidc-provider";

export const issuer = "http://127.0.0.1:7401";

/** Starts the provider with a new signing key. @param {string} kid */
export async function startProvider(kid) {
  const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" });
  const server = new Provider(issuer, {
    jwks: { keys: [{ ...key, kid }] },
    clients: [{ client_id: "shop", client_secret: "secret", grant_types: ["client_credentials"], response_types: [] }],
    ttl: { ClientCredentials: (_, token) => token.scope?.includes("brief") ? 10 : 3600 },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        enabled: true,
        getResourceServerInfo: (_, audience) => ({ audience, scope: "read write brief", accessTokenFormat: "jwt" }),
      },
    },
  }).listen(Number(new URL(issuer).port), "127.0.0.1");
  await once(server, "listening");
  return server;
}

/** @param {string} resource The audience. @param {string} scope @returns {Promise<string>} */
export async function requestToken(resource, scope) {
  const response = await fetch(`${issuer}/token`, {
    method: "POST", headers: { Authorization: `Basic ${btoa("shop:secret")}`, Connection: "close" },
    body: new URLSearchParams({ grant_type: "client_credentials", resource, scope }),
  });
  const body = await response.json();
  assert.ok(response.ok, JSON.stringify(body));
  return body.access_token;
}
