import { Client } from "@kvstore/client";
import { afterEach, expect, inject, test, vi } from "vitest";

const kv = new Client(inject("endpoint"));
const ttlMs = 600_000;

/** Moves the clock without running any timer, which is what the client sees after a blocked event loop. */
function block(milliseconds: number): void {
  const now = performance.now.bind(performance);
  vi.spyOn(performance, "now").mockImplementation(() => now() + milliseconds);
}

afterEach(() => vi.restoreAllMocks());

test.for<[string, () => Promise<{ signal: AbortSignal } | undefined>]>([
  ["lease", () => kv.lease({ ttlMs })],
  ["lock", () => kv.lock("blocked", { ttlMs })],
  ["leadership", () => kv.election("blocked-leader").campaign("", { ttlMs })],
  ["job", () => kv.queue("blocked").enqueue("").then(() => kv.queue("blocked").take({ ttlMs }))],
])("the signal of a %s is aborted directly after a block that exceeds its TTL", async ([, acquire]) => {
  const signal = (await acquire())?.signal as AbortSignal;
  const listener = vi.fn();
  signal.addEventListener("abort", listener);
  expect(signal.aborted).toBe(false);
  block(ttlMs + 1);
  expect(signal.aborted).toBe(true);
  expect(() => signal.throwIfAborted()).toThrow(/event loop was probably blocked/);
  expect(listener).toHaveBeenCalledOnce();
});

test("a write with the signal of a lock is not sent after such a block", async () => {
  const { signal } = await kv.lock("blocked-writer", { ttlMs });
  block(ttlMs + 1);
  await expect(kv.put("blocked/write", "", { signal })).rejects.toMatchObject({ code: "LEASE_NOT_FOUND" });
  expect(await kv.get("blocked/write")).toBeUndefined();
});

test("a write is not retried after a pause in which the node may have forgotten it", async () => {
  const losesReply = vi.fn(async (url: string, init: RequestInit) => {
    await (await fetch(url, init)).text();
    // This timer fires during the backoff that follows the attempt.
    setTimeout(() => block(ttlMs));
    throw new Error("The reply was lost.");
  });
  const paused = new Client(inject("endpoint"), { fetch: losesReply, logger: { warn: vi.fn() } });
  await expect(paused.increment("paused")).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED", outcomeUnknown: true });
  expect(losesReply).toHaveBeenCalledOnce();
});
