import { addressOf } from "./address.js";
import { call } from "./api.js";
import { missingBanner, nodeLink, timeCell } from "./cells.js";
import { card, h, note, show, table, tabs } from "./dom.js";
import { count, visible } from "./format.js";

const kinds = {
  "": "All", election: "Elections", move: "Moves", membership: "Membership", repair: "Repairs", stall: "Stalls",
  node: "Nodes", network: "Network",
};

/** @param {View} view */
export function eventsPage(view) {
  const kind = Object.keys(kinds).find(name => name === view.parameters.get("kind")) ?? "";
  const node = view.parameters.get("node")?.match(/^\d+$/)?.[0] ?? "";
  const list = h("div", "stack");
  view.poll(5000, async () => {
    const { events, omitted, missing } = await call("events", { kind: kind || undefined, node: node || undefined });
    show(list, missingBanner(missing), card(node ? `Events of node ${node}` : "Events", eventsTable(events),
      omitted > 0 && note(`${count(omitted)} older events are not shown. Run kvctl events to list them.`)));
  });
  return h("div", "stack", h("div", "toolbar",
    tabs("Kind", Object.entries(kinds).map(([name, title]) =>
      [title, addressOf("events", { kind: name, node }), name === kind])),
    node && h("a", { href: addressOf("events", { kind }) }, "Show all nodes")), list);
}

/** @param {ClusterEvent[]} events */
export const eventsTable = events => events.length === 0 ? note("There are no such events.") : table(
  ["Time", "Kind", "Node", "Group", "Event"], events.map(({ time, kind, node, group, message }) => [
    timeCell(time), h("span", `chip ${{ election: "accent", repair: "critical", stall: "warning" }[kind] ?? ""}`, kind),
    node === null ? "–" : nodeLink(node), `${group ?? "–"}`, h("span", "message", visible(message)),
  ]));
