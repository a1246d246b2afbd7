import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { promisify } from "node:util";
import { Client, KvError } from "@kvstore/client";
import { expect, inject, test } from "vitest";

const require = createRequire(import.meta.url);
const run = (...args: string[]) => promisify(execFile)(process.execPath, args,
  { cwd: import.meta.dirname, env: { ...process.env, ENDPOINT: inject("endpoint") } });

test.for(["node", "jsdom"])("Jest loads the package in its environment %s", async environment => {
  const config = {
    testEnvironment: require.resolve(`jest-environment-${environment}`), testRegex: "under-jest.cjs", transform: {},
    testTimeout: 120_000,
  };
  const { stderr } = await run(require.resolve("jest/bin/jest"), "--no-watchman", "--config", JSON.stringify(config));
  expect(stderr).toContain("1 passed");
});

test("an error of the CommonJS module is a KvError of the ES module", async () => {
  const commonJs = require("@kvstore/client") as { Client: typeof Client };
  const call = new commonJs.Client(inject("endpoint"), { keyspace: "missing" }).count();
  await expect(call).rejects.toBeInstanceOf(KvError);
  expect(new Error() instanceof KvError).toBe(false);
});

test("the client uses fetch only on a platform without node:http, and lets the process exit", async () => {
  const program = (setup: string) => run("--input-type=module", "--eval", `${setup}
    const [send, { Client }] = [fetch, await import("@kvstore/client")];
    let requests = 0;
    globalThis.fetch = (url, init) => (requests++, send(url, init));
    const kv = new Client(process.env.ENDPOINT, { attemptTimeoutMs: 60_000 });
    const watch = await kv.watch({ key: "platform" });
    await kv.put("platform", "any");
    for await (const change of watch) { console.log(change.entry.text, requests); break; }`);
  expect((await program("")).stdout).toBe("any 0\n");
  expect((await program("delete process.getBuiltinModule;")).stdout).toBe("any 2\n");
});
