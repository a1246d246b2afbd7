import { startNode } from "@kvstore/client/testing";
import type { TestProject } from "vitest/node";

declare module "vitest" {
  interface ProvidedContext {
    endpoint: string;
  }
}

/** Starts the node that all test files share. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const node = await startNode({ timeoutMs: 180_000 });
  project.provide("endpoint", node.connectionString);
  return () => node.stop();
}
