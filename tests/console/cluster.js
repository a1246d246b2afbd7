// A local cluster of real processes, and a browser for its console.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { chromium } from "playwright-core";

const program = process.env.KVCTL ?? "kvctl";

export class Cluster {
  /**
   * @param {string} directory @param {import("playwright-core").Browser} browser @param {boolean} isSecure
   * @param {Record<string, string>} environment
   */
  constructor(directory, browser, isSecure, environment) {
    this.directory = directory;
    this.browser = browser;
    this.origin = `${isSecure ? "https" : "http"}://127.0.0.1:7301`;
    this.options = { cwd: directory, env: { ...process.env, KVSTORE_ConsoleWrites: `${!isSecure}`, ...environment } };
  }

  /** @param {string[]} options Options of kvctl local up. @param {Record<string, string>} environment */
  static async start(options = [], environment = {}) {
    const browser = await chromium.launch({ executablePath: process.env.CHROMIUM });
    const directory = await mkdtemp(join(tmpdir(), "console-"));
    const cluster = new Cluster(directory, browser, options.includes("--secure"), environment);
    const starting = cluster.kvctl("local", "up", ...options).catch(error => cluster.resumeStart(error, options));
    await starting.catch(async error => {
      await cluster.stop();
      throw error;
    });
    return cluster;
  }

  /**
   * Continues to wait for nodes that need longer to start than kvctl waits. Any other failure is thrown again.
   * @param {unknown} error The failure of kvctl local up or restart.
   * @param {string[]} options Options of kvctl local up.
   * @param {number} attemptsLeft
   * @returns {Promise<string>}
   */
  async resumeStart(error, options = [], attemptsLeft = 4) {
    if (attemptsLeft === 0 || !String(error).includes("is not ready after")) throw error;
    return this.kvctl("local", "up", ...options).catch(next => this.resumeStart(next, options, attemptsLeft - 1));
  }

  /** @param {string[]} words */
  async kvctl(...words) {
    return (await this.run(words, "")).trim();
  }

  /** @param {string[]} words */
  async json(...words) {
    return JSON.parse(await this.kvctl(...words, "-o", "json"));
  }

  /** @param {string[]} words @param {string} input @param {string} timeout */
  async run(words, input, timeout = "60s") {
    const running = promisify(execFile)(program, ["--timeout", timeout, ...words], this.options);
    // Close stdin without writing, because even an empty write fails if the command has already exited.
    if (input === "") running.child.stdin?.destroy();
    else running.child.stdin?.end(input);
    return (await running).stdout;
  }

  /** Starts a command that runs until it is killed. @param {string[]} words */
  background(...words) {
    return spawn(program, words, { ...this.options, stdio: ["ignore", "pipe", "ignore"] });
  }

  /** Delays every sync of a node until the returned process is killed. @param {number} node */
  async stallDisk(node) {
    /** @type {{ node: number, process: number }[]} */
    const nodes = await this.json("local", "status");
    const tracer = spawn("strace", ["-f", "-o", "/dev/null", "-e", "trace=fdatasync", "-e",
      "inject=fdatasync:delay_enter=600000000", "-p", `${nodes.find(each => each.node === node)?.process}`]);
    const [message] = await once(tracer.stderr, "data");
    assert.match(`${message}`, /attached/);
    return tracer;
  }

  /** @param {[string, string][]} entries */
  async import(entries) {
    await this.run(["import"], entries.map(([key, value]) => JSON.stringify({ key, value }) + "\n").join(""));
  }

  /** @param {string} view @param {import("playwright-core").BrowserContextOptions} options */
  async open(view, options = {}) {
    const page = await this.browser.newPage({ ignoreHTTPSErrors: true, viewport: { width: 1280, height: 760 }, ...options });
    // This timeout only stops a test that hangs.
    page.setDefaultTimeout(90_000);
    await page.goto(`${this.origin}/#/${view}`);
    return page;
  }

  async stop() {
    await this.browser.close();
    await this.kvctl("local", "down", "--wipe");
    await rm(this.directory, { recursive: true });
  }
}

/** @param {import("playwright-core").Page} page @param {string} name @param {string} password */
export async function signIn(page, name, password) {
  await page.getByLabel("User name").fill(name);
  await page.getByLabel("Password").fill(password);
  await page.keyboard.press("Enter");
}

/**
 * Waits until the tree of keys shows a key or folder with this size.
 * @param {import("playwright-core").Page} page @param {string} name @param {string} size
 */
export const sized = (page, name, size) => page.getByRole("list", { name: "Keys" }).getByRole("listitem")
  .filter({ has: page.getByRole("link", { name, exact: true }) }).getByText(size, { exact: true }).waitFor();

/** @param {import("playwright-core").Page} page @param {string} name */
export const click = (page, name) => page.getByRole("button", { name, exact: true }).click();

/** Clicks a button of the open question. @param {import("playwright-core").Page} page @param {string} name */
export const answer = (page, name) => page.getByRole("dialog").getByRole("button", { name, exact: true }).click();

/** @param {import("playwright-core").Page} page */
export const listed = page => page.getByRole("list", { name: "Keys" }).getByRole("link");
