// Opens the consistency checker's reports. With REPORT_SCREENSHOTS=DIRECTORY, it also saves a picture of each.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM });
const directory = await mkdtemp(join(tmpdir(), "report-"));
after(async () => {
  await browser.close();
  await rm(directory, { recursive: true });
});

/** @typedef {import("playwright-core").Locator} Locator */

/** @param {number} client @param {string} key @param {string} op @param {unknown} request @param {unknown} out @param {number} call */
const operation = (client, key, op, request, out, call) => ({ client, key, op, in: request, out, call, return: call + 10, ok: true });

/** Checks a history, and opens its report. @param {string} name @param {string} workload @param {object[]} history */
async function open(name, workload, history) {
  const [file, report] = [join(directory, `${name}.jsonl`), join(directory, `${name}.html`)];
  await writeFile(file, history.map(line => JSON.stringify(line)).join("\n"));
  const check = spawnSync("dotnet", [`${process.env.JEPSEN}`, "check", file, "--workload", workload, "--timeline", report]);
  assert.equal(`${check.stderr}`, "");
  const page = await browser.newPage({ viewport: { width: 1280, height: 760 } });
  /** @type {string[]} */
  const events = [];
  page.on("request", request => events.push(request.url())).on("console", message => events.push(message.text()));
  await page.goto(pathToFileURL(report).href, { timeout: 90_000 });
  if (process.env.REPORT_SCREENSHOTS) await page.screenshot({ path: `${process.env.REPORT_SCREENSHOTS}/${name}.png`, fullPage: true });
  assert.deepEqual(events, [page.url()]);
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 1280);
  assert.deepEqual(await page.locator(".bar").evaluateAll(bars => bars.filter(bar => (bar.firstElementChild?.clientWidth ?? 0) > bar.clientWidth).map(bar => bar.textContent)), []);
  return page;
}

/** @param {Locator} locator */
const boxOf = async locator => await locator.boundingBox() ?? assert.fail("The element is not visible.");

/** @param {Locator} locator */
async function assertOnFirstScreen(locator) {
  const box = await boxOf(locator);
  assert.ok(box.x >= 0 && box.x + box.width <= 1280 && box.y + box.height <= 760, JSON.stringify(box));
}

/** Selects an element as a user does, and returns the text that they would copy. @param {Locator} locator */
async function copy(locator) {
  await locator.selectText();
  return locator.evaluate(() => getSelection()?.toString());
}

test("a stale read among many writes is on the first screen", async () => {
  const writes = Array.from({ length: 5000 }, (_, n) => operation(n % 4, "r", "put", `v${n}`, null, n * 20));
  const page = await open("stale-read", "register", [...writes, operation(9, "r", "get", null, "v17", 100_000)]);
  const drawing = page.locator(".timeline").first();
  assert.deepEqual(await drawing.locator(".bar").allInnerTexts(), ['put "r" "v17"', 'put "r" "v18"', 'get "r" = "v17"']);
  for (const part of [page.locator(".reason"), drawing, page.locator("tr.offending")]) await assertOnFirstScreen(part);
  await page.locator("#surroundings summary").click();
  const offending = await boxOf(page.locator("#surroundings .bar.offending"));
  assert.ok(offending.x > 0 && offending.x + offending.width < 1280, "A wide timeline opens at the violation.");
});

test("long values, binary data and markup stay whole text", async () => {
  const key = "<b>ключ/鍵\u0000\u202e</b>";
  const value = `<img src=x onerror="console.log(1)">  ${"0123456789".repeat(2000)}&amp;`;
  const page = await open("awkward-values", "register", [operation(1, key, "put", value, null, 0),
    operation(2, key, "put", `${value}!`, null, 20), operation(3, key, "get", null, value, 40)]);
  assert.equal(await copy(page.locator("tr.offending code").first()),
    `get "<b>ключ/鍵\\u0000\\u202E</b>" = ${JSON.stringify(value)}`);
  for (const bar of await page.locator(".bar").all()) await assertOnFirstScreen(bar);
});

for (const length of [2, 3, 40]) {
  test(`the graph of a cycle of ${length} transactions has no overlapping parts`, async () => {
    const page = await open(`cycle-${length}`, "cross-append", Array.from({ length }, (_, n) => operation(n, "", "txn",
      // oxlint-disable-next-line unicorn/no-thenable -- The history format has this name.
      { if: [], then: [["get", `lists/${(n + 1) % length}`], ["put", `lists/${n}`, "1"]], else: [] },
      { taken: true, res: [null, null] }, 0)));
    assert.equal(await page.locator(".cycle li").count(), length);
    const boxes = await Promise.all((await page.locator(".node, .edge text:first-of-type").all()).map(boxOf));
    assert.equal(boxes.length, 2 * Math.min(length, 8));
    for (const [index, a] of boxes.entries())
      for (const b of boxes.slice(index + 1))
        assert.ok(a.x + a.width <= b.x || b.x + b.width <= a.x || a.y + a.height <= b.y || b.y + b.height <= a.y, JSON.stringify([a, b]));
  });
}

test("a lease that expired early is shown with its grant", async () => {
  const page = await open("lease", "lease", [operation(1, "lease/1", "grant", 5000, null, 0),
    operation(1, "lease/1", "renew", null, true, 20), operation(1, "lease/1", "renew", null, false, 40)]
    .map(each => ({ ...each, call: each.call * 1e6, return: each.return * 1e6 })));
  assert.match(await page.locator(".reason").innerText(), /found the lease expired/);
  assert.deepEqual(await page.locator(".bar").allInnerTexts(),
    ['grant "lease/1" 5000', 'renew "lease/1" = true', 'line 3: renew "lease/1" = false']);
});

test("a pass shows the command that repeats it", async () => {
  const page = await open("pass", "register", [operation(1, "r", "put", "a", null, 0), operation(2, "r", "get", null, "a", 5)]);
  assert.equal(await page.getByRole("heading", { level: 1 }).innerText(), "Linearizable");
  assert.match(`${await copy(page.locator("#command"))}`, /^tools\/jepsen check .*pass\.jsonl --workload register$/);
});
