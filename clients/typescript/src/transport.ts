import { Attempts } from "./attempts.js";
import { BatchRefusal } from "./batching/batch.js";
import { Batcher, batchesByDefault } from "./batching/batcher.js";
import { toText } from "./bytes.js";
import type { Connector, HttpRequest, Reply, Sender } from "./connector.js";
import { Discovery } from "./discovery.js";
import { Endpoints, type Endpoint } from "./endpoints.js";
import { KvError } from "./error.js";
import {
  abortError, backlogError, connectionError, foreignReplyError, isThrottling, replyError, successorError, withRefusal,
} from "./failures.js";
import { FetchConnector } from "./fetch-connector.js";
import { KeyOrder } from "./key-order.js";
import { isVerdict, Leaders } from "./leaders.js";
import { LockNames } from "./lock-names.js";
import { monotonicNow } from "./real-time.js";
import { release } from "./release.js";
import type { ClientOptions } from "./options.js";
import { isFromNode } from "./origin.js";
import { builtin, randomUuid } from "./platform.js";
import { KeyPrefix } from "./prefix.js";
import { RetryBudget } from "./retry-budget.js";
import { SignIn } from "./sign-in.js";
import { linkedController, onAbort } from "./signals.js";
import { SocketConnector } from "./socket-connector.js";
import { backoff, sleep, startNetworkTimer } from "./time.js";
import { tokenSource } from "./token-source.js";
import { CallSpan } from "./tracing.js";
import { bodyOf, segment, targetOf, type Call } from "./wire.js";
import { WriteLimiter } from "./write-limiter.js";

/** Nodes remember a result for five minutes. A later retry could apply the write again. */
const writeTimeoutMaxMs = 240_000;
/** The part of its timeout for which a write waits for its turn. A later start would risk an unknown outcome. */
const queuedShare = 0.8;
/**
 * The part of an attempt's time limit that a leader gets. By default, it is about as long as an election, for which a
 * forwarded call would wait too.
 */
const leaderShare = 0.2;
/** These writes do not wait for a turn, because a job whose ending fails runs again. */
const jobEnding = /\.(complete|fail|release)$/;
const sequenceHeader = "Idempotency-Sequence";
const sequenceMax = 1_000_000;
/** Browsers ignore the header. */
const userAgent = `kvstore-typescript/${release}`;

/** Converts a reply to the call's result. It is part of each attempt, so a malformed reply is retried too. */
type Reader<T> = (reply: Reply) => T;

interface IdempotencyKey {
  key: string;
  sequence: number;
}

/** Sends requests to a node that works. It signs in, retries, and applies each write exactly once. */
export class Transport {
  readonly timeoutMs: number;
  /** The path of the client's keyspace. */
  readonly keyspace: string;
  readonly lockNames: LockNames;
  readonly endpoints: Endpoints;
  readonly keyspaceName: string;
  readonly prefix: KeyPrefix;
  readonly #options: ClientOptions;
  readonly #connector: Connector;
  readonly #batcher: Batcher | undefined;
  readonly #signIn: SignIn | undefined;
  readonly #discovery: Discovery;
  readonly #leaders: Leaders;
  readonly #order: KeyOrder;
  readonly #closed = new AbortController();
  readonly #writes = new WriteLimiter();
  readonly #budget = new RetryBudget();
  /** Idempotency keys that no request is using, with the last sequence number of each. */
  readonly #idleKeys: IdempotencyKey[] = [];

  constructor(endpoints: string, options: ClientOptions) {
    const { keyspace = "default", timeoutMs = 30_000, attemptTimeoutMs = 5000 } = options;
    if (!(timeoutMs > 0 && attemptTimeoutMs > 0)) throw new RangeError("A timeout must be a positive number.");
    this.#options = options;
    this.timeoutMs = timeoutMs;
    this.keyspaceName = keyspace;
    this.prefix = new KeyPrefix(options.prefix ?? "");
    this.keyspace = `keyspaces/${segment(keyspace)}`;
    this.lockNames = new LockNames(this, options.lockScope);
    this.endpoints = new Endpoints(endpoints, options, this.warn);
    this.#leaders = new Leaders(this.endpoints, this.keyspace);
    this.#order = new KeyOrder(this.keyspace,
      (call, startedAt) => this.#start(call, this.#requestOf(call), reply => reply, startedAt));
    const [net, tls] = options.fetch ? [] : [builtin("node:net"), builtin("node:tls")];
    const sockets = net && tls && new SocketConnector(net, tls, this.endpoints.given, options);
    this.#connector = sockets ?? new FetchConnector(options);
    const batches = sockets && (options.batching ?? batchesByDefault());
    this.#batcher = batches ? new Batcher(sockets, this.keyspace) : undefined;
    // An application's fetch can be a mock or a proxy, which expects only the given endpoints.
    this.#discovery = new Discovery(this.endpoints, !!sockets && options.spread !== false, async endpoint => {
      // A slow first lookup would make a new node appear unreachable.
      if (endpoint) await this.#connector.prefetch?.(endpoint);
      return await this.send({ method: "GET", path: "nodes", endpoint }, reply => reply);
    });
    // A busy node hashes passwords slowly, and a second attempt would add to its load.
    const signIn = { method: "POST", path: "tokens", attemptTimeoutMs: Math.max(timeoutMs / 2, attemptTimeoutMs) };
    const source = tokenSource(options, body => this.json({ ...signIn, body }));
    this.#signIn = source && new SignIn(source, this.warn);
  }

  /** Aborted when the client is closed. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** How often another cluster has replaced the client's cluster. */
  get takeovers(): number {
    return this.#discovery.takeovers;
  }

  /** Logs a line. It never throws, because background work calls it. */
  readonly warn = (message: string): void => {
    try {
      (this.#options.logger ?? console).warn(`KvStore: ${message}`);
    } catch (error) {
      console.error(`KvStore: The logger threw an exception for this line: ${message}`, error);
    }
  };

  /** Checks the name of a lock or an election, and returns the argument of `LockNames.resolve`. */
  lockName(name: string): string {
    segment(name);
    return this.prefix.text + name;
  }

  close(): void {
    this.#closed.abort(closedError(false));
    this.#connector.close();
  }

  /** Leaves a node after an error that can pass. */
  failOver(endpoint: Endpoint, error: KvError): void {
    // A load balancer that has dropped one connection has probably dropped the idle ones too.
    if (error.status === undefined) this.#connector.closeIdle?.(endpoint);
    this.endpoints.failOver(endpoint, error);
  }

  /** Waits before a retry, unless the signal is aborted or the client is closed. */
  async pause(milliseconds: number, signal: AbortSignal | undefined): Promise<void> {
    const stop = linkedController(signal, this.closed);
    await sleep(milliseconds, stop.signal).finally(() => stop.abort());
  }

  /** Returns the response's JSON, or undefined if it has no content. */
  json<T>(call: Call): Promise<T> {
    return this.send(call, reply => (reply.status === 204 ? undefined : JSON.parse(toText(reply.body))) as T);
  }

  async send<T>(call: Call, read: Reader<T>): Promise<T> {
    const request = this.#requestOf(call);
    const { tracer } = this.#options;
    const span = tracer && call.operation
      ? new CallSpan(tracer, call.operation, this.keyspaceName, this.warn) : undefined;
    if (span) Object.assign(request.headers, span.headers);
    const key = this.#order.keyOf(call);
    const result = key === undefined ? this.#start(call, request, read, monotonicNow(), span)
      : this.#startInOrder(key, call, request, read, span);
    return await (span ? span.around(result) : result);
  }

  #requestOf(call: Call): HttpRequest {
    return {
      endpoint: this.endpoints.current, method: call.method, target: targetOf(call), body: bodyOf(call),
      headers: { "Sec-KvStore-Client": "1", "User-Agent": userAgent, ...call.headers },
      isStream: call.isStream ?? false,
    };
  }

  async #startInOrder<T>(key: string, call: Call, request: HttpRequest, read: Reader<T>, span?: CallSpan): Promise<T> {
    const startedAt = monotonicNow();
    if (!this.#order.tryEnter(key, call)) {
      const shared = await this.#order.wait(key, call, Math.min(this.timeoutMs, writeTimeoutMaxMs) * queuedShare);
      if (shared) return read(shared);
    }
    try {
      return await this.#start(call, request, read, startedAt, span);
    } finally {
      this.#order.leave(key);
    }
  }

  /** @param startedAt The time from which the call's timeout counts. */
  #start<T>(call: Call, request: HttpRequest, read: Reader<T>, startedAt: number, span?: CallSpan): Promise<T> {
    return call.isWrite ? this.#write(call, request, read, startedAt, span)
      : this.#retry(call, request, read, startedAt + this.timeoutMs, span);
  }

  /** Waits until few enough writes are in flight, and sends the call with an idempotency key. */
  async #write<T>(call: Call, request: HttpRequest, read: Reader<T>, calledAt: number, span?: CallSpan): Promise<T> {
    const { headers } = request;
    const deadline = calledAt + Math.min(this.timeoutMs, writeTimeoutMaxMs);
    const timeoutMs = deadline - monotonicNow();
    if (timeoutMs <= 0) throw backlogError();
    let lent: IdempotencyKey | undefined;
    try {
      const isAdmitted = this.#writes.tryEnter(request) || jobEnding.test(call.operation ?? "")
        || await this.#writes.wait(request, timeoutMs * queuedShare, call.signal) && monotonicNow() < deadline;
      if (!isAdmitted) throw backlogError();
      lent = this.#idleKeys.pop() ?? { key: randomUuid(), sequence: 0 };
      [headers["Idempotency-Key"], headers[sequenceHeader]] = [lent.key, `${++lent.sequence}`];
      const startedAt = monotonicNow();
      const result = await this.#retry(call, request, read, deadline, span);
      this.#writes.noteSuccess(startedAt);
      return result;
    } finally {
      if (lent) lent.sequence = Number(headers[sequenceHeader]);
      if (lent && lent.sequence < sequenceMax) this.#idleKeys.push(lent);
      this.#writes.leave(request);
    }
  }

  /** @param dueAt The call's deadline, without the time for which the server may wait. */
  async #retry<T>(call: Call, request: HttpRequest, read: Reader<T>, dueAt: number, span?: CallSpan): Promise<T> {
    const { waitMs = 0, signal } = call;
    const signIn = call.path === "tokens" ? undefined : this.#signIn;
    const deadline = dueAt + waitMs;
    const attemptMs = call.attemptTimeoutMs ?? this.#options.attemptTimeoutMs ?? 5000;
    if (this.#mustChooseCluster(call)) await this.#discovery.chooseCluster(dueAt, signal);
    const attempts = new Attempts(!!call.isWrite);
    let takeovers = call.takeovers ?? this.takeovers;
    let wasSent = false;
    let budget = this.#isNewWork(call) ? this.#budget : undefined;
    const lastStartAt = deadline - (deadline - monotonicNow()) * (1 - queuedShare);
    let throttled: KvError | undefined;
    for (;;) {
      const { mayHaveApplied, failures } = attempts;
      // The budget does not delay a call that rides out a failover, or that must learn its outcome.
      if (wasSent && (!throttled || mayHaveApplied)) budget = undefined;
      if (budget && !budget.tryEnter() && !await budget.wait(lastStartAt - monotonicNow(), signal))
        throw throttled ?? backlogError();
      let endpoint: Endpoint | undefined;
      let leader: Endpoint | undefined;
      let token: string | undefined;
      try {
        signal?.throwIfAborted();
        if (signIn) token = signIn.token ?? await signIn.wait(deadline, signal);
        // A pause or a slow sign-in can outlast the time for which the nodes remember an earlier attempt.
        if (mayHaveApplied && monotonicNow() >= deadline) {
          const detail = "The request's time limit passed before it could be retried.";
          throw new KvError({ code: "DEADLINE_EXCEEDED", detail });
        }
        if (takeovers !== this.takeovers && (call.takeovers !== undefined || mayHaveApplied && call.isWrite))
          throw successorError();
        takeovers = this.takeovers;
        const known = wasSent ? undefined : this.#leaders.route(call, request.headers);
        if (known !== this.endpoints.current) leader = known;
        endpoint = request.endpoint = call.endpoint ?? leader ?? this.endpoints.current;
        // Unless it was throttled, a retry travels alone, so that whatever has failed its batch cannot fail it again.
        const mayShare = !wasSent || throttled;
        const sender = mayShare && this.#batcher?.covers(call) ? this.#batcher : this.#connector;
        wasSent = true;
        span?.attempt(endpoint);
        if (token) request.headers.Authorization = `Bearer ${token}`;
        this.#discovery.mark(request.headers);
        const limitMs = Math.min(waitMs + attemptMs * attempts.patience, deadline - monotonicNow());
        const result = await this.#attempt(sender, call, request, leader ? limitMs * leaderShare : limitMs, read);
        budget?.leave();
        return result;
      } catch (error) {
        throttled = error instanceof KvError && isThrottling(error) ? error : undefined;
        budget?.leave(throttled?.retryAfterMs);
        if (error === signal?.reason) throw abortError(error, !!call.isWrite && (mayHaveApplied || !!endpoint));
        if (error instanceof BatchRefusal) {
          attempts.mayHaveApplied ||= error.mayHaveRun && mayWriteWith(call);
          continue;
        }
        if (!(error instanceof KvError) || call.endpoint) throw error;
        if (leader && !isVerdict(error)) {
          this.#avoidLeader(leader, error);
          // Unless it is throttled, the call starts again at once, and a write keeps its slot.
          if (error.code !== "RESOURCE_EXHAUSTED") {
            attempts.mayHaveApplied = error.outcomeUnknown;
            continue;
          }
        }
        attempts.record(error, token);
        if (error.status === 401 && token) signIn?.discard(token);
        if (attempts.isFirstRefusedToken(error, token)) continue;
        this.#leaveClosedSite(error, endpoint);
        // The cluster has stored the refusal, and would repeat it even after it has opened.
        if (error.reason === "STANDBY" && call.isWrite && !attempts.mayHaveApplied)
          request.headers[sequenceHeader] = `${Number(request.headers[sequenceHeader]) + 1}`;
        if (!attempts.canPass(error, !!endpoint, this.#discovery.mayFindOpenSite(attempts.closedSites))) throw error;
        if (attempts.hasTriedAllInVain(this.endpoints.count)) this.#discovery.acceptStandby();
        if (endpoint && error.status !== 401 && takeovers === this.takeovers) this.failOver(endpoint, error);
        const final = attempts.finalError(error, this.endpoints.count);
        if (final) throw final;
        const requiredMs = attempts.requiredDelayMs(error, endpoint, this.endpoints.count, monotonicNow());
        const delayMs = Math.min(requiredMs, call.delayMaxMs ?? Infinity) + backoff(failures);
        if (monotonicNow() + delayMs >= deadline) throw withRefusal(error, attempts.refusal);
        // A write that needs a retry may wait for an unavailable group, and must not hold up those to other groups.
        // A throttled write keeps its turn, because another write would only add to the load.
        if (!throttled) this.#writes.stepAside(request);
        await this.pause(delayMs, signal).catch((reason: unknown) => {
          throw abortError(reason, attempts.mayHaveApplied);
        });
      }
    }
  }

  /** Whether the retry budget applies. It never delays a call that keeps or frees something, or that waits. */
  #isNewWork({ method, path, isWrite, isRead, isStream, waitMs, operation = "" }: Call): boolean {
    const isOnData = isWrite ? !jobEnding.test(operation) : isRead === true || method === "GET";
    const resolvesLock = operation === "keyspace.describe";
    return isOnData && path.startsWith(this.keyspace) && !isStream && !waitMs && !resolvesLock;
  }

  #mustChooseCluster(call: Call): boolean {
    const { isChoosing, lacksCluster } = this.#discovery;
    if (!(isChoosing || lacksCluster) || call.path === "nodes" || call.path === "tokens") return false;
    // The mock of a single endpoint expects only the application's requests.
    return isChoosing || mayWriteWith(call) && this.#connector instanceof SocketConnector;
  }

  /** Lets the current node forward the calls of a leader at which an attempt has failed. */
  #avoidLeader(leader: Endpoint, { code, status }: KvError): void {
    const wasInUse = this.#leaders.suspend(leader);
    if (!["UNAVAILABLE", "DEADLINE_EXCEEDED", "UNTRUSTED_CERTIFICATE"].includes(code)) return;
    if (status === undefined) this.#connector.closeIdle?.(leader);
    this.endpoints.avoid(leader);
    if (wasInUse) this.warn(`The node ${leader.url} failed (${code}). Another node forwards its calls.`);
  }

  /** Stores the reply's hint, and probes its node if necessary. No call waits for the result. */
  #learnLeader(reply: Reply): void {
    const node = this.#leaders.learn(reply);
    if (!node) return;
    this.#discovery.probe(node).then(works => works && this.#leaders.markWorking(node),
      (error: unknown) => this.warn(`The probe of ${node.url} failed. ${String(error)}`));
  }

  #leaveClosedSite(error: KvError, endpoint: Endpoint | undefined): void {
    const { reason } = error;
    // A new connection to the same address can reach the cluster that takes writes now.
    if (reason === "STANDBY" || reason === "OTHER_CLUSTER") this.#connector.closeIdle?.();
    if (!endpoint || reason !== "STANDBY") return;
    this.endpoints.learn([]);
    this.endpoints.failOver(endpoint, error);
  }

  #attempt<T>(sender: Sender, call: Call, request: HttpRequest, limitMs: number, read: Reader<T>): Promise<T> {
    const { endpoint } = request;
    const mayWrite = mayWriteWith(call);
    return new Promise((resolve, reject) => {
      if (this.closed.aborted) throw closedError(false);
      const stops: (() => void)[] = [];
      const finish = (): void => stops.forEach(stop => stop());
      const fail = (cause: unknown): void => {
        finish();
        reject(cause instanceof BatchRefusal ? cause : connectionError(endpoint, cause, mayWrite));
      };
      const cancel = sender.send(request, reply => {
        finish();
        try {
          const error = reply.status >= 300 ? replyError(reply, mayWrite)
            : isFromNode(call, reply) ? undefined : foreignReplyError(reply, mayWrite);
          if (error) reply.stream?.cancel();
          this.#discovery.observe(request.headers, reply, this.warn);
          this.#learnLeader(reply);
          if (!error?.isTransient) this.endpoints.markWorking(endpoint);
          if (!error || error.reason === "KEY_NOT_FOUND" && !mayWrite) resolve(read(reply));
          else return reject(error);
          if (call.path !== "nodes" && call.path !== "tokens") this.#discovery.refreshIfDue(endpoint, this.warn);
        } catch (cause) {
          fail(cause);
        }
      }, fail);
      const abandon = (reason: Error, cause?: "timeout"): void => {
        finish();
        reject(reason);
        cancel(cause);
      };
      const timeOut = (): void => abandon(timeoutError(endpoint, mayWrite), "timeout");
      stops.push(startNetworkTimer(timeOut, limitMs), onAbort(this.closed, () => abandon(closedError(mayWrite))));
      if (!call.finishesAttempt) stops.push(onAbort(call.signal, reason => abandon(reason as Error)));
    });
  }
}

function mayWriteWith({ method, path, isRead }: Call): boolean {
  return method !== "GET" && path !== "tokens" && !isRead;
}

function timeoutError({ url }: Endpoint, outcomeUnknown: boolean): KvError {
  return new KvError({ code: "DEADLINE_EXCEEDED", detail: `${url} did not answer in time.`, outcomeUnknown });
}

function closedError(outcomeUnknown: boolean): KvError {
  return new KvError({ code: "CLOSED", detail: "The client has been closed.", outcomeUnknown });
}
