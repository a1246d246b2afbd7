// Calls a secure cluster with a client whose types openapi-typescript has generated from /v1/openapi.json.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import createClient from "openapi-fetch";
import type { paths } from "./openapi.js";

/** Repeats a request that fails temporarily, for example during an election, as every client of the API must. */
async function fetch(request: Request): Promise<Response> {
  for (const deadline = performance.now() + 240_000; ; await setTimeout(250)) {
    const response = await globalThis.fetch(request.clone());
    if (![429, 503, 504].includes(response.status) || performance.now() > deadline) return response;
    await response.body?.cancel();
  }
}

const baseUrl = process.argv[2];
const password = readFileSync(".kvstore/certs/app.password", "utf8").trim();
const session = await createClient<paths>({ baseUrl, fetch }).POST("/v1/tokens", { body: { name: "app", password } });
assert.ok(session.data, session.error?.detail);
const api = createClient<paths>({ baseUrl, fetch, headers: { Authorization: `Bearer ${session.data.token}` } });
const [keyspace, key] = ["default", "generated/a b%"];

const put = await api.PUT("/v1/keyspaces/{keyspace}/keys/{key}", {
  params: { path: { keyspace, key }, header: { "Idempotency-Key": "generated put" } },
  body: "5", bodySerializer: body => body,
});
assert.equal(put.response.status, 204, put.error?.detail);

for (let repetition = 0; repetition < 2; repetition++) {
  const committed = await api.POST("/v1/keyspaces/{keyspace}/transactions", {
    params: { path: { keyspace }, header: { "Idempotency-Key": "generated" } },
    body: { if: [{ key, op: "ge", integer: "2" }], then: [{ update: { key, increment: "-2" } }] },
  });
  assert.equal(committed.data?.results[0]?.value, "3", committed.error?.detail);
}

const page = await api.GET("/v1/keyspaces/{keyspace}/keys",
  { params: { path: { keyspace }, query: { prefix: "generated/", limit: 10 } } });
assert.deepEqual(page.data?.items.map(item => [item.key, item.value]), [[key, "3"]]);

const lease = await api.POST("/v1/leases", { body: { ttlMs: 600_000, lock: key } });
assert.ok(lease.data, lease.error?.detail);
const claim = await api.POST("/v1/locks/{name}/acquire",
  { params: { path: { name: key } }, body: { lease: lease.data.lease } });
assert.equal(claim.data?.acquired, true, claim.error?.detail);

const missing = await api.GET("/v1/keyspaces/{keyspace}/keys/{key}",
  { params: { path: { keyspace, key: "missing" } } });
assert.equal(missing.error?.reason, "KEY_NOT_FOUND");
