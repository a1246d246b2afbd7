// An application's tests fake their timers, whereas the cluster's time passes.
import { execFile } from "node:child_process";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { promisify } from "node:util";
import { Client } from "@kvstore/client";
import { afterEach, expect, inject, test, vi } from "vitest";
import { listen, withoutDiscovery } from "./fake-node.js";

const options = { spread: false, timeoutMs: 120_000, attemptTimeoutMs: 60_000, logger: { warn: () => undefined } };
/** The CommonJS module is first loaded by a test, which has already faked the timers. */
const loaders = {
  before: () => Client,
  after: () => (createRequire(import.meta.url)("@kvstore/client") as { Client: typeof Client }).Client,
};
const orders = ["before", "after"] as const;

/** Starts a server that refuses the first request, answers the second, and ignores the others. */
function startFailingNode(): Promise<string> {
  let requests = 0;
  return listen(createServer(withoutDiscovery((_, response) => {
    if (++requests <= 2) response.writeHead(requests === 1 ? 503 : 200).end('{"count":7}');
  })));
}

afterEach(() => vi.useRealTimers());

test.for(orders)("a call is retried and times out if the SDK is loaded %s the fakes", async order => {
  const address = await startFailingNode();
  vi.useFakeTimers();
  const LoadedClient = loaders[order]();

  expect(await new LoadedClient(address, options).count()).toBe(7);
  await expect(new LoadedClient(address, { ...options, timeoutMs: 50 }).count())
    .rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" });
});

test.for(orders)("batches and waits finish, and a lock is kept, if the SDK is loaded %s the fakes", async order => {
  vi.useFakeTimers();
  const kv = new (loaders[order]())(inject("endpoint"), { batching: true, prefix: `fake-timers/${order}/` });
  expect(await Promise.all(["a", "b", "c", "c", "c"].map(key => kv.increment(key)))).toEqual([1n, 1n, 1n, 2n, 3n]);

  const lock = await kv.lock("lock", { ttlMs: 600_000 });
  await expect(kv.lock("lock", { ttlMs: 600_000, waitMs: 20 })).rejects.toMatchObject({ code: "LOCK_TIMEOUT" });
  vi.advanceTimersByTime(3_600_000);
  expect([lock.signal.aborted, vi.getTimerCount()]).toEqual([false, 0]);
  await kv.close();
});

test.for([
  ["during", "load(); timers.enable();"],
  ["after", "timers.enable(); load(); timers.reset();"],
])("a call is retried %s the mock timers of node:test", async ([, setup]) => {
  const { stdout } = await promisify(execFile)(process.execPath, ["--eval", `
    const [{ timers }, load] = [require("node:test").mock, () => require("@kvstore/client")];
    ${setup}
    new (load().Client)("${await startFailingNode()}", { attemptTimeoutMs: 60_000, timeoutMs: 120_000 }).count()
      .then(count => process.stdout.write(String(count)));`,
  ], { cwd: import.meta.dirname });
  expect(stdout).toBe("7");
});
