import "./virtual-time.js";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client, KvError } from "@kvstore/client";
import { expect, onTestFinished, test, vi } from "vitest";
import { createCertificate } from "./certificate.js";
import { FakeNode, listen, withoutDiscovery } from "./fake-node.js";

const options = { timeoutMs: 120_000, attemptTimeoutMs: 60_000, logger: { warn: () => undefined } };
const until = (isDone: () => unknown) => vi.waitUntil(isDone, { timeout: 120_000 });

/** Returns a client that was given the first node, and has moved to the last usable node that the first one lists. */
async function discover(first: FakeNode, ...others: FakeNode[]): Promise<Client> {
  const random = vi.spyOn(Math, "random").mockReturnValue(0.99);
  onTestFinished(() => random.mockRestore());
  first.listed = [first, ...others];
  const kv = new Client(first.address, options);
  await until(async () => await kv.count() !== 1);
  return kv;
}

/** Extends the 500 ms for which a new client waits for the answer of a second site. */
function waitForAllSites(): void {
  const start = setTimeout;
  const extended = (callback: () => void, delayMs: number) => start(callback, delayMs === 500 ? 60_000 : delayMs);
  const timers = vi.spyOn(globalThis, "setTimeout").mockImplementation(extended as typeof setTimeout);
  onTestFinished(() => timers.mockRestore());
}

function temporaryFile(): string {
  const directory = mkdtempSync(join(tmpdir(), "kvstore-pem-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return join(directory, "file.pem");
}

test("a client with one address spreads and fails over, but only to reachable nodes of its cluster", async () => {
  const [given, other, unreachable, foreign] = await Promise.all([1, 2, 3, 4].map(FakeNode.start));
  [unreachable.isDown, foreign.clusterId] = [true, "bb"];
  const kv = await discover(given, other, unreachable, foreign);
  other.isDown = true;
  expect(await kv.count()).toBe(1);
  [given.isDown, other.isDown] = [true, false];
  expect(await kv.count()).toBe(2);
  expect([unreachable.requests.length, foreign.requests.length]).toEqual([1, 1]);
});

test("a list of URLs is an order of preference", async () => {
  const urls = (await Promise.all([1, 2].map(FakeNode.start))).map(node => `http://${node.address}`);
  const random = vi.spyOn(Math, "random").mockReturnValue(0);
  onTestFinished(() => random.mockRestore());
  const connections = [urls, urls.join(), `${urls.join()};Timeout=1m`];
  expect(await Promise.all(connections.map(each => new Client(each, options).count()))).toEqual([1, 1, 2]);
});

test("a client leaves an address that another cluster has taken over", async () => {
  const [given, other] = await Promise.all([1, 2].map(FakeNode.start));
  const kv = await discover(given, other);
  other.clusterId = "bb";
  expect(await kv.count()).toBe(1);
});

test("a new client refuses endpoints of unrelated clusters", async () => {
  waitForAllSites();
  const [first, second] = await Promise.all([1, 2].map(FakeNode.start));
  second.clusterId = "bb";
  await expect(new Client([first.address, second.address], options).delete("key"))
    .rejects.toThrow("different clusters");
  expect([...first.requests, ...second.requests].filter(each => each.method === "DELETE")).toEqual([]);
});

test("the first writes avoid an old primary that is still open", async () => {
  waitForAllSites();
  const [old, promoted] = await Promise.all([1, 2].map(FakeNode.start));
  [promoted.clusterId, promoted.predecessor, promoted.generation] = ["bb", "aa", 1];
  const kv = new Client([old.address, promoted.address], { ...options, batching: false });
  expect(await Promise.all(["a", "b", "c"].map(key => kv.delete(key)))).toEqual([true, true, true]);
  expect(promoted.requests.filter(each => each.method === "DELETE")).toHaveLength(3);
});

test("a list of URLs stays with its first cluster", async () => {
  const [first, second] = await Promise.all([1, 2].map(FakeNode.start));
  const kv = new Client([first.address, second.address], options);
  await kv.count();
  first.clusterId = "bb";
  expect(await kv.count()).toBe(2);
});

test("a client leaves a read-only cluster, and follows its successor", async () => {
  const [given, other] = await Promise.all([1, 2].map(FakeNode.start));
  const kv = await discover(given, other);
  other.isStandby = true;
  await expect(kv.delete("key")).rejects.toMatchObject({ reason: "STANDBY", outcomeUnknown: false });
  [given.clusterId, given.predecessor, given.listed] = ["bb", "aa", [given]];
  await kv.delete("key");
  const deletions = given.requests.filter(each => each.method === "DELETE");
  expect(deletions.map(each => each.headers["kvstore-cluster-id"])).toEqual(["aa", "bb"]);
});

test("a write with an unknown outcome is not repeated on the successor", async () => {
  const [given, other] = await Promise.all([1, 2].map(FakeNode.start));
  const kv = await discover(given, other);
  [other.isDown, given.clusterId, given.predecessor] = [true, "bb", "aa"];
  await expect(kv.delete("key")).rejects.toMatchObject({ reason: "OTHER_CLUSTER", outcomeUnknown: true });
  expect(await kv.count()).toBe(1);
});

test("the refusal of a standby leaves the outcome of an earlier attempt unknown", async () => {
  const [lost, standby] = await Promise.all([1, 2].map(FakeNode.start));
  const kv = new Client([lost.address, standby.address], options);
  await kv.count();
  lost.isDown = standby.isStandby = true;
  await expect(kv.delete("key")).rejects.toMatchObject({ reason: "STANDBY", outcomeUnknown: true });
});

test.for([{ eq: undefined }, { ge: NaN }, { lt: new Date("soon") }])("%o does not widen a query", async filter => {
  const node = await FakeNode.start(1);
  await expect(new Client(node.address, options).index("users/", "age").count(filter)).rejects.toThrow(TypeError);
});

test("a token provider is asked again when its token is refused or half expired", async () => {
  const jwt = (seconds: number) => `e30.${btoa(JSON.stringify({ exp: Date.now() / 1000 + seconds }))}.`;
  const tokens = ["expired", "expired", jwt(1000), jwt(2000)];
  const [unused, sent] = [[...tokens], [] as string[]];
  const fetch = async (_: string, { headers }: { headers: Record<string, string> }) => {
    const problem = { status: 401, code: "TOKEN_EXPIRED", reason: "TOKEN_LIFETIME", detail: "" };
    sent.push(headers.Authorization.slice("Bearer ".length));
    return sent.at(-1) !== "expired" ? Response.json({ count: 1 })
      : Response.json(problem, { status: 401, headers: { "Content-Type": "application/problem+json" } });
  };
  const kv = new Client("127.0.0.1:1", { ...options, fetch, tokenProvider: () => unused.shift() ?? "" });
  await kv.count();
  await kv.count();
  const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now() + 600_000);
  onTestFinished(() => clock.mockRestore());
  await kv.count();
  expect(sent).toEqual([0, 1, 2, 2, 3].map(index => tokens[index]));
});

test("a client does not bypass a load balancer", async () => {
  const [balancer, node] = await Promise.all([1, 2].map(FakeNode.start));
  balancer.listed = [node];
  const kv = new Client(balancer.address, options);
  await until(async () => await kv.count() && balancer.requests.at(-1)?.headers["kvstore-cluster-id"]);
  expect([await kv.count(), node.requests]).toEqual([1, []]);
});

test("a write that the loss of its lock aborts has an unknown outcome", async () => {
  const lock = new AbortController();
  const lose = () => lock.abort(new KvError({ code: "LEASE_NOT_FOUND", detail: "" }));
  const address = await listen(createServer(withoutDiscovery(lose)));
  const put = () => new Client(address, options).put("key", "", { signal: lock.signal });
  await expect(put()).rejects.toMatchObject({ code: "LEASE_NOT_FOUND", outcomeUnknown: true });
  await expect(put()).rejects.toMatchObject({ code: "LEASE_NOT_FOUND", outcomeUnknown: false });
});

test("an empty CA file is refused instead of trusting the public CAs", () => {
  const authorityFile = temporaryFile();
  writeFileSync(authorityFile, "");
  expect(() => new Client("127.0.0.1:1", { authorityFile })).toThrow("PEM");
});

test.for(["refused", "missing"])("a %s client certificate is a permanent error", async kind => {
  const { pem, file } = createCertificate("IP:127.0.0.1");
  const address = await listen(createSecureServer({ cert: pem, key: pem, requestCert: true }));
  const certificateFile = kind === "refused" ? file : undefined;
  const kv = new Client(address, { ...options, authorityFile: file, certificateFile });
  await expect(kv.count()).rejects.toMatchObject(
    { code: "UNTRUSTED_CERTIFICATE", message: expect.stringContaining("client certificate") });
});
