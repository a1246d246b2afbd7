// Takes screenshots of every page in both themes. The cluster is under load, and is first healthy and then degraded.
// usage: screenshots.js DIRECTORY WARM_UP_SECONDS
import { setTimeout } from "node:timers/promises";
import { Cluster, signIn } from "./cluster.js";

const [directory, warmUp] = process.argv.slice(2);
const views = {
  overview: "overview", ranges: "ranges", keys: "keys?prefix=config/&key=config/shop&live=1", locks: "locks",
  users: "users", top: "top", slow: "slow", events: "events", node: "node?id=3",
};
const cluster = await Cluster.start(["--secure"]);
/** @type {import("node:child_process").ChildProcess[]} */
const commands = [];
try {
  await cluster.kvctl("user", "init", "kvctl");
  await cluster.kvctl("role", "add", "shop");
  await cluster.kvctl("role", "grant", "shop", "readwrite", "--prefix", "order/");
  await cluster.kvctl("user", "add", "shop", "--role", "shop");
  await cluster.run(["user", "add", "operator", "--role", "admin", "--with-password"], "open sesame\n");
  await cluster.import(Array.from({ length: 20_000 }, (_, n) => [`${n % 3 ? "order" : "user"}/${n}`, "x".repeat(200)]));
  await cluster.import([["config/flags/checkout", "on"], ["config/motto", "Fresh every day"]]);
  for (const currency of ["EUR", "CHF"])
    await cluster.kvctl("put", "config/shop", JSON.stringify({ currency, countries: ["CH", "DE"], open: true }));
  commands.push(cluster.background("elect", "scheduler", "worker-1"), cluster.background("elect", "scheduler", "worker-2"),
    cluster.background("backup", "run", "backups"),
    cluster.background("bench", "put", "--operations", "100000000", "--callers", "1", "--keys", "1"));
  await setTimeout(Number(warmUp) * 1000);
  await capture("healthy");
  await cluster.kvctl("local", "kill", "3");
  await capture("degraded");
} finally {
  for (const command of commands) command.kill();
  await cluster.stop();
}

/** @param {string} state */
async function capture(state) {
  const page = await cluster.open("users");
  await signIn(page, "operator", "open sesame");
  await page.getByRole("navigation", { name: "Pages" }).getByRole("link").first().waitFor();
  for (const [name, view] of Object.entries(views)) {
    await page.goto(`${cluster.origin}/#/${view}`);
    await setTimeout(3000);
    for (const theme of ["light", "dark"]) {
      await page.screenshot({ path: `${directory}/${name}-${state}-${theme}.png`, fullPage: true });
      await page.getByRole("button", { name: "Theme" }).click();
    }
  }
  await page.close();
}
