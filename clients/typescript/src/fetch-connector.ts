import { toBytes } from "./bytes.js";
import type { Connector, HttpRequest, Reply } from "./connector.js";
import type { ClientOptions } from "./options.js";

/** Sends requests with the application's `fetch`, or with that of a platform other than Node.js. */
export class FetchConnector implements Connector {
  readonly #fetch: ClientOptions["fetch"];

  constructor({ fetch, authorityFile, certificateFile, keyFile }: ClientOptions) {
    if (authorityFile ?? certificateFile ?? keyFile)
      throw new TypeError("The client cannot pass TLS files to fetch. Configure the certificates in your fetch.");
    this.#fetch = fetch;
  }

  send(request: HttpRequest, onReply: (reply: Reply) => void, onError: (error: unknown) => void): () => void {
    const controller = new AbortController();
    this.#exchange(request, controller).then(onReply, onError);
    return () => controller.abort();
  }

  close(): void {
    // The connections belong to fetch.
  }

  async #exchange({ endpoint, method, target, headers, body, isStream }: HttpRequest, controller: AbortController):
    Promise<Reply> {
    const send = this.#fetch ?? fetch;
    const response = await send(endpoint.url + target, {
      method, headers: { ...headers }, body: body === undefined ? undefined : toBytes(body),
      signal: controller.signal, redirect: "manual",
    }) as Response;
    const { status } = response;
    const header = (name: string): string | undefined => response.headers.get(name) ?? undefined;
    if (!isStream || status !== 200)
      return { endpoint, status, header, body: new Uint8Array(await response.arrayBuffer()) };
    const reader = (response.body as ReadableStream<Uint8Array>).getReader();
    const read = async (): Promise<Uint8Array | undefined> => (await reader.read()).value;
    // Cancelling a broken stream fails with the error that its reader has already received.
    const cancel = (): void => void Promise.allSettled([reader.cancel()]);
    return { endpoint, status, header, body: new Uint8Array(), stream: { read, cancel } };
  }
}
