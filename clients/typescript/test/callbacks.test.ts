import { getEventListeners } from "node:events";
import { Client } from "@kvstore/client";
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-base";
import { expect, inject, test, vi } from "vitest";

const endpoint = inject("endpoint");

function fail(): never {
  throw new Error("The callback is faulty.");
}

test("an OpenTelemetry tracer receives one span per call, which the node can continue", async () => {
  const exporter = new InMemorySpanExporter();
  const tracer = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).getTracer("test");
  const send = vi.fn(fetch);
  const kv = new Client(endpoint, { tracer, fetch: send });
  await kv.get("traced/secret");
  await expect(kv.put("traced/secret", "", { ifRevision: 1n })).rejects.toMatchObject({ status: 412 });

  const spans = exporter.getFinishedSpans();
  expect(spans.map(span => [span.name, span.attributes["error.type"]]))
    .toEqual([["get default", undefined], ["put default", "FAILED_PRECONDITION"]]);
  expect(JSON.stringify(spans.map(span => [span.attributes, span.events, span.status]))).not.toContain("secret");
  const { traceId, spanId } = spans[0].spanContext();
  expect(send.mock.calls[0][1]?.headers).toMatchObject({ traceparent: `00-${traceId}-${spanId}-01` });
});

test.for([fail, async () => fail()])("a worker continues when its tracer and its onError throw (%#)", async onError => {
  const warn = vi.fn();
  const queue = new Client(endpoint, { tracer: { startSpan: fail }, logger: { warn } }).queue("faulty-callbacks");
  await queue.enqueue("");
  const stop = new AbortController();
  await queue.work(job => job.attempt === 1 ? fail() : stop.abort(),
    { signal: stop.signal, onError, retryDelayMs: 1, ttlMs: 600_000 });
  expect(await queue.count()).toBe(0);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("onError threw"));
});

test("concurrent calls add one listener to their signal, so Node.js does not warn of a leak", async () => {
  const [kv, { signal }] = [new Client(endpoint), new AbortController()];
  const calls = Array.from({ length: 20 }, () => kv.get("listeners", { signal }));
  expect(getEventListeners(signal, "abort")).toHaveLength(1);
  await Promise.all(calls);
});

test("closing a client ends its watches, waits, workers and leases", async () => {
  const kv = new Client(endpoint);
  const lock = await kv.lock("closing", { ttlMs: 600_000 });
  const watch = await kv.watch({ key: "closing" });
  const pending = [watch[Symbol.asyncIterator]().next(), kv.lock("closing"), kv.queue("closing").work(fail)];
  const outcomes = Promise.allSettled([...pending, kv.close().then(() => kv.get("closing"))]);
  expect(await outcomes).toMatchObject(Array(4).fill({ reason: { code: "CLOSED" } }));
  expect(lock.signal.aborted).toBe(true);
});
