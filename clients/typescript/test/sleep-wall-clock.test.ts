// The SDK chooses its clock once per process, so this test needs a file of its own.
import os from "node:os";
import { Client } from "@kvstore/client";
import { expect, inject, test, vi } from "vitest";

const ttlMs = 600_000;

test("without an uptime, the wall clock reveals a sleep, and a step back does not extend a lease", async () => {
  vi.spyOn(os, "uptime").mockImplementation(() => { throw new Error("The call is denied."); });
  const lease = await new Client(inject("endpoint")).lease({ ttlMs });
  const [now, { safeForMs }] = [Date.now(), lease];
  const wallClock = vi.spyOn(Date, "now").mockReturnValue(now - 10 * ttlMs);
  expect(lease.safeForMs).toBeLessThanOrEqual(safeForMs);
  expect(lease.signal.aborted).toBe(false);
  wallClock.mockReturnValue(now - 8 * ttlMs);
  expect(lease.signal.aborted).toBe(true);
});
