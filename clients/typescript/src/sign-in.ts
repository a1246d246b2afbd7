import { KvError } from "./error.js";
import type { ClientOptions } from "./options.js";
import { waitFor } from "./time.js";

type Credentials = NonNullable<ClientOptions["credentials"]>;

const passwordWaitMs = 5000;

/** The bearer token of a user. Concurrent requests share one sign-in, and a failed sign-in is not remembered. */
export class SignIn {
  /** The current token, if the client has one. */
  token: string | undefined;
  readonly #credentials: Credentials;
  readonly #request: (body: object) => Promise<{ token: string }>;
  #pending: Promise<string> | undefined;

  constructor(credentials: Credentials, request: (body: object) => Promise<{ token: string }>) {
    this.#credentials = credentials;
    this.#request = request;
  }

  /** Waits for a new token until the deadline. Aborting the signal stops only this caller's wait. */
  async wait(deadline: number, signal: AbortSignal | undefined): Promise<string> {
    this.#pending ??= this.#signIn().finally(() => this.#pending = undefined);
    const token = await waitFor(this.#pending, deadline - performance.now(), signal);
    if (token !== undefined) return token;
    throw new KvError({ code: "DEADLINE_EXCEEDED", detail: "No node answered the sign-in in time." });
  }

  /** Forgets a token that a node has refused, unless another request has already replaced it. */
  discard(token: string): void {
    if (this.token === token) this.token = undefined;
  }

  async #signIn(): Promise<string> {
    const { name, password } = this.#credentials;
    const body = { name, password: typeof password === "function" ? await askFor(password) : password };
    return this.token = (await this.#request(body)).token;
  }
}

async function askFor(provider: () => string | Promise<string>): Promise<string> {
  try {
    const password = await waitFor(Promise.resolve(provider()), passwordWaitMs);
    if (password === undefined) throw new Error(`The function returned no password within ${passwordWaitMs} ms.`);
    return password;
  } catch (cause) {
    throw new KvError({ code: "UNAVAILABLE", detail: `The password could not be read: ${String(cause)}` }, { cause });
  }
}
