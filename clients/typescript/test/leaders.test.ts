import "./virtual-time.js";
import { createServer, type ServerResponse } from "node:http";
import { Client } from "@kvstore/client";
import { afterEach, expect, test, vi } from "vitest";
import { listen } from "./fake-node.js";

type Failure = (response: ServerResponse) => unknown;

const refusal = (status: number, code: string): Failure => response => response
  .writeHead(status, { "Content-Type": "application/problem+json" }).end(JSON.stringify({ status, code, detail: "" }));
const until = (isDone: () => unknown) => vi.waitUntil(isDone, { timeout: 120_000 });

/** Node 1 leads the keys from "k" to "l", and node 0 is the client's current node. */
class Nodes {
  readonly addresses: string[] = [];
  readonly failures: (Failure | undefined)[] = [];
  /** The node and the idempotency headers of each attempt. */
  attempts: [number, string][] = [];
  probes = 0;
  now = 1;
  kv!: Client;

  static async start(): Promise<Nodes> {
    const nodes = new Nodes();
    vi.spyOn(Math, "random").mockReturnValue(0);
    vi.spyOn(performance, "now").mockImplementation(() => nodes.now);
    for (const node of [0, 1]) {
      nodes.addresses.push(await listen(createServer(({ method, headers }, response) => {
        if (method === "GET") nodes.probes += node;
        else nodes.attempts.push([node, `${headers["idempotency-key"]} ${headers["idempotency-sequence"]}`]);
        if (node === 0 && headers["kvstore-accept-leader"])
          response.setHeader("KvStore-Leader", `${nodes.addresses[1]};6b;6c`);
        const json = { deleted: 1, clusterId: "aa", nodes: nodes.addresses.map(address => ({ address })) };
        (nodes.failures[node] ?? (() => response.end(JSON.stringify(json))))(response);
      })));
    }
    const limits = { timeoutMs: 600_000, attemptTimeoutMs: 600_000 };
    nodes.kv = new Client(nodes.addresses[0], { ...limits, batching: false, logger: { warn: () => undefined } });
    await nodes.untilRouted();
    return nodes;
  }

  /** Returns the node of each attempt. */
  async delete(key = "key"): Promise<number[]> {
    this.attempts = [];
    await this.kv.delete(key);
    return this.attempts.map(([node]) => node);
  }

  untilRouted(): Promise<unknown> {
    return until(async () => (await this.delete())[0] === 1);
  }
}

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test("only the keys of a hint go to its leader", async () => {
  const nodes = await Nodes.start();
  const routes = [];
  for (const key of ["j\uffff", "k", "k\uffff?", "l"]) routes.push(...await nodes.delete(key));
  expect(routes).toEqual([0, 1, 1, 0]);
});

test.for<[string, Failure]>([
  ["cut off", response => response.destroy()],
  ["isolated", refusal(503, "UNAVAILABLE")],
  ["throttling", refusal(429, "RESOURCE_EXHAUSTED")],
  ["refusing the token", refusal(401, "TOKEN_EXPIRED")],
])("a leader that is %s gets no calls until it answers a later probe", async ([, failure]) => {
  const nodes = await Nodes.start();
  const { probes } = nodes;
  nodes.failures[1] = failure;
  expect(await nodes.delete()).toEqual([1, 0]);
  expect(nodes.attempts[0][1]).toBe(nodes.attempts[1][1]);
  expect([await nodes.delete(), await nodes.delete(), nodes.probes]).toEqual([[0], [0], probes]);
  nodes.now += 11_000;
  expect(await nodes.delete()).toEqual([0]);
  await until(() => nodes.probes > probes);
  expect([await nodes.delete(), await nodes.delete()]).toEqual([[0], [0]]);
  [nodes.failures[1], nodes.now] = [undefined, nodes.now + 11_000];
  await nodes.untilRouted();
});

test("a frozen leader gets a fifth of the attempt, and leaves the outcome unknown", async () => {
  const nodes = await Nodes.start();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  nodes.failures.push(refusal(403, "PERMISSION_DENIED"), () => vi.advanceTimersByTime(121_000));
  await expect(nodes.delete()).rejects.toMatchObject({ code: "PERMISSION_DENIED", outcomeUnknown: true });
});

test("the refusal of a request by its leader is final", async () => {
  const nodes = await Nodes.start();
  nodes.failures[1] = refusal(409, "FENCED");
  await expect(nodes.delete()).rejects.toMatchObject({ code: "FENCED" });
  nodes.failures[1] = undefined;
  expect(await nodes.delete()).toEqual([1]);
});

test("writes that leave a failed leader keep their slots", async () => {
  const nodes = await Nodes.start();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const [held, before] = [[] as ServerResponse[], nodes.attempts.length];
  const isFull = new Promise(resolve => nodes.failures.push(
    response => held.push(response) === 256 && resolve(undefined), refusal(503, "UNAVAILABLE")));
  const writes = Promise.allSettled(Array.from({ length: 300 }, (_, number) => nodes.kv.delete(`key${number}`)));
  await isFull;
  expect(new Set(nodes.attempts.slice(before).map(([, write]) => write)).size).toBe(256);
  await nodes.kv.close();
  await writes;
});
