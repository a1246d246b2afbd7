import { execFile } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Client } from "@kvstore/client";
import { startNode } from "@kvstore/client/testing";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";

const timeoutMs = 150_000;
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "kvstore-testing-"));
  vi.stubEnv("TMPDIR", directory);
  // The runtime of a server that is not native would leave its diagnostic pipes in the directory.
  vi.stubEnv("DOTNET_EnableDiagnostics", "0");
});

afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(directory, { recursive: true });
});

test("the clients of a node share neither keys nor locks, and reset and stop delete the data", async () => {
  vi.stubEnv("KVSTORE_NodeId", "not a number");
  const node = await startNode({ timeoutMs });
  const [first, second] = [await node.createClient(), await node.createClient()];
  await first.put("key", "value");
  await first.lock("lock", { ttlMs: 600_000 });
  await second.lock("lock", { ttlMs: 600_000, waitMs: 0 });
  expect([await first.count(), await second.count(), readdirSync(directory).length]).toEqual([1, 0, 1]);
  const application = new Client(await node.createKeyspace());
  await application.index("users/", "email").create({ fields: [{ pointer: "/email" }] });
  await node.reset();
  await expect(application.indexes()).rejects.toMatchObject({ code: "NOT_FOUND" });
  await node.stop();
  expect(readdirSync(directory)).toEqual([]);
});

test("a node is removed when the test process is killed", async () => {
  const program = `require("@kvstore/client/testing").startNode({ timeoutMs: ${timeoutMs} })
    .then(() => process.kill(process.pid, "SIGKILL"))`;
  await expect(promisify(execFile)(process.execPath, ["--eval", program], { cwd: import.meta.dirname }))
    .rejects.toMatchObject({ signal: "SIGKILL" });
  await expect.poll(() => readdirSync(directory), { timeout: timeoutMs }).toEqual([]);
});

test.runIf(process.env.KVCTL)("a node needs only kvctl on the PATH", async () => {
  vi.stubEnv("PATH", directory);
  vi.stubEnv("KVSTORE_SERVER", undefined);
  await expect(startNode()).rejects.toThrow(/dotnet tool install/);
  symlinkSync(process.env.KVCTL ?? "", join(directory, "kvctl"));
  const node = await startNode({ timeoutMs });
  expect(await (await node.createClient()).count()).toBe(0);
  await node.stop();
});

test("a node whose port is taken starts again", async () => {
  // The first listener that has found a free port keeps it.
  const close = vi.spyOn(Server.prototype, "close").mockImplementationOnce(function (this: Server) {
    onTestFinished(() => void this.close());
    process.nextTick(() => this.emit("close"));
    return this;
  });
  onTestFinished(() => close.mockRestore());

  const node = await startNode({ timeoutMs });
  expect(await (await node.createClient()).count()).toBe(0);
  // Another process can take a port of the second start too.
  expect([6, 9]).toContain(close.mock.calls.length);
  await node.stop();
});

test("a start that fails reports the cause", async () => {
  await expect(startNode({ server: join(directory, "missing") })).rejects.toThrow(/KVSTORE_SERVER[^]*missing/);
  await expect(startNode({ settings: { DataGroups: 0 } })).rejects.toThrow(/DataGroups/);
  expect(readdirSync(directory)).toEqual([]);
});
