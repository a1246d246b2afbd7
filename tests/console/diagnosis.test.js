import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { Cluster } from "./cluster.js";

test("kvctl top, kvctl slow and the console name a hot key, a slow disk and a held lock", async () => {
  // With one replica per group, the other node cannot hide the slow disk.
  const cluster = await Cluster.start(["--nodes", "2"],
    { KVSTORE_ReplicasPerGroup: "1", KVSTORE_BalanceNewCluster: "false" });
  /** @type {import("node:child_process").ChildProcess[]} */
  const processes = [];
  try {
    const { coordinator, quick, slow } = await rangesOnTwoNodes(cluster);
    const hot = `${quick.start}hot/`, locked = `${quick.start}account`, delayed = `${slow.start}account`;
    processes.push(cluster.background("bench", "get", "--prefix", hot, "--keys", "1", "--callers", "2", "--rate", "200",
      "--operations", "100000000"));
    const [top, slowCalls] = await Promise.all([cluster.open("top"), cluster.open("slow")]);

    // The transaction locks its key in the second group while it waits for the disk of the third group.
    const tracer = await cluster.stallDisk(slow.leader);
    processes.push(tracer);
    const transaction = cluster.background("txn", "--across-ranges", "--timeout", "5m",
      "--then", `put ${coordinator.start}account 1`, "--then", `put ${locked} 1`, "--then", `put ${delayed} 1`);
    const exit = once(transaction, "exit");
    processes.push(transaction);
    await until(cluster, ["slow"], new RegExp(`still held:\\n.*\\ntransaction .* ${locked} .*127.0.0.1`));
    await rowOf(slowCalls, "Key locks that are still held", `${locked}transaction127.0.0.1`).waitFor();
    await rowOf(slowCalls, "Slow disks", `${slow.leader}stalled`).waitFor();

    const lockCause = `'${locked}' was locked by transaction [\\d.]+ from 127.0.0.1`;
    const reads = readWhileRunning(cluster, locked, tracer);
    await until(cluster, ["slow"], new RegExp(` get .* ${lockCause}`));
    await until(cluster, ["top", "--once", "--window", "30s"],
      new RegExp(`\\nKEYSPACE +KEY .*\\ndefault +${hot}[^]* CONTENDED_KEY .*\\ndefault +${locked} `, "i"));
    await rowOf(top, "Hottest keys", hot).and(top.locator("tr:first-child")).waitFor();
    await rowOf(top, "Contended keys", locked).waitFor();

    tracer.kill();
    assert.deepEqual(await exit, [0, null]);
    await reads;
    const diskCause = `the disk of node ${slow.leader} was slow`;
    await until(cluster, ["slow"], new RegExp(diskCause));
    await rowOf(slowCalls, "Calls slower than", diskCause).waitFor();
    await rowOf(slowCalls, "Calls slower than", new RegExp(lockCause)).waitFor();
  } finally {
    for (const each of processes) each.kill();
    await cluster.stop();
  }
});

test("the overview shows a one-way link in the matrix, and a hanging disk in the chart of sync latency", async () => {
  const cluster = await Cluster.start();
  /** @type {import("node:child_process").ChildProcess[]} */
  const processes = [];
  try {
    const page = await cluster.open("overview");
    const cell = (/** @type {number} */ from, /** @type {number} */ to) =>
      page.locator(".card", { has: page.getByRole("heading", { name: "Links" }) })
        .locator(`tbody tr:nth-child(${from}) td:nth-child(${to + 1})`);
    await cell(1, 3).getByText(/^[\d.]+ ms$/).waitFor();

    // Node 3 can still connect to the other nodes. The rule exists only in this test's network namespace.
    execFileSync("nft", ["table ip cut { chain input { type filter hook input priority 0; tcp dport 7203 drop; }; }"]);
    await cell(1, 3).getByText(/^cut/).waitFor();
    await page.getByText("The link from node 1 to node 3 is cut in that direction only.").waitFor();
    assert.doesNotMatch(await cell(3, 1).innerText() + await cell(1, 2).innerText(), /cut/);
    execFileSync("nft", ["delete table ip cut"]);
    await cell(1, 3).getByText(/^[\d.]+ ms$/).waitFor();

    processes.push(await cluster.stallDisk(2), cluster.background("bench", "put", "--rate", "10", "--operations", "9000"));
    await page.getByText("The disk of node 2 hangs.").waitFor();
    await page.locator(".card", { has: page.getByRole("img", { name: /Sync latency/ }) })
      .getByText(/^(\d{4}|\d+k) ms$/).waitFor();
  } finally {
    for (const each of processes) each.kill();
    await cluster.stop();
  }
});

/**
 * Returns two ranges that one node leads, and one of the other node. A transaction does not lock the keys of its
 * coordinator, and its retries lock the groups in the order of their ids, so "quick" precedes "slow".
 * @param {Cluster} cluster
 */
async function rangesOnTwoNodes(cluster) {
  /** @type {{ keyspace: string, start: string, group: number, leader: number }[]} */
  const map = await cluster.json("cluster", "map");
  const [quick, ...others] = map.filter(range => range.keyspace === "default").toSorted((a, b) => a.group - b.group);
  const slow = others.find(range => range.leader !== quick?.leader);
  const coordinator = others.find(range => range.leader === quick?.leader);
  assert.ok(coordinator && quick && slow, "both nodes lead ranges");
  return { coordinator, quick, slow };
}

/**
 * Reads the locked key repeatedly until the tracer is killed. Each get waits for the lock, and then either times out
 * or is answered when the transaction restarts.
 * @param {Cluster} cluster @param {string} key @param {import("node:child_process").ChildProcess} tracer
 */
async function readWhileRunning(cluster, key, tracer) {
  while (!tracer.killed) await Promise.allSettled([cluster.run(["get", key], "", "1s")]);
}

/** @param {import("playwright-core").Page} page @param {string} title @param {string | RegExp} text */
const rowOf = (page, title, text) => page.locator(".card", { has: page.getByRole("heading", { name: title }) })
  .locator("tbody tr", { hasText: text }).first();

/**
 * Repeats a kvctl command until its output matches. The time limit only prevents a hang.
 * @param {Cluster} cluster @param {string[]} words @param {RegExp} expected
 */
async function until(cluster, words, expected) {
  for (const deadline = Date.now() + 60_000; ;) {
    const output = await cluster.kvctl(...words);
    if (expected.test(output) || Date.now() > deadline) return assert.match(output, expected);
  }
}
