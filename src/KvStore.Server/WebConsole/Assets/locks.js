import { call } from "./api.js";
import { card, h, note, show, table } from "./dom.js";
import { duration, readable, visible } from "./format.js";

/** @param {View} view */
export function locksPage(view) {
  const page = h("div", "stack");
  view.poll(3000, async () => {
    const { locks, leases, isTruncated } = await call("locks");
    show(page,
      card("Locks and elections", locks.length === 0 ? note("No lock is held.") : table(
        ["Name", "Holder's lease", "Value", ">Fencing token", ">Remaining", "Waiting leases"], locks.map(lock => [
          h("code", {}, visible(lock.name)), lock.holder ? h("code", {}, lock.holder.id) : "none",
          readable(atob(lock.value)), lock.token, duration(lock.holder?.remainingMs ?? null), waiters(lock),
        ]))),
      card("Leases", leases.length === 0 ? note("There are no leases.") : table(
        ["Lease", ">Time to live", ">Remaining", ""], leases.map(lease => [
          h("code", {}, lease.id), duration(lease.ttlMs), duration(lease.remainingMs),
          h("progress", { value: (lease.remainingMs ?? 0) / (lease.ttlMs ?? 1), ariaLabel: "Remaining time" }),
        ]))),
      isTruncated && note("Only the first 100 locks and leases are listed."));
  });
  return page;
}

/** @param {ListedLock} lock */
function waiters({ waiting, waitingCount }) {
  const more = waitingCount > waiting.length ? ` and ${waitingCount - waiting.length} more` : "";
  return waitingCount === 0 ? "–" : h("code", {}, waiting.join(", ") + more);
}
