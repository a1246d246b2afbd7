// The elements that several pages share.
import { addressOf, addressOfKey } from "./address.js";
import { h } from "./dom.js";
import { readable, visible } from "./format.js";

/** @param {number} id */
export const nodeLink = id =>
  h("a", { href: addressOf("node", { id }), className: `dot colour-${id % 6}`, ariaLabel: `Node ${id}` }, `${id}`);

/** @param {NodeInfo} node */
export const healthChip = ({ health, state }) =>
  h("span", `chip ${{ ready: "good", down: "critical" }[health] ?? "warning"}`,
    state === "active" ? health : `${health}, ${state}`);

/** @param {string} role @param {string} text */
export const roleChip = (role, text) =>
  h("span", `chip ${{ leader: "accent", follower: "", down: "critical" }[role] ?? "warning"}`, text);

/** @param {Problem[]} problems The critical ones come first. */
export const problemsBanner = problems =>
  h("div", `banner ${problems[0]?.isCritical ? "critical" : "warning"}`, ...problems.map(problem =>
    h("p", {}, h("strong", {}, visible(problem.text)), " ",
      ...problem.remedy.split("`").map((part, index) => index % 2 ? h("code", {}, part) : part),
      " ", h("a", { href: addressOf("runbook", { name: problem.runbook }) }, `Runbook: ${problem.runbook}`))));

/** @param {Session} session @param {string} keyspace @param {string} path The page to open in another keyspace. */
export function keyspaceChooser(session, keyspace, path) {
  const chooser = h("select", { ariaLabel: "Keyspace" },
    ...session.keyspaces.map(name => h("option", { value: name, selected: name === keyspace }, visible(name))));
  chooser.onchange = () => location.hash = addressOf(path, { keyspace: chooser.value });
  return chooser;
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
