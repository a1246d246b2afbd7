import { call } from "./api.js";
import { card, h, note, show, table } from "./dom.js";
import { bounds, count, size, visible } from "./format.js";

/** The load at which a range gets the strongest colour, unless another range is busier. */
const hotLoadMin = 100;

/** @param {View} view */
export function rangesPage(view) {
  const page = h("div", "stack");
  view.poll(2000, async () => {
    const ranges = await call("ranges");
    const hottest = Math.max(hotLoadMin, ...ranges.map(range => range.operationsPerSecond ?? 0));
    show(page, note("The width of a range shows its size, and its colour shows its load. A striped range is moving."),
      ...[...Map.groupBy(ranges, range => range.keyspace)].map(([name, own]) => keyspaceCard(name, own, hottest)));
  });
  return page;
}

/** @param {string} name @param {RangeInfo[]} ranges @param {number} hottest */
function keyspaceCard(name, ranges, hottest) {
  const bytes = ranges.reduce((sum, range) => sum + (range.bytes ?? 0), 0);
  return card(`${visible(name)} · ${size(bytes)}`,
    h("div", "strip", ...ranges.map(range => segment(range, bytes, hottest))),
    table(["Range", "Bounds", "Group", "Leader", ">Keys", ">Size", ">Requests per second"], ranges.map(range => [
      `${range.id}`, h("code", {}, bounds(range.start, range.end)),
      range.movingToGroup ? h("span", "chip warning", `${range.group} → ${range.movingToGroup}`) : `${range.group}`,
      range.leader ? `node ${range.leader}` : h("span", "chip critical", "none"),
      count(range.keys), size(range.bytes), count(range.operationsPerSecond),
    ])));
}

/** @param {RangeInfo} range @param {number} bytes The size of the keyspace. @param {number} hottest */
function segment(range, bytes, hottest) {
  const element = h("div", {
    className: range.movingToGroup ? "moving" : "",
    title: `Range ${range.id}: ${bounds(range.start, range.end)}, ${size(range.bytes)}`,
  }, `${range.id}`);
  // Each range gets a small share of its own, so that an empty one stays visible.
  element.style.flexGrow = `${3 + (bytes ? 100 * (range.bytes ?? 0) / bytes : 0)}`;
  const heat = Math.sqrt((range.operationsPerSecond ?? 0) / hottest);
  element.style.setProperty("--heat", `${Math.round(100 * heat)}%`);
  return element;
}
