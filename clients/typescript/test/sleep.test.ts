import os from "node:os";
import { Client } from "@kvstore/client";
import { expect, inject, test, vi } from "vitest";

const ttlMs = 600_000;

test.runIf(process.platform === "linux")("the uptime reveals a sleep, whatever the wall clock does", async () => {
  const { signal } = await new Client(inject("endpoint")).lease({ ttlMs });
  const [now, uptime] = [Date.now(), os.uptime()];
  const wallClock = vi.spyOn(Date, "now").mockReturnValue(now + 2 * ttlMs);
  expect(signal.aborted).toBe(false);
  wallClock.mockReturnValue(now - 2 * ttlMs);
  vi.spyOn(os, "uptime").mockReturnValue(uptime + 2 * ttlMs / 1000);
  expect(signal.aborted).toBe(true);
});
