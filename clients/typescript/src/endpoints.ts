import type { KvError } from "./error.js";
import type { ClientOptions } from "./options.js";
import { monotonicNow } from "./real-time.js";

const avoidedForMs = 10_000;

/** The address of a node. */
export interface Endpoint {
  /** The URL without a final slash. */
  url: string;
  isSecure: boolean;
  /** The value of the header Host. */
  host: string;
  hostname: string;
  port: number;
  /** The path under which a proxy serves the node, which is usually empty. */
  basePath: string;
}

/** The nodes of a client. Retries and requests without a known leader go to the current node until it fails. */
export class Endpoints {
  readonly #given: Endpoint[] = [];
  /** The nodes whose failure has been logged, and that have not answered since. */
  readonly #failing = new WeakSet<Endpoint>();
  readonly #failedAt = new WeakMap<Endpoint, number>();
  readonly #warn: (message: string) => void;
  /** The given endpoints, followed by the learned ones. */
  #all = this.#given;
  #discovered = new Map<string, Endpoint>();
  #current: Endpoint;

  /** @param list Endpoints with commas between them. A port alone uses the scheme and the host before it. */
  constructor(list: string, options: ClientOptions, warn: (message: string) => void) {
    this.#warn = warn;
    const secret = options.credentials ? "password" : options.tokenFile ?? options.tokenProvider ? "token" : undefined;
    const usesTls = secret ?? options.authorityFile ?? options.certificateFile;
    let previous: Endpoint | undefined;
    for (const text of list.split(",").map(each => each.trim()).filter(Boolean)) {
      previous = parse(previous && /^\d+$/.test(text) ? previous.url.replace(/(:\d+)?$/, `:${text}`) : text, !!usesTls);
      if (secret && !previous.isSecure)
        throw new TypeError(`A ${secret} cannot be sent to '${text}' without TLS. Use https://.`);
      const place = options.spread === false ? this.count : Math.floor(Math.random() * (this.count + 1));
      this.#given.splice(place, 0, previous);
    }
    if (this.count === 0) {
      throw new TypeError("The client needs at least one endpoint. "
        + "Pass a connection string, or set the environment variable ConnectionStrings__KvStore.");
    }
    this.#current = this.#given[0] as Endpoint;
  }

  get count(): number {
    return this.#all.length;
  }

  /** The endpoints that the application gave. */
  get given(): readonly Endpoint[] {
    return this.#given;
  }

  /** The nodes that the cluster has listed, by their advertised addresses. */
  get discovered(): ReadonlyMap<string, Endpoint> {
    return this.#discovered;
  }

  get current(): Endpoint {
    return this.#current;
  }

  has(endpoint: Endpoint): boolean {
    return this.#all.includes(endpoint);
  }

  /** Returns the known endpoint with this HOST:PORT, or else a new one. */
  resolve(address: string, isSecure: boolean): Endpoint {
    const endpoint = parse(address, isSecure);
    return this.#all.find(known => known.url === endpoint.url) ?? endpoint;
  }

  /** Replaces the learned nodes. If any is new, the client moves to a random node, which spreads the clients. */
  learn(nodes: Endpoint[]): void {
    const hasNews = nodes.some(node => !this.has(node));
    this.#all = [...new Set([...this.#given, ...nodes])];
    this.#discovered = new Map(nodes.map(node => [node.url.replace(/^https?:\/\//, ""), node]));
    if (hasNews) this.#current = this.#choose(nodes, Math.floor(Math.random() * nodes.length));
    else if (!this.has(this.#current)) this.#current = this.#given[0] as Endpoint;
  }

  markWorking(endpoint: Endpoint): void {
    this.#failing.delete(endpoint);
  }

  /** Keeps failovers away from a node for a while. */
  avoid(endpoint: Endpoint): void {
    this.#failedAt.set(endpoint, monotonicNow());
  }

  /**
   * Moves on to the next node. Concurrent requests that fail on one node cause a single failover and one log line.
   */
  failOver(endpoint: Endpoint, { code, reason, status, message }: KvError): void {
    // A node that throttles has not failed.
    const isThrottled = code === "RESOURCE_EXHAUSTED";
    if (isThrottled) this.#failedAt.delete(endpoint);
    else this.avoid(endpoint);
    if (this.current !== endpoint) return;
    this.#current = this.#choose(this.#all, this.#all.indexOf(endpoint) + 1);
    if (isThrottled || reason === "STANDBY" || this.#failing.has(endpoint)) return;
    this.#failing.add(endpoint);
    const remedy = this.count > 1 ? `fails over to ${this.current.url}` : "has no other endpoint";
    // A node's own message can contain keys, so only its code is logged.
    this.#warn(`The node ${endpoint.url} failed (${status === undefined ? message : code}). The client ${remedy}.`);
  }

  /**
   * Returns the first node from `start` on that has not failed recently, or else the one that failed longest ago. An
   * isolated node responds only after waiting for a leader, so each return to it would delay all calls.
   */
  #choose(nodes: Endpoint[], start: number): Endpoint {
    const horizon = monotonicNow() - avoidedForMs;
    const avoidance = (node: Endpoint): number => Math.max(this.#failedAt.get(node) ?? horizon, horizon);
    return [...nodes.slice(start), ...nodes.slice(0, start)]
      .reduce((best, node) => avoidance(node) < avoidance(best) ? node : best);
  }
}

function parse(text: string, usesTls: boolean): Endpoint {
  if (text.includes("@")) throw new TypeError("An endpoint must not contain credentials. Set User and Password.");
  const url = (/^[^/]+:\d+\/?$/.test(text) ? `${usesTls ? "https" : "http"}://${text}` : text).replace(/\/$/, "");
  if (!/^https?:\/\/[^?#]+$/.test(url) || !isUrl(url))
    throw new TypeError(`'${text}' is not a valid endpoint. Expected HOST:PORT, or a URL with http:// or https://.`);
  const { protocol, host, hostname, port, pathname } = new URL(url);
  const isSecure = protocol === "https:";
  return {
    url, isSecure, host, hostname: hostname.replace(/^\[|\]$/g, ""), port: Number(port || (isSecure ? 443 : 80)),
    basePath: pathname.replace(/\/$/, ""),
  };
}

/** The jsdom environment of Jest 29 has no `URL.canParse`. */
function isUrl(text: string): boolean {
  try {
    new URL(text);
    return true;
  } catch {
    return false;
  }
}
