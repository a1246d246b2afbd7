import { readFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { Client, type KvError } from "@kvstore/client";
import { expect, onTestFinished, test } from "vitest";
import { listen, withoutDiscovery } from "./fake-node.js";

type Answer = (response: ServerResponse) => unknown;
interface Row { code: string; reason?: string; provesNotApplied: boolean }

// The tests run in a copy of this directory, beside a copy of tests/clients.
const { rows } = JSON.parse(readFileSync(new URL("../refusals.json", import.meta.url), "utf8")) as { rows: Row[] };
const lost: Answer = response => response.destroy();
const empty: Answer = response => response.writeHead(500).end();
const refusal = (status: number, members: object): Answer => response => response
  .writeHead(status, { "Content-Type": "application/problem+json" })
  .end(JSON.stringify({ status, detail: "", ...members }));

/** Returns the error of a write whose attempts get these answers. */
async function errorOfWrite(...answers: Answer[]): Promise<KvError> {
  const address = await listen(createServer(withoutDiscovery((_, response) => void answers.shift()?.(response))));
  const kv = new Client(`http://${address}`,
    { spread: false, timeoutMs: 60_000, attemptTimeoutMs: 60_000, logger: { warn: () => undefined } });
  onTestFinished(() => kv.close());
  return kv.delete("key").then(() => expect.unreachable(), (error: unknown) => error as KvError);
}

test.for(rows)("after a lost write, $code with $reason proves only what the vectors say", async row => {
  // The delay exceeds the timeout, so a transient error ends the call too.
  expect(await errorOfWrite(lost, refusal(409, { code: row.code, reason: row.reason, retryAfterMs: 1e9 })))
    .toMatchObject({ code: row.code, outcomeUnknown: !row.provesNotApplied });
});

test.for([false, true])("an internal error is final and keeps its outcome", async outcomeUnknown => {
  const problem = { code: "INTERNAL", reason: "INTERNAL_ERROR", outcomeUnknown };
  expect(await errorOfWrite(refusal(500, problem))).toMatchObject(problem);
});

test("a refusal for memory is retried only if it has a delay", async () => {
  const problem = { code: "RESOURCE_EXHAUSTED", reason: "MEMORY_FULL" };
  const later = refusal(503, { ...problem, retryAfterMs: 1 });
  const error = await errorOfWrite(later, refusal(503, { ...problem, detail: "too large" }), refusal(400, {}));
  expect([error.message, error.isTransient]).toEqual(["too large", false]);
});

test("a call outlasts the errors of a proxy", async () => {
  const page: Answer = response => response.writeHead(500).end("down");
  const last = refusal(400, { code: "INVALID_ARGUMENT" });
  expect(await errorOfWrite(...Array<Answer>(5).fill(empty), page, last)).toMatchObject({ status: 400 });
});

test("creating an index logs the node's warning, and an unknown state asks for an upgrade", async () => {
  const status = JSON.stringify({ name: "email", state: "later", recordsIndexed: 0, warning: "a backup is old" });
  const address = await listen(createServer((_, response) => void response.end(status)));
  const warnings: unknown[] = [];
  const kv = new Client(`http://${address}`,
    { spread: false, timeoutMs: 60_000, attemptTimeoutMs: 60_000, logger: { warn: text => void warnings.push(text) } });
  onTestFinished(() => kv.close());

  await expect(kv.index("users/", "email").create({ fields: [{ pointer: "/email" }] }))
    .rejects.toThrow(/the state 'later'.*Upgrade/);
  expect(warnings).toEqual([expect.stringContaining("a backup is old")]);
});
