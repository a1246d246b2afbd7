import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { after, before, describe, test } from "node:test";
import { click, Cluster, listed, signIn, sized } from "./cluster.js";
import { issuer, requestToken, startProvider } from "./provider.js";
import { startProxy } from "./proxy.js";

/** @type {Cluster} */
let cluster;

/** @param {import("playwright-core").Page} page @param {string} token */
async function signInWithToken(page, token) {
  await page.getByLabel("Or a token").fill(token);
  await page.keyboard.press("Enter");
}

describe("a cluster without users behind a proxy", () => {
  before(async () => {
    cluster = await Cluster.start(["--nodes", "1"], { KVSTORE_ConsoleRemoteKeys: "false" });
    await cluster.kvctl("put", "plan", "secret");
  });
  after(() => cluster.stop());

  test("a request that looks local gets no value", async context => {
    const proxy = await startProxy(cluster.origin, false);
    context.after(proxy.stop);
    const response = await fetch(`${proxy.origin}/console/api/key`, {
      method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ key: btoa("plan") }),
    });
    assert.equal(response.status, 403);
    assert.match(await response.text(), /ConsoleRemoteKeys/);
  });

  test("a browser sees the overview, and keys only with the setting of kvctl local", async context => {
    const proxy = await startProxy(cluster.origin, true), page = await cluster.browser.newPage();
    context.after(proxy.stop);
    page.setDefaultTimeout(90_000);
    await page.goto(proxy.origin);
    await page.getByRole("link", { name: "Node 1" }).first().waitFor();
    await page.goto(`${proxy.origin}/#/keys?key=plan`);
    await page.getByText("only if the setting ConsoleRemoteKeys is true").waitFor();

    // The node ignores an empty variable, and reads its configuration file.
    Object.assign(cluster.options.env, { KVSTORE_ConsoleRemoteKeys: "" });
    await cluster.kvctl("local", "restart", "1");
    await page.reload();
    await page.getByLabel("Value").getByText("secret").waitFor();
    await page.close();
  });
});

describe("a cluster with TLS", () => {
  before(async () => { cluster = await Cluster.start(["--secure", "--nodes", "1"]); });
  after(() => cluster.stop());

  test("without users, a browser needs a certificate", async () => {
    const page = await cluster.open("keys");
    await page.getByText("a client certificate is required").waitFor();
    await page.close();
  });

  test("a user who is limited to app/ sees nothing else", async () => {
    await cluster.kvctl("user", "init", "kvctl");
    await cluster.kvctl("role", "add", "app");
    await cluster.kvctl("role", "grant", "app", "read", "--prefix", "app/");
    await cluster.run(["user", "add", "ann", "--role", "app", "--with-password"], "open sesame\n");
    await cluster.import([["app/colour", "blue"], ["apple", "hidden"], ["secret/plan", "hidden"]]);
    const holder = cluster.background("elect", "secret", "hidden");
    try {
      await once(holder.stdout, "data");
      const page = await cluster.open("overview");
      await signIn(page, "ann", "wrong password");
      await page.getByRole("alert").getByText(/password/).waitFor();
      await signIn(page, "ann", "open sesame");
      await listed(page).waitFor();
      assert.deepEqual(await listed(page).allTextContents(), ["app/"]);
      assert.deepEqual(await page.getByRole("navigation", { name: "Pages" }).getByRole("link").allTextContents(),
        ["Keys", "Indexes", "Locks", "Queues", "Cron jobs"]);

      await page.getByRole("link", { name: "Table" }).click();
      await page.getByRole("row", { name: "app/colour blue" }).waitFor();
      assert.equal(await page.getByRole("row").count(), 2);

      await page.goto(`${cluster.origin}/#/keys?prefix=app/&key=app/colour`);
      await click(page, "Edit");
      await click(page, "Save");
      await page.getByText("user ann may not write").waitFor();
      await page.goto(`${cluster.origin}/#/keys?prefix=secret/&key=secret/plan`);
      await page.getByText("user ann may not read").waitFor();
      await page.goto(`${cluster.origin}/#/locks`);
      await page.getByText("No lock is held.").waitFor();
      const statuses = await page.evaluate(names => Promise.all(names.map(async name =>
        (await fetch(`/console/api/${name}`, { method: "POST", headers: { "Content-Type": "application/json" }, body: "{}" })).status)),
      ["overview", "charts", "ranges", "users", "count", "top", "slow", "events", "inspect"]);
      assert.deepEqual(new Set(statuses), new Set([403]));
      assert.equal(await page.evaluate(() => document.cookie), "");

      await click(page, "Sign out");
      await page.getByLabel("Password").waitFor();
      await page.close();
    } finally {
      holder.kill();
    }
  });

  test("the size of a folder counts only the keys that the user may read", async () => {
    await cluster.kvctl("cluster", "balance", "--pause");
    await cluster.kvctl("role", "add", "acme");
    await cluster.kvctl("role", "grant", "acme", "read", "--prefix", "org/acme/");
    await cluster.run(["user", "add", "acme", "--role", "acme", "--with-password"], "open sesame\n");
    await cluster.import(["acme/users/1", "acmes/users/1", "zeta/users/1"].map(key => [`org/${key}`, '{"login":"ann"}']));
    await cluster.kvctl("index", "create", "org/", "login", "--per-tenant", "--subprefix", "users/", "--field", "/login");
    await cluster.kvctl("index", "create", "org/", "global", "--field", "/login");
    const page = await cluster.open("keys");
    await signIn(page, "acme", "open sesame");
    await sized(page, "org/", "67 B");
    await page.getByText("1 key, 67 B including 36 B of index entries").waitFor();
    const other = await page.evaluate(async () => (await fetch("/console/api/key-sizes", {
      method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ key: btoa("org/zeta/") }),
    })).json());
    assert.deepEqual(other, { total: null, items: [], missing: [] });
    await page.close();
  });

  test("a token of an OpenID provider signs in, also after the provider has rotated its key and failed", async () => {
    /** @param {string} token @param {string[]} words */
    const withToken = async (token, ...words) => {
      await writeFile(`${cluster.directory}/token`, token);
      return cluster.kvctl("--token-file", "token", ...words);
    };
    let provider = await startProvider("first");
    try {
      await cluster.kvctl("issuer", "trust", "sso", "--url", issuer, "--audience", "urn:kvstore");
      await cluster.kvctl("issuer", "grant", "sso", "app", "--claim", "sub=shop", "--claim", "scope=read");
      assert.match(await cluster.kvctl("issuer", "list"), /discovery\s+app\s+scope=read sub=shop/);
      await once(provider.close(), "close");
      provider = await startProvider("second");
      const token = await requestToken("urn:kvstore", "write read");
      assert.equal(await withToken(token, "get", "app/colour"), "blue");
      await assert.rejects(withToken(await requestToken("urn:other", "read"), "get", "app/colour"),
        { code: 8, stderr: /not issued for the audience 'urn:kvstore'/ });
      await once(provider.close(), "close");
      await cluster.kvctl("local", "restart", "1");

      const page = await cluster.open("keys");
      await signInWithToken(page, token);
      await page.getByText("sso:shop on node 1").waitFor();
      await listed(page).waitFor();
      assert.deepEqual(await listed(page).allTextContents(), ["app/"]);
      await page.close();
    } finally {
      provider.close();
    }
  });

  test("a sign-out ends a token's session for a copy of the cookie, and the token signs in again", async context => {
    const provider = await startProvider("third");
    context.after(() => once(provider.close(), "close"));
    await cluster.kvctl("issuer", "trust", "sso", "--url", issuer, "--audience", "urn:kvstore");
    const token = await requestToken("urn:kvstore", "read"), page = await cluster.open("keys");
    await signInWithToken(page, token);
    await listed(page).waitFor();
    const storageState = await page.context().storageState();
    assert.ok(storageState.cookies.every(cookie => !cookie.value.includes(token)));
    const copy = await cluster.open("keys?live=1", { storageState });
    await copy.locator(".changes[aria-live]").waitFor({ state: "attached" });

    await click(page, "Sign out");
    await copy.getByText("the user has signed out").waitFor();
    await signInWithToken(page, token);
    await listed(page).waitFor();
    await Promise.all([page.close(), copy.close()]);
  });

  test("an expired session asks for a sign-in, and keeps the open edit", async context => {
    const provider = await startProvider("fourth");
    context.after(() => once(provider.close(), "close"));
    await cluster.kvctl("issuer", "trust", "sso", "--url", issuer, "--audience", "urn:kvstore");
    await cluster.kvctl("issuer", "grant", "sso", "admin", "--claim", "scope=write");
    const lasting = await requestToken("urn:kvstore", "write");
    const page = await cluster.open("keys?prefix=app/");
    await signInWithToken(page, lasting);
    await click(page, "New key");
    await page.getByRole("textbox", { name: "Key" }).fill("app/size");
    await page.getByLabel("Value").fill("large");

    // A brief session replaces the first one only now, so that a slow machine has time for the edit.
    const statuses = await page.evaluate(async token => {
      const post = (/** @type {string} */ name, /** @type {object} */ query) => fetch(`/console/api/${name}`,
        { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(query) });
      const signedIn = await post("sign-in", { token }), watch = await post("follow", {});
      // The watch ends when the session expires.
      await watch.text();
      return [signedIn.status, watch.status];
    }, await requestToken("urn:kvstore", "write brief"));
    assert.deepEqual(statuses, [204, 200]);
    await click(page, "Save");
    await page.getByRole("dialog").getByText("the token has expired").waitFor();

    await signInWithToken(page, lasting);
    await click(page, "Save");
    await listed(page).getByText("size").waitFor();
    assert.equal(await cluster.kvctl("get", "app/size"), "large");
    await page.close();
  });

  test("a client certificate signs in without a form", async () => {
    await cluster.kvctl("cert", "create", "client", "ann", "--directory", ".kvstore/certs");
    const files = `${cluster.directory}/.kvstore/certs/client-ann`;
    const page = await cluster.open("keys",
      { clientCertificates: [{ origin: cluster.origin, certPath: `${files}.crt`, keyPath: `${files}.key` }] });
    await page.getByText("ann on node 1").waitFor();
    await listed(page).waitFor();
    assert.deepEqual(await listed(page).allTextContents(), ["app/"]);
    assert.equal(await page.getByRole("button", { name: /^Sign (in|out)$/ }).count(), 0);
    await page.close();
  });

  test("kvctl revokes a certificate", async () => {
    const certificate = ".kvstore/certs/client-ann.crt";
    await cluster.kvctl("cert", "revoke", certificate);
    assert.match(await cluster.kvctl("cert", "revocations"), /client\s+ann\s+[0-9a-f]{64}/);
    await assert.rejects(cluster.kvctl("--cert", certificate, "get", "app/colour"),
      { code: 8, stderr: /does not accept the client's certificate/ });
    await cluster.kvctl("cert", "unrevoke", certificate);
    assert.equal(await cluster.kvctl("--cert", certificate, "get", "app/colour"), "blue");
  });
});
