import type * as Net from "node:net";
import type * as Tls from "node:tls";
import type { Connector, HttpRequest, Reply } from "./connector.js";
import type { Endpoint } from "./endpoints.js";
import { closedAfterHandshake } from "./failures.js";
import { HostResolver } from "./host-resolver.js";
import { NodeBuffer } from "./http/buffers.js";
import type { Connection } from "./http/connection.js";
import { formatHeader, formatTarget } from "./http/headers.js";
import { Pool } from "./http/pool.js";
import type { ClientOptions } from "./options.js";
import { builtin } from "./platform.js";
import { readTlsFiles } from "./tls-files.js";

/**
 * How long an address of a name is awaited before the next one is tried (Happy Eyeballs, RFC 8305). Node.js then
 * abandons the earlier attempt, so the usual 250 ms would be too short for a distant cluster.
 */
const addressWaitMinMs = 500;

/**
 * Sends requests over the sockets of Node.js. It speaks HTTP/1.1 itself, because a get needs a third more CPU time
 * with `undici`, and even more with `node:http` or `fetch`.
 */
export class SocketConnector implements Connector {
  readonly #net: typeof Net;
  readonly #tls: typeof Tls;
  readonly #options: ClientOptions;
  /** The pools by the URLs of their endpoints. */
  readonly #pools = new Map<string, Pool>();
  /** Whether the client has TLS files that no node has accepted yet. */
  #isUnproven: boolean;
  readonly #hosts: HostResolver | undefined;
  /** The names of the given endpoints, until the first request starts their lookups. */
  #unfetchedNames: string[] | undefined;

  constructor(net: typeof Net, tls: typeof Tls, given: readonly Endpoint[], options: ClientOptions) {
    this.#net = net;
    this.#tls = tls;
    this.#options = options;
    const dns = builtin("node:dns");
    this.#hosts = dns && new HostResolver(dns);
    this.#unfetchedNames = given.map(endpoint => endpoint.hostname);
    // A wrong file fails now instead of in the first call.
    this.#isUnproven = readTlsFiles(options) !== undefined;
  }

  send(request: HttpRequest, onReply: (reply: Reply) => void, onError: (error: unknown) => void): () => void {
    if (this.#unfetchedNames) void this.#hosts?.prefetch(this.#unfetchedNames);
    this.#unfetchedNames = undefined;

    const head = formatHead(request);
    let connection: Connection;
    try {
      connection = this.#poolOf(request.endpoint).take();
    } catch (error) {
      // The TLS files may be halfway through a rotation, so the request is retried.
      void Promise.resolve(error).then(onError);
      return () => undefined;
    }

    return connection.send(head, request, reply => {
      this.#isUnproven = false;
      onReply(reply);
    }, error => onError(connection.isSilentAfterHandshake ? this.#blameCertificate(error) : error));
  }

  async prefetch({ hostname }: Endpoint): Promise<void> {
    await this.#hosts?.prefetch([hostname]);
  }

  closeIdle(endpoint?: Endpoint): void {
    if (endpoint) this.#pools.get(endpoint.url)?.closeIdle();
    else for (const pool of this.#pools.values()) pool.closeIdle();
  }

  close(): void {
    this.#hosts?.close();
    for (const pool of this.#pools.values()) pool.close();
  }

  #poolOf(endpoint: Endpoint): Pool {
    const known = this.#pools.get(endpoint.url);
    if (known) return known;

    // The pools of nodes that have left the cluster would otherwise accumulate.
    for (const [url, pool] of this.#pools) if (pool.isEmpty) this.#pools.delete(url);
    const pool = new Pool(() => this.#connect(endpoint));
    this.#pools.set(endpoint.url, pool);
    return pool;
  }

  /** No TLS session is resumed, because it would keep the identity of a certificate that has been replaced. */
  #connect({ isSecure, hostname, port }: Endpoint): Net.Socket {
    const address = {
      host: hostname, port, lookup: this.#hosts?.lookup, autoSelectFamily: true,
      autoSelectFamilyAttemptTimeout: Math.max(this.#net.getDefaultAutoSelectFamilyAttemptTimeout(), addressWaitMinMs),
    };
    if (!isSecure) return this.#net.connect(address);

    const servername = this.#net.isIP(hostname) ? undefined : hostname;
    return this.#tls.connect({ ...address, servername, secureContext: readTlsFiles(this.#options) });
  }

  /** A node refuses a client certificate by closing the connection, without an alert. */
  #blameCertificate(error: Error): Error {
    error.message += ". The node may have refused the client certificate.";
    return this.#isUnproven ? Object.assign(error, { code: closedAfterHandshake }) : error;
  }
}

function formatHead({ endpoint, method, target, headers, body }: HttpRequest): string {
  let head = `${formatTarget(method, endpoint.basePath + target)} HTTP/1.1\r\nHost: ${endpoint.host}\r\n`;
  for (const name in headers) head += `${formatHeader(name, headers[name] as string)}\r\n`;

  const hasContent = body !== undefined || method !== "GET" && method !== "DELETE";
  return hasContent ? `${head}Content-Length: ${NodeBuffer.byteLength(body ?? "")}\r\n\r\n` : `${head}\r\n`;
}
