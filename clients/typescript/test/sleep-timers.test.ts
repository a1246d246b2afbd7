// The lease clock is shared by the whole process, so this test needs a file of its own.
import "./virtual-time.js";
import os from "node:os";
import { setImmediate } from "node:timers/promises";
import { Client } from "@kvstore/client";
import { expect, inject, test, vi } from "vitest";

const ttlMs = 600_000;

test("idle leases share one timer, which signals their loss after a sleep", async () => {
  const kv = new Client(inject("endpoint"), { attemptTimeoutMs: 60_000 });
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const lost = vi.fn();
  for (let i = 0; i < 3; i++) (await kv.lease({ ttlMs })).signal.addEventListener("abort", lost);

  const started = vi.spyOn(globalThis, "setTimeout");
  vi.advanceTimersByTime(250);
  await setImmediate();
  expect(started.mock.calls.filter(([, delay]) => delay === 250)).toHaveLength(1);

  const [now, uptime] = [Date.now(), os.uptime()];
  vi.spyOn(Date, "now").mockReturnValue(now + 2 * ttlMs);
  vi.spyOn(os, "uptime").mockReturnValue(uptime + 2 * ttlMs / 1000);
  vi.advanceTimersByTime(251);
  expect(lost).toHaveBeenCalledTimes(3);
});
