import { call } from "./api.js";
import { chartCard, healthChip, nodeLink, problemsBanner, roleChip, timeCell } from "./cells.js";
import { card, h, note, show, table } from "./dom.js";
import { count, duration, size, visible } from "./format.js";

/** @param {View} view */
export function overviewPage(view) {
  const verdict = h("div", { className: "stack", role: "status" }), charts = h("div", "charts");
  const nodes = h("div", "stack"), groups = h("div", "stack"), facts = h("div", "stack");
  view.poll(1500, async () => {
    const overview = await call("overview");
    show(verdict, overview.standby && standbyBanner(overview.standby), verdictOf(overview));
    show(nodes, nodesCard(overview.nodes));
    show(groups, groupsCard(overview.groups), overview.nodes.length > 1 && linksCard(overview));
    show(facts, factsCard(overview), activityCard(overview));
  });
  view.poll(5000, async () => show(charts, ...(await call("charts")).map(chartCard)));
  return h("div", "stack", verdict, charts, nodes, h("div", "columns", groups, facts));
}

/** @param {Overview} overview */
function verdictOf({ problems, nodes, groups }) {
  if (problems.length === 0)
    return h("p", "banner good", h("strong", {}, "All is well."),
      ` ${nodes.length === 1 ? "The node is" : `All ${nodes.length} nodes are`} ready,`
      + ` and all ${groups.length} groups have a leader.`);
  return problemsBanner(problems);
}

/** @param {Standby} standby */
function standbyBanner({ role, sourceClusterId, appliedAt, lagSeconds }) {
  if (role === "trial")
    return h("p", "banner accent", h("strong", {}, "This cluster was promoted as a trial."), " It is not the primary.");
  const title = role === "standby" ? `This cluster is a standby of ${sourceClusterId.slice(0, 8)}.`
    : role === "promoting" ? "This cluster is being promoted." : "This cluster is read-only.";
  const progress = role !== "standby" ? [] : appliedAt === null ? [" It has no complete copy yet."]
    : [" It has applied all changes until ", timeCell(appliedAt), `, and is ${duration((lagSeconds ?? 0) * 1000)} behind.`];
  const reads = role === "read-only" ? "" : " Its data may be outdated, so browse keys on the primary.";
  return h("p", "banner accent", h("strong", {}, title), " It refuses writes.", ...progress, reads);
}

/** @param {NodeInfo[]} nodes */
function nodesCard(nodes) {
  const sorted = nodes.toSorted((a, b) => locationOf(a).localeCompare(locationOf(b)) || a.id - b.id);
  return card("Nodes", table(
    ["Location", "Node", "Status", "Address", "Release", ">Uptime", ">Leads", ">Memory", ">Free disk", ">Round trip"],
    sorted.map((node, index) => [
      index > 0 && locationOf(node) === locationOf(sorted[index - 1] ?? node) ? "" : visible(locationOf(node)) || "–",
      nodeLink(node.id), healthChip(node),
      visible(node.address), node.version ?? "–", duration(node.uptimeMs), `${node.leaders} of ${node.replicas}`,
      memoryOf(node), size(node.diskFreeBytes), roundTripOf(node),
    ])));
}

/** @param {NodeInfo} node */
function locationOf({ region, zone }) {
  return [region, zone].filter(name => name).join(" / ");
}

/**
 * Shows the used memory and the limit. The tooltip lists the uses.
 * @param {NodeInfo} node
 */
function memoryOf({ memory }) {
  if (!memory) return "–";
  return h("span", { title: memory.uses.map(({ name, bytes }) => `${name}: ${size(bytes)}`).join("\n") },
    `${size(memory.usedBytes)} of ${size(memory.limitBytes)}`);
}

/**
 * Shows the round trip to the most distant node. The tooltip lists all nodes.
 * @param {NodeInfo} node
 */
function roundTripOf({ roundTrips }) {
  if (roundTrips.length === 0) return "–";
  return h("span", { title: roundTrips.map(({ node, ms }) => `Node ${node}: ${ms.toFixed(1)} ms`).join("\n") },
    `${Math.max(...roundTrips.map(({ ms }) => ms)).toFixed(1)} ms`);
}

/** Shows the direct link from each node (row) to each other node (column). @param {Overview} overview */
function linksCard({ nodes, links }) {
  return card("Links", table(["From", ...nodes.map(to => `To node ${to.id}`)], nodes.map(from => [
    nodeLink(from.id), ...nodes.map(to => linkChip(links.find(link => link.from === from.id && link.to === to.id))),
  ])));
}

/** @param {Link | undefined} link */
function linkChip(link) {
  if (!link) return "–";
  const { condition, ms, relay } = link;
  const text = condition === "up" && ms !== null ? `${ms.toFixed(1)} ms` : condition;
  return h("span", `chip ${{ up: "good", lossy: "warning", cut: "critical" }[condition] ?? ""}`,
    relay === null ? text : `${text}, via node ${relay}`);
}

/** @param {Group[]} groups */
function groupsCard(groups) {
  return card("Groups", table(["Group", "Replicas by node", ">Lag in entries", ">Keys"], groups.map(group => [
    `${group.id}`,
    h("span", "toolbar", ...group.replicas.map(({ node, role }) =>
      roleChip(role, role === "follower" ? `${node}` : `${node} ${role}`))),
    count(group.leader === null ? null : Math.max(...group.replicas.map(replica => replica.lag ?? 0))),
    count(group.keys),
  ])));
}

/** @param {Overview} overview */
function factsCard({ backupAgeSeconds: backup, fullBackupAgeSeconds: full, certificateSeconds: certificate, clusterVersion }) {
  return card("Backup and security", h("dl", {},
    h("dt", {}, "Last full backup"),
    h("dd", {}, full === null ? "None recorded" : `Completed ${duration(full * 1000)} ago`),
    h("dt", {}, "Continuous backup"),
    h("dd", {}, backup === null ? "Not running"
      // A backup that has lost its files counts its age from 1970.
      : backup > 1e9 ? "No recovery point" : `Newest recovery point ${duration(backup * 1000)} ago`),
    h("dt", {}, "Node certificates"),
    h("dd", {}, certificate === null ? "TLS is off"
      : certificate < 0 ? "Expired" : `The first expires in ${duration(certificate * 1000)}`),
    h("dt", {}, "Cluster version"), h("dd", {}, `${clusterVersion}`)));
}

/** @param {Overview} overview */
function activityCard({ activities }) {
  return card("Moves, drains and repairs", activities.length === 0 && note("Nothing is running."),
    ...activities.map(({ text, progress }) =>
      h("label", "activity", visible(text), h("progress", progress === null ? {} : { value: progress }))));
}
