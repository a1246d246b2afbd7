import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { promisify } from "node:util";
import { Client, KvError } from "@kvstore/client";
import { expect, inject, test } from "vitest";

const require = createRequire(import.meta.url);
const run = (...args: string[]) => promisify(execFile)(process.execPath, args,
  { cwd: import.meta.dirname, env: { ...process.env, ENDPOINT: inject("endpoint") } });

test("the package loads as CommonJS without the globals that Jest's jsdom environment removes", async () => {
  const { stdout } = await run("--no-experimental-require-module", "--eval", `
    for (const name of ["TextEncoder", "TextDecoder", "crypto", "fetch", "structuredClone"]) delete globalThis[name];
    delete AbortSignal.any;
    delete URL.canParse;
    const [{ Client }, { startNode }] = [require("@kvstore/client"), require("@kvstore/client/testing")];
    const kv = new Client(process.env.ENDPOINT, { attemptTimeoutMs: 60_000 });
    kv.put("commonjs", "é").then(() => kv.get("commonjs")).then(entry => console.log(entry.text, typeof startNode));`);
  expect(stdout).toBe("é function\n");
});

test("an error of the CommonJS module is a KvError of the ES module", async () => {
  const commonJs = require("@kvstore/client") as { Client: typeof Client };
  const call = new commonJs.Client(inject("endpoint"), { keyspace: "missing" }).count();
  await expect(call).rejects.toBeInstanceOf(KvError);
  expect(new Error() instanceof KvError).toBe(false);
});

test("the client uses fetch only on a platform without node:net, and lets the process exit", async () => {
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
