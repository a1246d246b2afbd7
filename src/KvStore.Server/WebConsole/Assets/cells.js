// The elements that several pages share.
import { addressOf, addressOfKey, parseAddress } from "./address.js";
import { h, tabs } from "./dom.js";
import { readable, toBinary, visible } from "./format.js";

/** @param {number} id */
export const nodeLink = id =>
  h("a", { href: addressOf("node", { id }), className: `dot colour-${id % 6}`, ariaLabel: `Node ${id}` }, `${id}`);

/** @param {NodeInfo} node */
export const healthChip = ({ health, state }) =>
  h("span", `chip ${health === "ready" ? "good" : toneOf(health)}`,
    state === "active" ? health : `${health}, ${state}`);

/** @param {string} role @param {string} text */
export const roleChip = (role, text) =>
  h("span", `chip ${{ leader: "accent", follower: "" }[role] ?? toneOf(role)}`, text);

/** @param {Problem[]} problems The critical ones come first. */
export const problemsBanner = problems =>
  h("div", `banner ${problems[0]?.isCritical ? "critical" : "warning"}`, ...problems.map(problem =>
    h("div", "problem",
      h("p", {}, h("strong", {}, visible(problem.text)), " ", ...withCode(`${problem.evidence} ${problem.effect}`)),
      h("p", {}, ...withCode(`${problem.remedy} Next: \`${problem.command}\``), " ", problem.runbook !== null
        && h("a", { href: addressOf("runbook", { name: problem.runbook }) }, `Runbook: ${problem.runbook}`)))));

/** @param {string} text Commands and settings are enclosed in backticks. */
const withCode = text => visible(text).split("`").map((part, index) => index % 2 ? h("code", {}, part) : part);

/** @param {string} health */
const toneOf = health => ["down", "frozen", "unreachable"].includes(health) ? "critical" : "warning";

/**
 * Returns the keyspace of the address, or else the one that was used last. It is added to the address, so that the
 * page stays in its keyspace when another tab chooses a different one.
 * @param {View} view
 */
export function keyspaceOf({ session: { keyspaces }, parameters }) {
  const keyspace = parameters.get("keyspace")
    ?? keyspaces.find(name => name === localStorage.getItem("keyspace")) ?? keyspaces[0] ?? "default";
  if (keyspaces.includes(keyspace)) localStorage.setItem("keyspace", keyspace);
  parameters.set("keyspace", keyspace);
  history.replaceState(null, "", addressOf(parseAddress(location.hash).path, Object.fromEntries(parameters)));
  return keyspace;
}

/** Switches between the two views of a prefix. @param {string} path @param {string} keyspace @param {string} prefix */
export const viewTabs = (path, keyspace, prefix) => tabs("View", [
  ["Tree", addressOf("keys", { keyspace, prefix }), path === "keys"],
  ["Table", addressOf("records", { keyspace, prefix }), path === "records"],
]);

/** Bytes are typed as they are shown: \xff. @param {string} label @param {(binary: string) => unknown} goTo */
export function goToBox(label, goTo) {
  const box = h("input", { type: "search", placeholder: label, ariaLabel: label, spellcheck: false });
  const typed = () =>
    toBinary(box.value).replace(/\\x([0-9a-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16)));
  return h("form", { role: "search", onsubmit: event => (event.preventDefault(), goTo(typed())) }, box);
}

/** @param {Session} session @param {string} keyspace @param {string} path The page to open in another keyspace. */
export function keyspaceChooser(session, keyspace, path) {
  // The chooser always shows the keyspace in which this page acts, also while the next page is not open yet.
  const chooser = h("select", { ariaLabel: "Keyspace" }, ...[...new Set([...session.keyspaces, keyspace])]
    .map(name => h("option", { value: name, selected: name === keyspace }, visible(name))));
  chooser.onchange = () => {
    location.hash = addressOf(path, { keyspace: chooser.value });
    chooser.value = keyspace;
  };
  return chooser;
}

/** Asks for an application's key prefix. @param {string} prefix @param {(prefix: string) => string} addressFor */
export function prefixBox(prefix, addressFor) {
  const box = h("input", {
    type: "search", value: prefix, placeholder: "Key prefix of the application", ariaLabel: "Key prefix",
  });
  return h("form", { onsubmit: event => (event.preventDefault(), location.hash = addressFor(box.value)) }, box);
}

/** Shows the start of a job's payload. @param {Base64} payload */
export function payloadCell(payload) {
  const binary = atob(payload), bytesShown = 200;
  return h("code", "lines", readable(binary.slice(0, bytesShown)), binary.length > bytesShown && "…");
}

/** @param {MissingNode[]} missing */
export const missingBanner = missing => missing.length > 0 && h("div", "banner warning", ...missing.map(
  ({ node, detail }) => h("p", {}, h("strong", {}, `Node ${node} is not included:`), ` ${visible(detail)}`)));

/** @param {Chart} chart */
export const chartCard = ({ title, summary, svg }) => h("section", "card", h("h2", {}, title), h("p", "figure", summary),
  h("img", { src: `data:image/svg+xml,${encodeURIComponent(svg)}`, alt: `${title} during the last 15 minutes` }));

/**
 * Shows a key or a prefix of a report, with its keyspace unless that is the default one.
 * @param {ReportedKey} reported @param {string} whenEmpty @param {(keyspace: string, key: string) => string} addressFor
 */
export function keyCell({ keyspace, key, isTruncated }, whenEmpty = "–", addressFor = addressOfKey) {
  const binary = atob(key ?? "");
  const name = key === null ? h("span", { className: "chip", title: "You may not read this." }, "hidden")
    : binary === "" ? h("span", "muted", whenEmpty)
      : isTruncated || keyspace === "system" ? h("code", {}, readable(binary) + (isTruncated ? "…" : ""))
        : h("a", { href: addressFor(keyspace, binary) }, h("code", {}, readable(binary)));
  return h("span", {}, name, keyspace !== "" && keyspace !== "default" && h("span", "muted", ` in ${visible(keyspace)}`));
}

/** @param {string | null} user @param {string | null} client */
export const callerOf = (user, client) => visible([user, client].filter(Boolean).join("@")) || "unknown";

/** Shows local time, with the date unless it is today. The tooltip has UTC, as in the log. @param {string} text */
export function timeCell(text) {
  const time = new Date(text), isToday = time.toDateString() === new Date().toDateString();
  return h("time", { title: time.toISOString() }, time.toLocaleString("en", {
    ...isToday ? {} : { month: "short", day: "numeric" },
    hour: "2-digit", minute: "2-digit", second: "2-digit", fractionalSecondDigits: 3, hourCycle: "h23",
  }));
}

/** Each segment links to its prefix. @param {string} prefix @param {(prefix: string) => string} addressFor */
export function prefixPath(prefix, addressFor) {
  const folders = prefix.match(/[^/]*\/|[^/]+$/g) ?? [];
  return h("nav", { className: "path", ariaLabel: "Prefix" }, h("a", { href: addressFor("") }, "All keys"),
    ...folders.map((name, index) => h("a", { href: addressFor(folders.slice(0, index + 1).join("")) }, readable(name))));
}
