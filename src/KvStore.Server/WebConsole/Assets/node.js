import { addressOf } from "./address.js";
import { call } from "./api.js";
import { chartCard, healthChip, missingBanner, nodeLink, problemsBanner, roleChip, timeCell } from "./cells.js";
import { bar, button, card, h, note, show, table, tabs } from "./dom.js";
import { eventsTable } from "./events.js";
import { count, duration, size, visible } from "./format.js";

const eventsShown = 10;

/** @param {View} view */
export function nodePage(view) {
  const id = view.parameters.get("id") ?? `${view.session.node}`;
  const heading = h("div", "toolbar"), problems = h("div", { role: "status" }), charts = h("div", "charts");
  const cards = h("div", "thirds"), events = h("div", "stack"), inspection = h("div", "stack");
  if (!/^\d+$/.test(id)) return note(`The cluster has no node ${visible(id)}.`);

  /** This is not refreshed periodically, because the audit log records every inspection. */
  const inspect = () => view.load(async () => {
    const { settings, log } = await call("inspect", { node: id });
    show(inspection, h("div", {}, button("Reload settings and log", inspect)), h("div", "columns",
      card("Recent log", h("div", { className: "scrolling", tabIndex: 0 }, table(["Time", "Line"],
        log.map(line => [timeCell(line.time), h("code", "lines", visible(line.text, "\n"))])))),
      card("Settings", h("div", { className: "scrolling", tabIndex: 0 }, table(["Name", "Value"],
        settings.map(({ name, value }) => [name, h("code", {}, visible(value))]))))));
  });

  view.poll(2000, async () => {
    const overview = await call("overview"), node = overview.nodes.find(each => `${each.id}` === id);
    const own = overview.problems.filter(problem => node && problem.nodes.includes(node.id));
    show(heading, tabs("Node", overview.nodes.map(each =>
      [`Node ${each.id}`, addressOf("node", { id: each.id }), each === node])));
    show(problems, own.length > 0 && problemsBanner(own), !node && note(`The cluster has no node ${id}.`));
    show(cards, ...node ? [factsCard(node), memoryCard(node), replicasCard(node, overview.groups)] : []);
    charts.hidden = events.hidden = inspection.hidden = !node;
  });
  view.poll(5000, async () => show(charts, ...(await call("charts", { node: id })).map(chartCard)));
  view.poll(5000, async () => {
    const list = await call("events", { node: id });
    show(events, missingBanner(list.missing.filter(missing => `${missing.node}` !== id)),
      card("Recent events", eventsTable(list.events.slice(0, eventsShown)), list.events.length > eventsShown
        && h("a", { href: addressOf("events", { node: id }) }, "All events of this node")));
  });
  if (!view.session.whyKeysAreHidden) show(inspection, h("div", {}, button("Show settings and log", inspect)));
  return h("div", "stack", heading, problems, charts, cards, events, inspection);
}

/** @param {NodeInfo} node */
function factsCard(node) {
  /** @type {[string, Child][]} */
  const facts = [
    ["Status", healthChip(node)], ["Address", visible(node.address)],
    ["Location", visible([node.region, node.zone].filter(Boolean).join(" / ")) || "–"],
    ["Release", node.version ?? "–"], ["Uptime", duration(node.uptimeMs)], ["Free disk", size(node.diskFreeBytes)],
    ["Round trips", node.roundTrips.length === 0 ? "–" : h("div", {}, ...node.roundTrips.map(trip =>
      h("div", {}, `${trip.ms.toFixed(1)} ms to `, nodeLink(trip.node))))],
  ];
  return card(`Node ${node.id}`, h("dl", {}, ...facts.flatMap(([name, value]) => [h("dt", {}, name), h("dd", {}, value)])));
}

/** @param {NodeInfo} node */
function memoryCard({ memory }) {
  if (!memory) return card("Memory", note("The node has not reported its memory."));
  const { usedBytes, limitBytes, level, uses } = memory;
  return card("Memory", h("p", "figure", `${size(usedBytes)} of ${size(limitBytes)}`),
    bar([[["good", "warning"][level] ?? "critical", usedBytes / limitBytes]]),
    table(["Use", "", ">Estimate"], uses.map(({ name, bytes }) =>
      [name, bar([["accent", bytes / usedBytes]]), size(bytes)])));
}

/** @param {NodeInfo} node @param {Group[]} groups */
function replicasCard(node, groups) {
  const rows = groups.flatMap(group => group.replicas.filter(replica => replica.node === node.id).map(({ role, lag }) =>
    [`${group.id}`, roleChip(role, role), count(lag), count(group.keys)]));
  return card("Replicas",
    rows.length === 0 ? note("The node has no replicas.") : table(["Group", "Role", ">Lag in entries", ">Keys"], rows));
}
