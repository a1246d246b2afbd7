import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, before, describe, test } from "node:test";
import { answer, click, Cluster, listed } from "./cluster.js";

/** @type {Cluster} */
let cluster;

const hostLoadProblem = /too little CPU time|^The (disk|links) of node \d (is|are) slow|^Garbage collections keep/;

/**
 * Removes from the overview the problems that a busy host causes, because they can last for the whole test run.
 * @param {import("playwright-core").Page} page
 */
const ignoreHostLoad = page => page.route("**/api/overview", async route => {
  const response = await route.fetch();
  if (!response.ok()) return route.fulfill({ response });

  /** @type {{ problems: { text: string }[] }} */
  const json = await response.json();
  json.problems = json.problems.filter(problem => !hostLoadProblem.test(problem.text));
  return route.fulfill({ json });
});

describe("three nodes without users", () => {
  before(async () => { cluster = await Cluster.start(); });
  after(() => cluster.stop());

  test("the overview warns while a node is down", async () => {
    const page = await cluster.open("overview");
    await ignoreHostLoad(page);
    await page.getByText("All is well.").waitFor();
    await page.getByRole("img", { name: /Requests/ }).waitFor();
    await cluster.kvctl("local", "kill", "3");
    const killedAt = Date.now();
    await page.getByRole("status").getByText("Node 3 is down.").waitFor();
    console.log(`= the overview warned ${Date.now() - killedAt} ms after the kill`);
    await cluster.kvctl("local", "restart", "3").catch(error => cluster.resumeStart(error));
    await page.getByText("All is well.").waitFor();
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await page.close();
  });

  test("the table of nodes fits into 1,280 pixels", async () => {
    const page = await cluster.browser.newPage({ viewport: { width: 1280, height: 760 } });
    await page.route("**/api/overview", async route => {
      const json = await (await route.fetch()).json();
      for (const node of json.nodes)
        Object.assign(node, { region: "eu-central-1", zone: "eu-central-1a", address: "kvstore-0.kvstore.shop.svc:7101" });
      await route.fulfill({ json });
    });
    await page.goto(cluster.origin);
    const card = page.locator(".card", { hasText: "Round trip" });
    assert.equal(await card.evaluate(each => each.scrollWidth - each.clientWidth, undefined, { timeout: 90_000 }), 0);
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await page.close();
  });

  test("a frozen node is not reported as down", async () => {
    const page = await cluster.open("node?id=1");
    await page.getByRole("definition").getByRole("link", { name: "Node 2" }).waitFor();
    await cluster.kvctl("local", "pause", "2");
    try {
      await page.goto(`${cluster.origin}/#/overview`);
      await page.getByRole("status").getByText("Node 2 keeps its connections open, but is silent.").waitFor();
      assert.equal(await page.getByText("Node 2 is down.").count(), 0);
    } finally {
      await cluster.kvctl("local", "resume", "2");
    }
    await ignoreHostLoad(page);
    await page.getByText("All is well.").waitFor();
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await page.close();
  });

  test("a script error and a lost connection have different messages", async () => {
    const page = await cluster.open("keys");
    await page.route("**/api/locks", route => route.fulfill({ json: {} }));
    await page.getByRole("link", { name: "Locks" }).click();
    assert.match(await page.locator(".banner").innerText(), /^The console has a script error.* TypeError/);
    await page.route("**/api/ranges", route => route.abort());
    await page.getByRole("link", { name: "Ranges" }).click();
    await page.getByText("This node does not respond.").waitFor();
    assert.equal(await page.locator(".banner").count(), 1);
    await page.close();
  });

  test("a node's page shows its memory by use, its events and its settings", async () => {
    const page = await cluster.open("overview");
    await page.getByRole("link", { name: "Node 2" }).first().click();
    await page.getByRole("row", { name: /^index [\d.]+ (B|KiB|MiB)$/ }).waitFor();
    await click(page, "Show settings and log");
    await page.getByRole("row", { name: "NodeId 2", exact: true }).waitFor();
    await page.getByRole("row", { name: "Token [redacted]" }).waitFor();
    await page.goto(`${cluster.origin}/#/events?node=2`);
    await page.getByRole("link", { name: "Nodes", exact: true }).click();
    await page.locator("[aria-current]", { hasText: "Nodes" }).waitFor();
    await page.getByText("The node started with release").waitFor();
    assert.deepEqual(new Set(await page.locator("td .chip, td .dot").allTextContents()), new Set(["node", "2"]));
    await page.goto(`${cluster.origin}/#/node?id=9`);
    await page.getByText("The cluster has no node 9.").waitFor();
    await page.close();
  });

  test("a range moves while its prefix is followed", async () => {
    await cluster.import([["zebra/1", "striped"]]);
    const ranges = await cluster.open("ranges"), keys = await cluster.open("keys?prefix=zebra/&live=1");
    await keys.locator(".changes[aria-live]").waitFor({ state: "attached" });
    const cells = ranges.getByRole("row", { name: /t … end/ }).getByRole("cell");
    await cells.first().waitFor();
    const [range = "", , group] = await cells.allTextContents();
    const target = group === "1" ? "2" : "1";
    await cluster.kvctl("range", "move", range, target);
    await ranges.getByRole("row", { name: new RegExp(`^${range} t … end ${target} node \\d \\d+ [\\d.]+ (B|KiB)`) }).waitFor();
    await cluster.kvctl("put", "zebra/2", "after the move");
    await keys.getByRole("link", { name: "2", exact: true }).waitFor();
    await Promise.all([ranges.close(), keys.close()]);
  });
});

// The console does not repeat a call that fails during an election, and a single node never loses its leadership.
describe("one node without users", () => {
  before(async () => { cluster = await Cluster.start(["--nodes", "1"]); });
  after(() => cluster.stop());

  test("a typed address finds keys with any characters", async () => {
    const prefixes = ["日本/", "café/", "a+b?c=100%/", "two words/"];
    await cluster.import(prefixes.map((prefix, index) => [`${prefix}é${index}`, `value ${index}`]));
    const page = await cluster.open("keys");
    for (const [index, prefix] of prefixes.entries()) {
      await page.goto(`${cluster.origin}/#/keys?prefix=${prefix}`);
      await page.getByRole("link", { name: `é${index}` }).click();
      await page.reload();
      await page.getByLabel("Value").getByText(`value ${index}`).waitFor();
      await page.locator("[data-selected]").waitFor();
    }
    await page.close();
  });

  test("the box goes to a key or to a prefix", async () => {
    await cluster.import(Array.from({ length: 200 }, (_, n) => [`größe/${n}`, `value ${n}`]));
    await cluster.kvctl("put", "größe/\t", "tab");
    const page = await cluster.open("keys");
    /** @param {string} text */
    const goTo = async text => {
      await page.getByRole("searchbox").fill(text);
      await page.keyboard.press("Enter");
    };
    await goTo("größe/99");
    await page.getByLabel("Value").getByText("value 99").waitFor();
    await page.locator("[data-selected]").waitFor();
    await goTo("größe/\\x09");
    await page.getByLabel("Value").getByText("tab").waitFor();
    await goTo("grö");
    await page.getByText("Select a key.").waitFor();
    assert.equal(await listed(page).textContent(), "größe/");
    await page.close();
  });

  test("the editor sets, replaces and removes a TTL", async () => {
    const page = await cluster.open("keys?prefix=ttl/");
    await click(page, "New key");
    await page.getByRole("textbox", { name: "Key" }).fill("ttl/a");
    await page.getByLabel("Expiry").selectOption("Expires after");
    await page.getByLabel("Time to live").fill("0");
    await click(page, "Save");
    await page.getByText("Enter a time to live from 1 ms").waitFor();
    await page.getByLabel("Time to live").fill("5");
    await click(page, "Save");
    await page.getByText("expires in 5 h").waitFor();
    await click(page, "Edit");
    await page.getByLabel("Expiry").selectOption("Expires after");
    await page.getByLabel("Time to live").fill("2");
    await page.getByLabel("Unit").selectOption("days");
    await click(page, "Save");
    await page.getByText("expires in 2 days").waitFor();
    await click(page, "Edit");
    await page.getByLabel("Expiry").selectOption("Never expires");
    await click(page, "Save");
    await page.getByText("0 B", { exact: true }).waitFor();
    await page.close();
  });

  test("the overview shows the age of the last full backup", async () => {
    const page = await cluster.open("overview");
    await page.getByText("None recorded").waitFor();
    await cluster.kvctl("backup", "create", "backups");
    await page.getByText(/^Completed .* ago$/).waitFor();
    await page.close();
  });

  test("a key that fails to load does not show the previous key's value", async () => {
    await cluster.import([["pair/a", "first"], ["pair/b", "second"]]);
    const page = await cluster.open("keys?prefix=pair/&key=pair/a");
    await page.getByLabel("Value").getByText("first").waitFor();
    await page.route("**/api/key", route => route.fulfill({ status: 503, body: "No leader." }));
    await page.getByRole("link", { name: "b", exact: true }).click();
    await page.getByText("No leader.").waitFor();
    assert.equal(await page.getByLabel("Value").count(), 0);
    await page.close();
  });

  test("an edit keeps the TTL, and a conflict overwrites nothing", async () => {
    await cluster.kvctl("put", "edit/price", '{"cents":12345678901234567890}', "--ttl", "1h");
    const page = await cluster.open("keys?prefix=edit/");
    await listed(page).press("Enter");
    await page.getByLabel("Value").getByText('"cents": 12345678901234567890').waitFor();
    await click(page, "Edit");
    await page.getByLabel("Value").fill("second");
    await click(page, "Save");
    await page.getByText(/^6 B · expires in/).waitFor();
    assert.equal(await cluster.kvctl("get", "edit/price"), "second");
    await click(page, "Diff");
    assert.equal(await page.locator("ins").textContent(), "+ second\n");

    await click(page, "Edit");
    await cluster.kvctl("put", "edit/price", "theirs");
    await page.getByLabel("Value").fill("mine");
    await click(page, "Save");
    await page.getByText("Conflict:").waitFor();
    assert.equal(await cluster.kvctl("get", "edit/price"), "theirs");

    // The TTL that the editor wanted to keep is gone.
    await click(page, "Overwrite");
    await page.getByText("Choose an expiry").waitFor();
    await click(page, "Cancel");
    await page.getByLabel("Value").getByText("theirs").waitFor();
    await page.close();
  });

  test("an overwrite saves the expiry on screen, and the conflict shows the other one", async () => {
    await cluster.kvctl("put", "clash/a", "permanent");
    const lease = await cluster.kvctl("lease", "grant", "1h");
    const page = await cluster.open("keys?prefix=clash/&key=clash/a");
    for (const { options, theirs, choice, saved } of [
      { options: ["--ttl", "5h"], theirs: "expires in 5 h", choice: null, saved: /^3 B$/ },
      { options: ["--lease", lease], theirs: "expires with the lease", choice: null, saved: /^3 B$/ },
      { options: ["--lease", lease], theirs: "expires with the lease", choice: "Keep the lease", saved: /lease [\da-f]+$/ },
    ]) {
      await click(page, "Edit");
      await cluster.kvctl("put", "clash/a", "theirs", ...options);
      await page.getByLabel("Value").fill("own");
      await click(page, "Save");
      await page.getByText(`now, and ${theirs}`).waitFor();
      assert.equal(await page.getByLabel("Expiry").inputValue(), "never");
      if (choice) await page.getByLabel("Expiry").selectOption(choice);
      await click(page, "Overwrite");
      assert.match(await page.getByText(/^3 B/).innerText(), saved);
    }
    await page.close();
  });

  test("an edit is discarded only after a question", async () => {
    await cluster.import([["draft/a", "first"], ["draft/b", "second"]]);
    const page = await cluster.open("keys?prefix=draft/");
    await page.getByRole("link", { name: "a", exact: true }).click();
    await click(page, "Edit");
    await page.getByLabel("Value").fill("unsaved");
    const address = page.url();
    for (const leave of [
      () => page.getByRole("link", { name: "b", exact: true }).click(), () => click(page, "New key"), () => page.goBack(),
      () => page.getByRole("link", { name: "Locks" }).click(), () => page.getByLabel("Keyspace").selectOption("etcd"),
    ]) {
      await leave();
      await answer(page, "Cancel");
      await page.locator("dialog").waitFor({ state: "detached" });
      await page.waitForURL(address);
      assert.equal(await page.getByLabel("Value").inputValue(), "unsaved");
      assert.equal(await page.getByLabel("Keyspace").inputValue(), "default");
    }
    const dismissed = page.waitForEvent("dialog").then(question => question.dismiss());
    await Promise.all([dismissed, page.evaluate(() => location.reload())]);

    await page.getByRole("link", { name: "b", exact: true }).click();
    await answer(page, "Discard");
    await page.getByLabel("Value").getByText("second").waitFor();
    await page.close();
  });

  test("the deletion of a prefix asks again if the count has changed, and reports its result", async () => {
    const added = randomInt(1, 50);
    await cluster.import([["grow/a", "v"], ["grow/b", "v"], ["grow/c", "v"]]);
    const page = await cluster.open("keys?prefix=grow/");
    await click(page, "Delete prefix");
    await page.getByText("Delete 3 keys under grow/ in the keyspace default?").waitFor();
    await cluster.import(Array.from({ length: added }, (_, n) => [`grow/${n}`, "v"]));
    await answer(page, "Delete");
    await page.getByText(`nothing was deleted. Delete ${3 + added} keys under grow/`).waitFor();
    assert.equal(await cluster.kvctl("get", "grow/a"), "v");
    await answer(page, "Delete");
    await page.getByText(`Deleted ${3 + added} keys under grow/ in the keyspace default.`).waitFor();
    await page.close();
  });

  test("a question does not outlive its page, and the page names its keyspace", async () => {
    await cluster.kvctl("put", "back/default", "v");
    await cluster.kvctl("put", "back/etcd", "v", "--keyspace", "etcd");
    const page = await cluster.open("keys?keyspace=default&prefix=back/");
    await listed(page).waitFor();
    await page.goto(`${cluster.origin}/#/keys?keyspace=etcd&prefix=back/`);
    await listed(page).getByText("etcd").waitFor();
    await click(page, "Delete prefix");
    await page.getByText("Delete 1 key under back/ in the keyspace etcd?").waitFor();
    await page.goBack();
    await listed(page).getByText("default").waitFor();
    assert.equal(await page.getByRole("dialog").count(), 0);

    await page.goto(`${cluster.origin}/#/keys?keyspace=missing`);
    await page.locator(".banner").waitFor();
    assert.equal(await page.getByLabel("Keyspace").inputValue(), "missing");
    await page.close();
  });

  test("a repeated click runs an action once", async () => {
    await cluster.import([["twice/a", "v"]]);
    const page = await cluster.open("keys?prefix=twice/");
    await listed(page).waitFor();
    const counts = await page.getByRole("button", { name: "Delete prefix" }).evaluate(button => {
      const send = window.fetch, calls = /** @type {string[]} */ ([]);
      window.fetch = (url, options) => (calls.push(`${url}`), send(url, options));
      // The second click of a double click is ignored, and so is any click while the action runs.
      const clickAndCount = async (/** @type {number} */ detail) => {
        button.dispatchEvent(new MouseEvent("click", { detail }));
        await new Promise(resolve => setTimeout(resolve));
        return calls.filter(url => url.endsWith("/count")).length;
      };
      return clickAndCount(2).then(async first => [first, await clickAndCount(1), await clickAndCount(1)]);
    });
    assert.deepEqual(counts, [0, 1, 1]);
    await page.close();
  });

  test("keys are created, paged as a tree, and deleted after a question", async () => {
    await cluster.import(Array.from({ length: 600 }, (_, n) => [`tree/${100 + n % 60}/${n}`, "v"]));
    const page = await cluster.open("keys?prefix=tree/");
    await page.getByRole("link", { name: "Next page" }).waitFor();
    assert.equal(await listed(page).count(), 50);
    await page.getByRole("link", { name: "Next page" }).click();
    await page.getByRole("link", { name: "159/" }).click();
    await page.getByRole("link", { name: "599" }).waitFor();
    await click(page, "New key");
    await page.getByRole("textbox", { name: "Key" }).fill("tree/159/new");
    await click(page, "Save");
    await page.getByRole("link", { name: "new" }).waitFor();
    await click(page, "Delete prefix");
    await page.getByText("Delete 11 keys under tree/159/ in the keyspace default?").waitFor();
    await answer(page, "Delete");
    await page.getByText("There are no keys here.").waitFor();
    assert.equal((await cluster.kvctl("scan", "tree/")).split("\n").length, 590);
    await page.close();
  });

  test("a followed prefix shows changes as they happen", async () => {
    const page = await cluster.open("keys?prefix=live/&key=live/a&live=1");
    await page.locator(".changes[aria-live]").waitFor({ state: "attached" });
    await cluster.kvctl("put", "live/a", "arrived");
    await page.getByLabel("Value").getByText("arrived").waitFor();
    await cluster.kvctl("del", "live/a");
    await page.getByRole("list", { name: "Changes" }).getByText("delete").waitFor();
    await page.getByText("This key does not exist.").waitFor();
    await page.close();
  });

  test("markup and control characters are shown as text", async () => {
    const markup = "<img src=x onerror=alert(1)>";
    await cluster.import([[`odd/${markup}\u001b\u202e`, `${markup}\u0000\r\n`]]);
    const page = await cluster.open("keys?prefix=odd/");
    assert.equal(await listed(page).textContent(), `${markup}\\x1b\\u{202e}`);
    await listed(page).click();
    assert.equal(await page.getByLabel("Value").textContent(), `${markup}\\x00\\x0d\n`);
    assert.equal(await page.locator("img").count(), 0);
    await click(page, "Edit");
    assert.match(await page.getByLabel("Value").inputValue(), /00 0d 0a$/);
    await page.close();
  });

  test("a lock is listed with its holder", async () => {
    const holder = cluster.background("elect", "<b>scheduler", "worker-1");
    try {
      const page = await cluster.open("locks");
      await page.getByRole("row", { name: /<b>scheduler [0-9a-f]+ worker-1 \d+ [\d.]+ s/ }).waitFor();
      await page.close();
    } finally {
      holder.kill();
    }
  });

  test("dead letters are listed, requeued and deleted", async () => {
    /** @param {number} id @returns {[string, string][]} */
    const letter = id => [[`queue/mails/jobs.failed/${id}/payload`, `<b>mail ${id}`],
      [`queue/mails/jobs.failed/${id}/reason/5`, "no such address"]];
    await cluster.import([["queue/mails/sequence", "3"], ...[1, 2, 3].flatMap(letter)]);
    const page = await cluster.open("queues");
    await page.getByRole("row", { name: "mails 0 0 0 3" }).getByRole("link").click();
    await page.getByRole("row", { name: /^1 5 no such address <b>mail 1/ }).getByRole("button", { name: "Requeue" }).click();
    await page.getByRole("row", { name: "1 0 now <b>mail 1" }).waitFor();
    await page.getByRole("row", { name: /^1 0 0 2 \d/ }).waitFor();
    await click(page, "Delete all");
    await answer(page, "Delete");
    await page.getByText("Dead letters deleted: 2.").waitFor();
    assert.equal(await cluster.kvctl("scan", "queue/mails/jobs"), "queue/mails/jobs/1\t<b>mail 1");
    await page.close();
  });

  test("indexes are listed with their states, and a build with its progress", async () => {
    await cluster.import([["people/ann", '{"email": "a@example.com"}'], ["people/bob", '{"email": "a@example.com"}']]);
    for (const [name, unique] of Object.entries({ all: false, one: true })) {
      const body = JSON.stringify({ fields: [{ pointer: "/email", lowercase: !unique }], unique });
      const url = `http://127.0.0.1:7101/v1/keyspaces/default/indexes/${name}?prefix=people/&waitMs=0`;
      assert.equal((await fetch(url, { method: "PUT", body })).status, 200);
    }
    const page = await cluster.open("indexes");
    await page.getByRole("row", { name: "default people/ all /email (lowercase text) no ready" }).waitFor();
    await page.getByRole("row", { name: /one \/email \(text\) yes failed .*people\/bob/ }).waitFor();
    await page.route("**/api/indexes", async route => route.fulfill({
      json: [{ ...(await (await route.fetch()).json())[0], state: "Building", recordsIndexed: 500, recordsEstimate: 2000 }],
    }));
    await page.getByText("500 of about 2,000 records").waitFor();
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await page.close();
  });

  test("a problem links to its runbook", async () => {
    const page = await cluster.browser.newPage();
    await page.route("**/api/overview", async route => route.fulfill({ json: {
      ...await (await route.fetch()).json(),
      problems: [{ isCritical: true, text: "A disk is full.", evidence: "", effect: "", remedy: "", command: "",
        runbook: "KvStoreDiskFull", nodes: [1] }],
    } }));
    await page.goto(cluster.origin);
    await page.getByRole("link", { name: "Runbook: KvStoreDiskFull" }).click({ timeout: 90_000 });
    await page.getByText("docs/operating/recovery.md#a-full-disk").waitFor({ timeout: 90_000 });
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await page.close();
  });

  test("another website can neither read nor write", async () => {
    const other = createServer((_, response) => response.end("another website")).listen(0, "127.0.0.1");
    await once(other, "listening");
    const page = await cluster.browser.newPage();
    try {
      await page.goto(`http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (other.address()).port}/`);
      const outcomes = await page.evaluate(async api => {
        const body = JSON.stringify({ key: btoa("forged"), value: btoa("1") });
        /** @type {RequestInit[]} */
        const attempts = [{ headers: { "Content-Type": "application/json" } }, { mode: "no-cors" }];
        const results = await Promise.allSettled(
          attempts.map(attempt => fetch(`${api}write`, { method: "POST", body, ...attempt })));
        return results.map(result => result.status);
      }, `${cluster.origin}/console/api/`);
      assert.deepEqual(outcomes, ["rejected", "rejected"]);
      await assert.rejects(cluster.kvctl("get", "forged"), { code: 3 });

      // A text/plain form can send valid JSON to the etcd gateway, and the browser sends no CORS preflight for a form.
      const gateway = "http://127.0.0.1:7101/v3/kv/put";
      const start = `{"key":"${btoa("forged")}","value":"${btoa("1")}","padding":"`;
      await page.setContent(`<form action="${gateway}" method="post" enctype="text/plain">
        <button name='${start}' value='"}'>Send</button></form>`);
      const [refusal] = await Promise.all([page.waitForResponse(gateway), click(page, "Send")]);
      assert.equal(refusal.status(), 403);
      await assert.rejects(cluster.kvctl("get", "forged", "--keyspace", "etcd"), { code: 3 });
      assert.equal((await fetch(gateway, { method: "POST", body: refusal.request().postData() })).status, 200);
      assert.equal(await cluster.kvctl("get", "forged", "--keyspace", "etcd"), "1");
    } finally {
      await page.close();
      other.close();
    }
  });
});
