import { KvError } from "./error.js";
import type { ClientOptions } from "./options.js";
import { readFile } from "./platform.js";
import { waitFor } from "./time.js";

/** Returns a bearer token, and the time for which it is used unless a node refuses it. */
export type TokenSource = () => Promise<{ token: string; reuseMs: number }>;

type Provider = () => string | Promise<string>;

const providerWaitMs = 5000;
const unknownLifetimeMs = 120_000;

/** @param signIn Exchanges a user's name and password for a token. */
export function tokenSource({ credentials, tokenFile, tokenProvider }: ClientOptions,
  signIn: (body: object) => Promise<{ token: string }>): TokenSource | undefined {
  if ([credentials, tokenFile, tokenProvider].filter(Boolean).length > 1)
    throw new TypeError("A client takes only one of a user with a password, a token file and a token provider.");
  if (tokenFile) {
    // A wrong path fails now instead of in the first call.
    readFile(tokenFile);
    return async () => ({ token: await askForToken(() => readFile(tokenFile)), reuseMs: 0 });
  }
  if (tokenProvider) return () => askForToken(tokenProvider).then(token => ({ token, reuseMs: lifetimeMs(token) / 2 }));
  return credentials && (async () => {
    const { name, password } = credentials;
    const body = { name, password: typeof password === "function" ? await askFor("password", password) : password };
    return { token: (await signIn(body)).token, reuseMs: Infinity };
  });
}

/** Whether the refusal of a token can pass, because its source or the node is about to learn a newer one. */
export function awaitsNewToken({ reason }: KvError): boolean {
  return reason === "TOKEN_LIFETIME" || reason === "TOKEN_KEY_UNKNOWN";
}

function askForToken(provider: Provider): Promise<string> {
  return askFor("token", async () => {
    const token = (await provider()).trim();
    if (!/^[ -~]+$/.test(token)) throw new Error("The token is empty, or is not one line of ASCII text.");
    return token;
  });
}

async function askFor(secret: "password" | "token", provider: Provider): Promise<string> {
  try {
    const text = await waitFor(Promise.resolve(provider()), providerWaitMs);
    if (text === undefined) throw new Error(`The function returned no ${secret} within ${providerWaitMs} ms.`);
    return text;
  } catch (cause) {
    throw new KvError({ code: "UNAVAILABLE", detail: `The ${secret} could not be read: ${String(cause)}` }, { cause });
  }
}

/** Returns the time until a JSON Web Token expires. Other tokens do not reveal theirs. */
function lifetimeMs(token: string): number {
  try {
    const claims = atob((token.split(".")[1] ?? "").replaceAll("-", "+").replaceAll("_", "/"));
    const { exp } = JSON.parse(claims) as { exp?: unknown };
    return typeof exp === "number" ? exp * 1000 - Date.now() : unknownLifetimeMs;
  } catch {
    return unknownLifetimeMs;
  }
}
