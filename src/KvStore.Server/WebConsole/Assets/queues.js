// The work queues of a keyspace, and for one queue its first jobs and its dead letters.
import { addressOf, addressOfKey } from "./address.js";
import { call } from "./api.js";
import { keyspaceChooser, keyspaceOf, payloadCell, prefixBox, timeCell } from "./cells.js";
import { button, card, confirmAction, h, note, show, table } from "./dom.js";
import { count, duration, toBinary, toText, visible } from "./format.js";

const countHeadings = [">Waiting", ">Running", ">Delayed", ">Dead letters", ">Oldest job"];

/** @param {View} view */
export function queuesPage(view) {
  const { session, parameters } = view;
  if (session.whyKeysAreHidden) return card("Queues", note(session.whyKeysAreHidden));
  const keyspace = keyspaceOf(view);
  const prefix = toText(parameters.get("prefix") ?? "") ?? "", name = toText(parameters.get("name") ?? "") ?? "";
  const query = { keyspace, prefix, name };
  const content = h("div", "stack"), outcome = h("p", { className: "muted", role: "status" });

  /** @param {string} queue @param {string} under */
  const link = (queue, under = prefix) =>
    addressOf("queues", { keyspace, prefix: toBinary(under), name: toBinary(queue) });

  /** The ages are metrics, which cover no queues under a prefix. */
  const readAges = async () =>
    new Map(session.maySeeCluster && !prefix ? Object.entries(await call("queue-ages", query)) : []);

  async function showList() {
    const [{ queues, isTruncated }, ages] = await Promise.all([call("queues", query), readAges()]);
    show(content, card("Work queues", queues.length === 0 ? note("There are no queues here.") : table(
      ["Queue", ...countHeadings],
      queues.map(queue => [h("a", { href: link(queue.name) }, visible(queue.name)),
        ...countCells(queue.counts, ages.get(queue.name))]))),
    isTruncated && note("Only the first 100 queues are listed."));
  }

  async function showQueue() {
    const [{ counts, jobs, deadLetters }, ages] = await Promise.all([call("queue", query), readAges()]);
    if (!counts) return show(content, note(`There is no queue ${visible(name)}.`));
    show(content, card(`Queue ${visible(name)}`, table(countHeadings, [countCells(counts, ages.get(name))])),
      jobsCard("Waiting", counts.ready - counts.running, jobs), jobsCard("Running", counts.running, jobs),
      jobsCard("Delayed", counts.delayed, jobs),
      card("Dead letters", deadLetters.length === 0 ? note("There are no dead letters.") : table(
        ["Id", ">Attempts", "Reason", "Payload", ""], deadLetters.map(letterRow)),
      counts.deadLetters > deadLetters.length && note(`Only the first ${deadLetters.length} are listed.`),
      deadLetters.length > 0 && actions({ all: true }, " all", `all dead letters of ${visible(name)}`)));
  }

  /** @param {DeadLetter} letter */
  const letterRow = ({ id, attempts, reason, payload }) => [
    h("a", { href: addressOfKey(keyspace, toBinary(`${prefix}queue/${name}/jobs.failed/${id}/payload`)) }, idCell(id)),
    count(attempts), h("code", "lines", visible(reason, "\n")), payloadCell(payload),
    actions({ id }, "", `the dead letter ${visible(id)}`),
  ];

  /** @param {Query} target @param {string} suffix The end of the labels. @param {string} subject */
  function actions(target, suffix, subject) {
    /** @param {"requeue-dead-letters" | "delete-dead-letters"} change @param {string} verb @param {string} done */
    const run = (change, verb, done) => view.load(async () => {
      const question = `${verb} ${subject} in the keyspace ${visible(keyspace)}?`;
      if ((target.all || verb === "Delete") && !await confirmAction(question, verb, view.signal)) return;
      show(outcome, `Dead letters ${done}: ${count(await call(change, { ...query, ...target }))}.`);
      await showQueue();
    });
    return !session.whyReadOnly && h("div", "toolbar",
      button(`Requeue${suffix}`, () => run("requeue-dead-letters", "Requeue", "requeued")),
      button(`Delete${suffix}`, () => run("delete-dead-letters", "Delete", "deleted"), "danger"));
  }

  view.poll(5000, name ? showQueue : showList);
  return h("div", "stack",
    h("div", "toolbar", keyspaceChooser(session, keyspace, "queues"),
      prefixBox(prefix, under => link("", under)),
      name !== "" && h("a", { href: link("") }, "All queues"),
      session.whyReadOnly !== null && h("span", { className: "chip", title: session.whyReadOnly }, "read-only")),
    outcome, content);
}

/** @param {QueueCounts | null} counts @param {number | undefined} seconds The age of the oldest job. */
const countCells = (counts, seconds) => [
  ...[counts && counts.ready - counts.running, counts?.running, counts?.delayed, counts?.deadLetters]
    .map(each => count(each ?? null)),
  counts?.ready && seconds !== undefined ? duration(seconds * 1000) : "–",
];

/** Ids are stored with leading zeros. @param {string} id */
const idCell = id => h("code", {}, visible(id.replace(/^0+(?=\d+$)/, "")));

/** @param {string} state @param {number} total @param {Responses["queue"]["jobs"]} jobs */
function jobsCard(state, total, jobs) {
  const rows = jobs.filter(each => each.state === state).map(({ job }) =>
    [idCell(job.id), count(job.attempts), job.dueAt ? timeCell(job.dueAt) : "now", payloadCell(job.payload)]);
  return card(`${state} jobs`, rows.length === 0 ? note(`No job is ${state.toLowerCase()}.`)
    : table(["Id", ">Attempts", "Due", "Payload"], rows),
  rows.length > 0 && total > rows.length && note(`Only the first ${rows.length} are listed.`));
}
