import { toText } from "./bytes.js";
import type { Reply } from "./connector.js";
import type { Endpoint, Endpoints } from "./endpoints.js";
import { KvError } from "./error.js";
import { unrelatedClustersError } from "./failures.js";
import { monotonicNow } from "./real-time.js";
import { waitFor } from "./time.js";

const intervalMs = 60_000;
const standbyIntervalMs = 2000;
/** How long a new client that has found a cluster waits for its other endpoints to answer. */
const otherSiteWaitMs = 500;
/** A call does not repeat the failed search of an earlier call if less than this is left of its time. */
const searchMinMs = 1000;
/** The generation of a cluster that has not been promoted. */
const standby = -1;
/** The generation of a standby that was promoted as a trial. It refuses every request that names a generation. */
const trial = -2;
const clusterIdHeader = "KvStore-Cluster-Id";
const generationHeader = "KvStore-Generation";

interface NodesJson {
  clusterId?: string;
  nodes?: { address: string }[];
}

/** Requests the list of nodes, either once from one endpoint, or with retries from any. */
type ListRequest = (endpoint: Endpoint | undefined) => Promise<Reply>;

/** Learns the cluster's id and its nodes. It has no timer, because only a client that is in use needs them. */
export class Discovery {
  /** The first id that a node has reported, or its successor's. Other clusters refuse requests that carry it. */
  clusterId: string | undefined;
  /** How often another cluster has replaced the known one. */
  takeovers = 0;
  readonly #endpoints: Endpoints;
  readonly #spreads: boolean;
  readonly #request: ListRequest;
  /** The endpoints that have answered for a trial. */
  readonly #trials = new WeakSet<Endpoint>();
  /** The given endpoints that are not known to belong to the chosen cluster. */
  #unconfirmed = new Set<Endpoint>();
  #dueAt = 0;
  /** The number of promotions before the known cluster. Earlier generations refuse requests that carry it. */
  #generation = 0;
  #search: Promise<void> | undefined;
  #hasChosen = false;
  #hasSeenOtherSite = false;
  #hasSeenUnrelatedCluster = false;

  /** @param spreads If false, the client uses only the given endpoints. */
  constructor(endpoints: Endpoints, spreads: boolean, request: ListRequest) {
    this.#endpoints = endpoints;
    this.#spreads = spreads;
    this.#request = request;
  }

  /** Whether the client has several endpoints, and must call `chooseCluster` before anything else. */
  get isChoosing(): boolean {
    return !this.#hasChosen && this.#endpoints.given.length > 1;
  }

  /** Whether a write must wait for `chooseCluster`, because even one address can lead to several clusters. */
  get lacksCluster(): boolean {
    return !this.#hasChosen && !this.clusterId;
  }

  /** Finds the newest open cluster among the endpoints. Concurrent calls share one search. */
  async chooseCluster(deadline: number, signal: AbortSignal | undefined): Promise<void> {
    for (;;) {
      signal?.throwIfAborted();
      const isShared = !!this.#search;
      this.#search ??= this.#choose().finally(() => this.#search = undefined);
      try {
        await waitFor(this.#search, Infinity, signal);
        return;
      } catch (error) {
        const hasTime = isShared && deadline - monotonicNow() > searchMinMs;
        if (!(error instanceof KvError && error.isTransient && hasTime)) throw error;
      }
    }
  }

  /** Names the cluster in a request. With several endpoints, even the first request is refused by a standby. */
  mark(headers: Record<string, string>): void {
    if (this.clusterId) headers[clusterIdHeader] = this.clusterId;
    if (this.#generation === trial) Reflect.deleteProperty(headers, generationHeader);
    else if (this.#generation !== 0 || this.#endpoints.given.length > 1)
      headers[generationHeader] = `${this.#generation}`;
  }

  /** Whether to retry a call that a closed cluster has refused so many times. */
  mayFindOpenSite(refusals: number): boolean {
    const { length } = this.#endpoints.given;
    const listsOtherSite = this.#generation < 0 ? this.#unconfirmed.size > 0 : this.#hasSeenOtherSite;
    return length > 1 && (listsOtherSite || refusals < length);
  }

  /** Lets a new client use a standby, because no endpoint leads to a primary. A trial must have all endpoints. */
  acceptStandby(): void {
    if (this.#generation < 0 || this.#hasSeenOtherSite && !this.clusterId)
      this.#generation = this.#endpoints.given.every(each => this.#trials.has(each)) ? trial : standby;
  }

  /** Asks a node that has just answered, unless the list is recent. No call waits for the result. */
  refreshIfDue(source: Endpoint, warn: (message: string) => void): void {
    const isOnStandby = this.#generation === standby;
    if (!(this.#spreads || isOnStandby) || monotonicNow() < this.#dueAt) return;
    this.#dueAt = monotonicNow() + (isOnStandby ? standbyIntervalMs : intervalMs);
    this.#refresh(source).catch((error: unknown) =>
      warn(`The list of nodes from ${source.url} is not valid. ${String(error)}`));
  }

  /** Adopts the id of the answering cluster, unless another request has already replaced the id that was sent. */
  observe(headers: Record<string, string>, reply: Reply, warn: (message: string) => void): void {
    const [sent, earliest] = [headers[clusterIdHeader], headers[generationHeader]];
    const generation = Number(reply.header("kvstore-generation") ?? earliest ?? 0);
    const isRefused = !!reply.header("kvstore-other-cluster");
    this.#hasSeenOtherSite ||= isRefused;
    if (generation === trial) this.#trials.add(reply.endpoint);
    if (earliest && generation < this.#generation || this.clusterId !== sent) return;

    const answering = this.#clusterToAdopt(reply, isRefused, generation > this.#generation);
    if (!answering) {
      this.#hasSeenUnrelatedCluster ||= isRefused && generation >= 0;
      return;
    }

    this.clusterId = answering;
    this.#generation = Math.max(this.#generation, generation);
    if (!sent) return;
    warn(`Cluster ${answering} has taken over from cluster ${sent}.`);
    if (!this.isChoosing) this.takeovers++;
    this.#endpoints.learn([]);
    this.#dueAt = 0;
  }

  /** Returns whether a node answers for the client's cluster. */
  async probe(node: Endpoint): Promise<boolean> {
    return await this.#listNodes(node) !== undefined;
  }

  #clusterToAdopt(reply: Reply, isRefused: boolean, isLater: boolean): string | undefined {
    const isAnswer = reply.status < 300 || reply.status === 404;
    if (!this.clusterId) return isAnswer ? reply.header("kvstore-cluster-id") : undefined;
    // A site that was wiped and promoted again has its old id.
    if (!isRefused) return isLater ? this.clusterId : undefined;
    // A new client also leaves a site that was wiped, and is not yet the standby of the later one.
    return reply.header(this.isChoosing && isLater ? "kvstore-cluster-id" : "kvstore-successor");
  }

  async #choose(): Promise<void> {
    const own = await this.#findFirstCluster();
    if (!own && !this.clusterId) return;

    const { given } = this.#endpoints;
    let others = given.length > 1 ? given.filter(each => !own?.includes(each.url)) : [];
    while (this.clusterId && !await this.#ask(others)) others = [...given];

    if (this.#hasSeenUnrelatedCluster) {
      [this.clusterId, this.#generation] = [undefined, 0];
      throw unrelatedClustersError();
    }
    this.#hasChosen = true;
  }

  /** Asks the endpoints until one answers. Returns the URLs of its cluster, unless it refuses to list them. */
  async #findFirstCluster(): Promise<string[] | undefined> {
    try {
      const reply = await this.#request(undefined);
      const scheme = reply.endpoint.isSecure ? "https" : "http";
      return [reply.endpoint.url, ...this.#nodesIn(reply)?.map(node => `${scheme}://${node.address}`) ?? []];
    } catch (error) {
      // The call itself may be allowed, and otherwise reports the cause.
      if (error instanceof KvError && !error.isTransient && error.status && error.status !== 401) return undefined;
      throw error;
    }
  }

  /** Returns false if an answer has made the client move to another cluster. Late answers can do so too. */
  async #ask(others: Endpoint[]): Promise<boolean> {
    const [clusterId, generation] = [this.clusterId, this.#generation];
    const unconfirmed = this.#unconfirmed = new Set(others);
    this.#hasSeenUnrelatedCluster = false;
    const answers = others.map(async each => await this.probe(each) && unconfirmed.delete(each));
    await waitFor(Promise.all(answers), otherSiteWaitMs);
    return clusterId === this.clusterId && generation === this.#generation;
  }

  async #refresh(source: Endpoint): Promise<void> {
    const addresses = (await this.#listNodes(source))?.map(node => node.address) ?? [];
    const listed = addresses.map(address => this.#endpoints.resolve(address, source.isSecure));
    if (this.#spreads) await this.#learn(listed);
    // The other endpoints may belong to another site, whose reply makes the client move if that site is newer.
    const { given } = this.#endpoints;
    const others = given.length > 1 ? given.filter(each => each !== source && !listed.includes(each)) : [];
    await Promise.all(others.map(each => this.#listNodes(each)));
  }

  async #learn(listed: Endpoint[]): Promise<void> {
    // Without a known address in the list, the client is behind a load balancer or NAT, which it must not bypass.
    if (!listed.some(node => this.#endpoints.has(node))) return;
    // A failover to an unreachable address would take long enough to lose a lease, so each new one is tried first.
    const usable = await Promise.all(listed.map(async node =>
      this.#endpoints.has(node) || await this.probe(node) ? [node] : []));
    this.#endpoints.learn(usable.flat());
  }

  /** Returns undefined if the node is unreachable, or belongs to another cluster. */
  async #listNodes(endpoint: Endpoint): Promise<NodesJson["nodes"]> {
    try {
      return this.#nodesIn(await this.#request(endpoint));
    } catch (error) {
      if (error instanceof KvError) return undefined;
      throw error;
    }
  }

  #nodesIn({ body }: Reply): NodesJson["nodes"] {
    try {
      const json = JSON.parse(toText(body)) as NodesJson;
      this.clusterId ??= json.clusterId;
      return json.clusterId === this.clusterId ? json.nodes : undefined;
    } catch {
      // A mock or a proxy has answered.
      return undefined;
    }
  }
}
