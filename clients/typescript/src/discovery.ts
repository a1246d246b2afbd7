import type { Reply } from "./connector.js";
import type { Endpoint, Endpoints } from "./endpoints.js";
import { KvError } from "./error.js";

const intervalMs = 60_000;

export interface NodesJson {
  clusterId?: string;
  nodes?: { address: string }[];
}

/** Learns the cluster's id and its nodes. It has no timer, because only a client that is in use needs them. */
export class Discovery {
  /** The first id that a node has reported, or its successor's. Other clusters refuse requests that carry it. */
  clusterId: string | undefined;
  /** How often another cluster has replaced the known one. */
  takeovers = 0;
  readonly #endpoints: Endpoints;
  readonly #spreads: boolean;
  readonly #request: (endpoint: Endpoint) => Promise<NodesJson | undefined>;
  #dueAt = 0;

  /** @param spreads If false, the client lists no nodes, and accepts any cluster at its endpoints as a successor. */
  constructor(endpoints: Endpoints, spreads: boolean, request: (endpoint: Endpoint) => Promise<NodesJson | undefined>) {
    this.#endpoints = endpoints;
    this.#spreads = spreads;
    this.#request = request;
  }

  /** Asks a node that has just answered, unless the list is recent. No call waits for the result. */
  refreshIfDue(source: Endpoint, warn: (message: string) => void): void {
    if (!this.#spreads || performance.now() < this.#dueAt) return;
    this.#dueAt = performance.now() + intervalMs;
    this.#refresh(source).catch((error: unknown) =>
      warn(`The list of nodes from ${source.url} is not valid. ${String(error)}`));
  }

  /** Adopts the id of the answering cluster, unless another request has already replaced the id that was sent. */
  observe(sent: string | undefined, reply: Reply, warn: (message: string) => void): void {
    const mayAdopt = sent ? !this.#spreads : reply.status < 300 || reply.status === 404;
    const answering = reply.header(mayAdopt ? "kvstore-cluster-id" : "kvstore-successor");
    if (!answering || this.clusterId !== sent) return;
    this.clusterId = answering;
    if (!sent) return;
    warn(`Cluster ${answering} has taken over from cluster ${sent}.`);
    this.takeovers++;
    this.#endpoints.learn([]);
    this.#dueAt = 0;
  }

  async #refresh(source: Endpoint): Promise<void> {
    const addresses = (await this.#listNodes(source))?.map(node => node.address) ?? [];
    const listed = addresses.map(address => this.#endpoints.resolve(address, source.isSecure));
    // Without a known address in the list, the client is behind a load balancer or NAT, which it must not bypass.
    if (!listed.some(node => this.#endpoints.has(node))) return;
    // A failover to an unreachable address would take long enough to lose a lease, so each new one is tried first.
    const usable = await Promise.all(listed.map(async node =>
      this.#endpoints.has(node) || await this.#listNodes(node) ? [node] : []));
    this.#endpoints.learn(usable.flat());
  }

  /** Returns undefined if the node is unreachable, belongs to another cluster, or is too old to have the route. */
  async #listNodes(endpoint: Endpoint): Promise<NodesJson["nodes"]> {
    try {
      const json = await this.#request(endpoint);
      this.clusterId ??= json?.clusterId;
      return json?.clusterId === this.clusterId ? json?.nodes : undefined;
    } catch (error) {
      if (error instanceof KvError) return undefined;
      throw error;
    }
  }
}
