// A local cluster of real processes, and a browser for its console.
import { execFile, spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { chromium } from "playwright-core";

const program = process.env.KVCTL ?? "kvctl";

export class Cluster {
  /** @param {string} directory @param {import("playwright-core").Browser} browser @param {boolean} isSecure */
  constructor(directory, browser, isSecure) {
    this.directory = directory;
    this.browser = browser;
    this.origin = `${isSecure ? "https" : "http"}://127.0.0.1:7301`;
    this.options = { cwd: directory, env: { ...process.env, KVSTORE_ConsoleWrites: `${!isSecure}` } };
  }

  /** @param {string[]} options Options of kvctl local up. */
  static async start(...options) {
    const browser = await chromium.launch({ executablePath: process.env.CHROMIUM });
    const cluster = new Cluster(await mkdtemp(join(tmpdir(), "console-")), browser, options.includes("--secure"));
    await cluster.kvctl("local", "up", ...options).catch(async error => {
      await cluster.stop();
      throw error;
    });
    return cluster;
  }

  /** @param {string[]} words */
  async kvctl(...words) {
    return (await this.run(words, "")).trim();
  }

  /** @param {string[]} words @param {string} input */
  async run(words, input) {
    const running = promisify(execFile)(program, ["--timeout", "60s", ...words], this.options);
    // Even an empty write fails if the command has already exited.
    if (input === "") running.child.stdin?.destroy();
    else running.child.stdin?.end(input);
    return (await running).stdout;
  }

  /** Starts a command that runs until it is killed. @param {string[]} words */
  background(...words) {
    return spawn(program, words, { ...this.options, stdio: ["ignore", "pipe", "ignore"] });
  }

  /** @param {[string, string][]} entries */
  async import(entries) {
    await this.run(["import"], entries.map(([key, value]) => JSON.stringify({ key, value }) + "\n").join(""));
  }

  /** @param {string} view @param {import("playwright-core").BrowserContextOptions} options */
  async open(view, options = {}) {
    const page = await this.browser.newPage({ ignoreHTTPSErrors: true, viewport: { width: 1280, height: 760 }, ...options });
    // The limit only ends a test that hangs.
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
