// The key browser: one level of the tree on the left, and the selected key on the right.
import { addressOf, addressOfKey, folderOf } from "./address.js";
import { call, follow, pause } from "./api.js";
import { goToBox, keyspaceChooser, keyspaceOf, prefixPath, viewTabs } from "./cells.js";
import { button, card, confirmAction, h, note, show } from "./dom.js";
import { count, readable, visible } from "./format.js";
import { KeyPanel } from "./key-panel.js";
import { KeySizes } from "./key-sizes.js";
import { tupleOf } from "./tuple.js";
import { mayDiscardEdit } from "./unsaved-edit.js";

const changesShown = 12;

/** @param {View} view */
export function keysPage(view) {
  const { session, parameters } = view;
  if (session.whyKeysAreHidden) return card("Keys", note(session.whyKeysAreHidden));
  const keyspace = keyspaceOf(view);
  const prefix = parameters.get("prefix") ?? "", isLive = parameters.has("live");
  const query = { keyspace, key: btoa(prefix) }, pageQuery = { ...query, from: btoa(parameters.get("from") ?? "") };

  /** @param {Record<string, string>} changes An empty value removes the parameter. */
  const link = changes => addressOf("keys", { ...Object.fromEntries(parameters), ...changes });
  /** @param {string} folder */
  const folderLink = folder => link({ prefix: folder, from: "", key: "" });

  const list = h("ul", { className: "tree", ariaLabel: "Keys" }), pager = h("div", "toolbar");
  const changes = h("ul", { className: "changes", ariaLabel: "Changes" });
  const outcome = h("div", { role: "status" });
  const panel = new KeyPanel(view, keyspace, key => select(key));
  const sizes = new KeySizes(list, pageQuery, view.signal);
  let isStale = false;

  /** Selects a key without opening the page again, which would move the keyboard focus. @param {string} key */
  async function select(key) {
    if (view.signal.aborted) return;
    history.pushState(null, "", link({ key }));
    parameters.set("key", key);
    await refresh();
  }

  /** Opening the key that is already selected leaves its editor alone. @param {string} key */
  async function choose(key) {
    if (key === parameters.get("key") || await mayDiscardEdit()) await select(key);
  }

  async function createKey() {
    if (await mayDiscardEdit()) panel.create(prefix);
  }

  const refresh = () => view.load(async () => {
    const selected = parameters.get("key") ?? "";
    const [page] = await Promise.all([call("keys", pageQuery), panel.open(selected)]);
    show(list, page.items.length === 0 && h("li", "muted", "There are no keys here."),
      ...page.items.map(item => h("li", {}, itemLink(atob(item.key), item.isFolder), sizes.cellOf(item.key))));
    for (const item of list.querySelectorAll("a"))
      item.toggleAttribute("data-selected", item.hash === link({ key: selected }));
    show(pager, parameters.has("from") && h("a", { href: link({ from: "" }) }, "First page"),
      page.next !== null && h("a", { href: link({ from: atob(page.next) }) }, "Next page"));
    sizes.refresh();
  });

  /** @param {string} key @param {boolean} isFolder */
  function itemLink(key, isFolder) {
    const name = tupleOf(key)?.values ?? (readable(key.slice(folderOf(prefix).length)) || "(the prefix itself)");
    if (isFolder) return h("a", { href: folderLink(key), className: "folder" }, name);
    return h("a", { href: link({ key }), onclick: event => (event.preventDefault(), choose(key)) }, name);
  }

  /** Opens the key with this name, or else the keys that start with it. */
  const goTo = (/** @type {string} */ name) => view.load(async () => {
    const [first] = name === folderOf(name) ? [] : (await call("keys", { keyspace, key: btoa(name) })).items;
    if (!view.signal.aborted)
      location.hash = first && atob(first.key) === name ? addressOfKey(keyspace, name) : folderLink(name);
  });

  const deletePrefix = () => view.load(async () => {
    show(outcome);
    let deletion = { isDeleted: false, keys: await call("count", query) }, warning = "";
    while (!deletion.isDeleted) {
      if (!await confirmAction(`${warning}Delete ${describeKeys(deletion.keys)}?`, "Delete", view.signal)) return;
      deletion = await call("delete-prefix", { ...query, count: deletion.keys });
      warning = "The keys have changed, so nothing was deleted. ";
    }
    show(outcome, note(`Deleted ${describeKeys(deletion.keys)}.`));
    await refresh();
  });

  /** @param {number} keys */
  const describeKeys = keys =>
    `${count(keys)} ${keys === 1 ? "key" : "keys"} under ${readable(prefix)} in the keyspace ${visible(keyspace)}`;

  /** Refreshes the page after changes, one refresh at a time and at most twice per second. */
  async function refreshWhileStale() {
    while (!view.signal.aborted) {
      if (isStale) {
        isStale = false;
        if (!await refresh()) isStale = true;
      }
      await pause(500);
    }
  }

  /** Keeps a watch open while the tab is visible. A browser has only six connections for all tabs of a node. */
  async function followPrefix() {
    while (!view.signal.aborted) {
      const hidden = new AbortController();
      document.addEventListener("visibilitychange", () => hidden.abort(), { signal: hidden.signal });
      if (!document.hidden)
        await view.load(() => follow(query, AbortSignal.any([view.signal, hidden.signal]), showChanges)
          .catch(error => hidden.signal.aborted ? undefined : Promise.reject(error)));
      hidden.abort();
      changes.ariaLive = null;
      await pause(1000);
    }
  }

  /** The first report of a watch also causes a refresh, which covers the time without a watch. @param {Change[]} reported */
  function showChanges(reported) {
    if (reported.length > 0 || !changes.ariaLive) isStale = true;
    changes.ariaLive = "polite";
    for (const change of reported.slice(-changesShown))
      changes.prepend(h("li", {},
        h("span", `chip ${change.isDelete ? "critical" : "good"}`, change.isDelete ? "delete" : "put"),
        ` ${readable(atob(change.key))} `, h("span", "muted", `revision ${change.revision}`)));
    while (changes.children.length > changesShown) changes.lastChild?.remove();
  }

  const liveBox = h("input", { type: "checkbox", checked: isLive });
  liveBox.onchange = () => {
    location.hash = link({ live: isLive ? "" : "1" });
    // This page remains if the user keeps an edit.
    liveBox.checked = isLive;
  };

  refresh();
  if (isLive) Promise.all([followPrefix(), refreshWhileStale()]);
  return h("div", "stack",
    h("div", "toolbar", keyspaceChooser(session, keyspace, "keys"), prefixPath(prefix, folderLink),
      goToBox("Go to a key or prefix", goTo), viewTabs("keys", keyspace, prefix),
      h("label", {}, liveBox, " Follow live"),
      session.whyReadOnly ? h("span", { className: "chip", title: session.whyReadOnly }, "read-only")
        : button("New key", createKey),
      !session.whyReadOnly && prefix.endsWith("/") && button("Delete prefix", deletePrefix, "danger")),
    h("div", "browser", h("section", "card", outcome, list, sizes.summary, pager),
      h("div", "stack", panel.element, isLive && card("Changes", changes))));
}
