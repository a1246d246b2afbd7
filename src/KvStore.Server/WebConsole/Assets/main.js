// The frame of the console: sign-in, navigation, the theme, and the age of the data.
import { parseAddress } from "./address.js";
import { ApiError, call, messageOf, pause } from "./api.js";
import { button, h, note, show, showNotice } from "./dom.js";
import { eventsPage } from "./events.js";
import { duration } from "./format.js";
import { indexesPage } from "./indexes.js";
import { keysPage } from "./keys.js";
import { locksPage } from "./locks.js";
import { nodePage } from "./node.js";
import { overviewPage } from "./overview.js";
import { queuesPage } from "./queues.js";
import { rangesPage } from "./ranges.js";
import { recordsPage } from "./records.js";
import { runbookPage } from "./runbook.js";
import { schedulersPage } from "./schedulers.js";
import { slowPage } from "./slow.js";
import { topPage } from "./top.js";
import { mayDiscardEdit } from "./unsaved-edit.js";
import { usersPage } from "./users.js";

/** @type {Page[]} */
const pages = [
  { path: "overview", title: "Overview", open: overviewPage, allowed: session => session.maySeeCluster },
  { path: "node", title: "Node", parent: "overview", open: nodePage, allowed: session => session.maySeeCluster },
  { path: "runbook", title: "Runbook", parent: "overview", open: runbookPage, allowed: session => session.maySeeCluster },
  { path: "top", title: "Top", open: topPage, allowed: session => session.maySeeCluster },
  { path: "slow", title: "Slow calls", open: slowPage, allowed: session => session.maySeeCluster },
  { path: "events", title: "Events", open: eventsPage, allowed: session => session.maySeeCluster },
  { path: "ranges", title: "Ranges", open: rangesPage, allowed: session => session.maySeeCluster },
  { path: "keys", title: "Keys", open: keysPage, allowed: () => true },
  { path: "records", title: "Records", parent: "keys", open: recordsPage, allowed: () => true },
  { path: "indexes", title: "Indexes", open: indexesPage, allowed: () => true },
  { path: "locks", title: "Locks", open: locksPage, allowed: () => true },
  { path: "queues", title: "Queues", open: queuesPage, allowed: () => true },
  { path: "schedulers", title: "Cron jobs", open: schedulersPage, allowed: () => true },
  { path: "users", title: "Users", open: usersPage, allowed: session => session.maySeeUsers },
];

const navigation = h("nav", { ariaLabel: "Pages" }), account = h("span", "toolbar"), age = h("span", "muted");
/** A failed call is shown until a call succeeds, and a script error until the next page is opened. */
const failure = h("div", { role: "alert" }), scriptFailure = h("div", { role: "alert" });
const content = h("main");
let leaving = new AbortController();
/** @type {number | null} */
let loadedAt = null;
/** The user whose page is shown. @type {string | null} */
let user = null;
/** Pending while the sign-in form is open. @type {Promise<void> | null} */
let signingIn = null;
let isAskingToLeave = false;

/** The address has already changed, so it is restored if the user keeps an edit. @param {HashChangeEvent} event */
async function navigate({ oldURL }) {
  if (isAskingToLeave) return;
  isAskingToLeave = true;
  const mayLeave = await mayDiscardEdit();
  isAskingToLeave = false;
  if (mayLeave) await openPage();
  else history.pushState(null, "", oldURL);
}

async function openPage() {
  leaving.abort();
  show(scriptFailure);
  const { signal } = leaving = new AbortController();
  const open = async () => {
    const session = await call("session");
    if (!signal.aborted) render(session, signal);
  };
  while (!await load(signal, open) && !signal.aborted) await (signingIn ?? pause(3000));
}

async function signOut() {
  if (!await mayDiscardEdit()) return;
  leaving.abort();
  content.replaceChildren();
  await call("sign-out").catch(error => showNotice(messageOf(error)));
  location.reload();
}

/** @param {Session} session @param {AbortSignal} signal */
function render(session, signal) {
  const { path, parameters } = parseAddress(location.hash);
  const allowed = pages.filter(each => each.allowed(session));
  const page = allowed.find(each => each.path === path) ?? allowed[0];
  user = session.user;
  document.title = `${page?.title} · KvStore`;
  show(navigation, ...allowed.filter(each => !each.parent).map(each => h("a", {
    href: `#/${each.path}`, ariaCurrent: each.path === (page?.parent ?? page?.path) ? "page" : null,
  }, each.title)));
  show(account, h("span", "muted", `${session.user ? `${session.user} on node` : "Node"} ${session.node}`),
    session.maySignOut && button("Sign out", signOut));
  content.replaceChildren();
  content.append(page?.open({
    session, signal, parameters, load: task => load(signal, task),
    async poll(milliseconds, task) {
      for (let first = true; !signal.aborted; first = false) {
        if (first || !document.hidden) await load(signal, task);
        await pause(milliseconds);
      }
    },
  }) ?? "");
}

/** @param {AbortSignal} signal @param {() => Promise<void>} task */
async function load(signal, task) {
  await signingIn;
  try {
    await task();
  } catch (error) {
    if (signal.aborted) return false;
    if (error instanceof ApiError && error.status === 401) signingIn ??= askToSignIn(error.message);
    else showError(error);
    return false;
  }
  if (signal.aborted) return true;
  loadedAt = Date.now();
  show(failure);
  showAge();
  return true;
}

/** @param {unknown} error */
function showError(error) {
  if (!(error instanceof ApiError)) console.error(error);
  show(error instanceof ApiError ? failure : scriptFailure, h("p", "banner critical", messageOf(error)));
}

/** The form is a dialog, so that an expired session does not discard an open edit. @param {string} reason */
async function askToSignIn(reason) {
  const name = h("input", { name: "name", autocomplete: "username", required: true });
  const password = h("input", { name: "password", type: "password", autocomplete: "current-password", required: true });
  const token = h("input", { name: "token", type: "password", autocomplete: "off" });
  token.oninput = () => { name.required = password.required = token.value === ""; };
  const error = h("p", { className: "muted", role: "alert" }, reason);
  const form = h("form", "sign-in", h("h2", {}, "Sign in"), h("label", {}, "User name", name),
    h("label", {}, "Password", password), h("label", {}, "Or a token of your identity provider", token),
    h("button", "primary", "Sign in"), error);
  const dialog = h("dialog", {}, form);
  dialog.onclose = () => dialog.showModal();
  document.body.append(dialog);
  dialog.showModal();
  await new Promise(resolve => form.addEventListener("submit", event => {
    event.preventDefault();
    call("sign-in", token.value ? { token: token.value } : { name: name.value, password: password.value })
      .then(resolve, refusal => show(error, messageOf(refusal)));
  }));
  dialog.remove();
  signingIn = null;
  if (user !== null && user !== (await call("session")).user) location.reload();
}

function showAge() {
  const milliseconds = Math.floor((Date.now() - (loadedAt ?? 0)) / 1000) * 1000;
  show(age, loadedAt !== null && `Updated ${milliseconds < 3000 ? "just now" : `${duration(milliseconds)} ago`}`);
}

function switchTheme() {
  const theme = document.documentElement.dataset.theme === "dark" ? "light" : "dark";
  localStorage.setItem("theme", document.documentElement.dataset.theme = theme);
}

document.documentElement.dataset.theme =
  localStorage.getItem("theme") ?? (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light");
content.append(note("Loading…"));
document.body.append(
  h("header", {}, h("h1", {}, "KvStore"), navigation, age, account, button("Theme", switchTheme)),
  scriptFailure, failure, content);
addEventListener("error", event => showError(event.error ?? event.message));
addEventListener("unhandledrejection", event => showError(event.reason));
addEventListener("hashchange", navigate);
setInterval(showAge, 1000);
await openPage();
