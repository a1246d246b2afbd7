// Prints the CPU time of this process per get and put with 32 callers, for the SDK and for bare node:http.
// usage: node test/benchmark.js    Run `npm run build` first, and set KVSTORE_SERVER.
import { log } from "node:console";
import { Agent, request } from "node:http";
import process from "node:process";
import { URL } from "node:url";
import { Client } from "@kvstore/client";
import { startNode } from "@kvstore/client/testing";

const [callers, callsPerCaller, pairs, ratioMax] = [32, 200, 5, 2];
const value = "v".repeat(100);
const node = await startNode();
const kv = new Client(node.connectionString);
const { hostname, port } = new URL(node.connectionString);
const agent = new Agent({ keepAlive: true });

function bare(method, key, body) {
  return new Promise((resolve, reject) => {
    request({ agent, hostname, port, method, path: `/v1/keyspaces/default/keys/${key}` }, response => {
      const chunks = [];
      response.on("data", chunk => chunks.push(chunk)).on("end", () =>
        response.statusCode < 300 ? resolve(chunks) : reject(new Error(`The status is ${response.statusCode}.`)));
    }).on("error", reject).end(body);
  });
}

async function microsecondsPerCall(call) {
  const start = process.cpuUsage();
  await Promise.all(Array.from({ length: callers }, async (_, caller) => {
    for (let count = 0; count < callsPerCaller; count++) await call(`benchmark/${caller}`);
  }));
  const { user, system } = process.cpuUsage(start);
  return (user + system) / (callers * callsPerCaller);
}

const median = numbers => numbers.toSorted((a, b) => a - b)[numbers.length >> 1];

for (const [name, ...calls] of [
  ["put", key => kv.put(key, value), key => bare("PUT", key, value)],
  ["get", key => kv.get(key), key => bare("GET", key)],
]) {
  const times = [[], []];
  // The pairs alternate their order. The first pair only warms up.
  for (let pair = 0; pair <= pairs; pair++)
    for (const side of pair % 2 ? [0, 1] : [1, 0]) times[side].push(await microsecondsPerCall(calls[side]));
  const [sdk, http] = times.map(each => each.slice(1));
  const ratios = sdk.map((time, pair) => time / http[pair]);
  log(`${name}: SDK ${median(sdk).toFixed(0)} µs, node:http ${median(http).toFixed(0)} µs, `
    + `ratio ${median(ratios).toFixed(2)} (pairs: ${ratios.map(ratio => ratio.toFixed(2)).join(" ")})`);
  if (median(ratios) > ratioMax) process.exitCode = 1;
}
await node.stop();
