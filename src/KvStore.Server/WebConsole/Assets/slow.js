import { addressOf } from "./address.js";
import { call } from "./api.js";
import { callerOf, keyCell, missingBanner, nodeLink, timeCell } from "./cells.js";
import { bar, card, h, note, show, table, tabs } from "./dom.js";
import { count, latency, visible } from "./format.js";

/** In the order of SlowCall.stagesMs. */
const stages = ["queue", "lock wait", "sync", "replication", "apply", "other"];
/** @type {[string, number][]} */
const periods = [["15 minutes", 15], ["1 hour", 60], ["24 hours", 1440]];

/** @param {View} view */
export function slowPage(view) {
  if (view.session.whyKeysAreHidden) return card("Slow calls", note(view.session.whyKeysAreHidden));
  const minutes = periods.find(([, each]) => `${each}` === view.parameters.get("minutes"))?.[1] ?? 15;
  const missing = h("div"), causes = h("div", "halves"), calls = h("div");
  view.poll(3000, async () => {
    const slow = await call("slow", { minutes });
    show(missing, missingBanner(slow.missing));
    show(causes, disksCard(slow), locksCard(slow));
    show(calls, callsCard(slow));
  });
  return h("div", "stack",
    tabs("Period", periods.map(([title, each]) => [title, addressOf("slow", { minutes: each }), each === minutes])),
    missing, causes, calls);
}

/** @param {Slow} slow */
const disksCard = ({ disks }) => card("Slow disks", disks.length === 0 ? note("No disk was slow.") : table(
  ["Node", "Status", ">Slow syncs", ">Longest", "Last"], disks.map(disk => [
    nodeLink(disk.node), disk.isStalled ? h("span", "chip critical", "stalled") : h("span", "chip warning", "was slow"),
    count(disk.syncs), latency(disk.longestMs), timeCell(disk.last),
  ])));

/** @param {Slow} slow */
const locksCard = ({ heldLocks }) => card("Key locks that are still held",
  heldLocks.length === 0 ? note("No lock is being held for long.") : table(
    ["First key", "Holder", "Caller", ">Held for"], heldLocks.map(held => [
      keyCell(held.key), h("span", { title: held.id }, held.kind), callerOf(held.user, held.client), latency(held.heldMs),
    ])));

/** @param {Slow} slow */
function callsCard({ calls, omitted, thresholdMs }) {
  const title = thresholdMs === null ? "Slow calls" : `Calls slower than ${latency(thresholdMs)}`;
  if (calls.length === 0)
    return card(title, note(thresholdMs === null
      ? "No node keeps slow calls. The setting SlowCallHistoryMilliseconds enables that." : "No call was slow."));
  return card(title,
    h("p", "toolbar legend", ...stages.map((name, index) => h("span", `dot colour-${index}`, name))),
    table(["Time", "Node", "Call", "Key", "Caller", ">Duration", "Stages", "Likely cause"], calls.map(callRow)),
    omitted > 0 && note(`${count(omitted)} older calls are not shown. Run kvctl slow to list them.`));
}

/** @param {SlowCall} slow */
function callRow({ time, node, operation, batchSize, key, user, client, stagesMs, cause, error }) {
  const total = stagesMs.reduce((sum, each) => sum + each);
  const title = stagesMs.map((each, index) => `${stages[index]}: ${latency(each)}`).join("\n");
  return [
    timeCell(time), nodeLink(node),
    h("span", { title: `Operations in the batch: ${batchSize}` }, batchSize > 1 ? `${operation}+${batchSize - 1}` : operation),
    keyCell(key), callerOf(user, client), latency(total),
    h("div", { title }, bar(stagesMs.map((each, index) => [`colour-${index}`, each / total]))),
    h("span", "message", visible(cause), " ", error && h("span", "chip critical", error)),
  ];
}
