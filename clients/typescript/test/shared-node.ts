import { startNode } from "@kvstore/client/testing";
import type { TestProject } from "vitest/node";

declare module "vitest" {
  interface ProvidedContext {
    url: string;
    /** A connection string with long timeouts, so that a busy machine causes no retries. */
    endpoint: string;
  }
}

/** Starts the node that all test files share. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const node = await startNode({ timeoutMs: 180_000 });
  project.provide("url", node.connectionString);
  project.provide("endpoint", `${node.connectionString};Timeout=2m;AttemptTimeout=1m`);
  return () => node.stop();
}
