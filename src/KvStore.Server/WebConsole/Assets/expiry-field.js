import { h } from "./dom.js";
import { duration } from "./format.js";

const units = { seconds: 1000, minutes: 60_000, hours: 3_600_000, days: 86_400_000 };
const ttlMsMax = 9e12;

/** The part of the editor that keeps, sets or removes a key's time to live (TTL). A save applies what it shows. */
export class ExpiryField {
  #mode = h("select", { ariaLabel: "Expiry", onchange: () => this.#showInputs() });
  #amount = h("input", { ariaLabel: "Time to live", type: "number", min: "0", step: "any", value: "1" });
  #unit = h("select", { ariaLabel: "Unit" }, ...Object.entries(units).map(([name, milliseconds]) =>
    h("option", { value: `${milliseconds}`, selected: name === "hours" }, name)));
  #detaches = h("span", "muted", "Saving detaches the key from its lease.");
  #isLeased = false;
  element = h("div", "toolbar", this.#mode, this.#amount, this.#unit, this.#detaches);

  /** @param {KeyVersion | undefined} version The version that is edited, unless the key is new. */
  constructor(version) {
    this.#offer(version, keepOption(version)?.value ?? "never");
  }

  /**
   * Offers to keep the expiry of the version that a conflict has revealed. The user's choice stays. If it was to keep a
   * TTL or a lease that this version lacks, the user must choose again.
   * @param {KeyVersion | undefined} version Undefined if the key was deleted.
   */
  rebase(version) {
    this.#offer(version, this.#mode.value);
  }

  /** Why the input cannot be saved, or null. */
  get problem() {
    if (this.#mode.value === "") return "Choose an expiry, because the key has lost the one that you wanted to keep.";
    const ttlMs = this.ttlMs ?? 0, isValid = this.#mode.value !== "after" || (ttlMs >= 1 && ttlMs <= ttlMsMax);
    return isValid ? null : "Enter a time to live from 1 ms to 9,000,000,000 s.";
  }

  /** Null keeps the TTL or the lease, and 0 removes it. */
  get ttlMs() {
    if (this.#mode.value === "after") return Math.round(this.#amount.valueAsNumber * Number(this.#unit.value));
    return this.#mode.value === "never" ? 0 : null;
  }

  /** @param {KeyVersion | undefined} version @param {string} chosen Nothing is selected if no option has this value. */
  #offer(version, chosen) {
    const keep = keepOption(version);
    this.#mode.replaceChildren(...keep ? [keep] : [],
      h("option", { value: "never" }, "Never expires"), h("option", { value: "after" }, "Expires after"));
    this.#mode.value = chosen;
    this.#isLeased = Boolean(version?.lease);
    this.#showInputs();
  }

  #showInputs() {
    this.#amount.hidden = this.#unit.hidden = this.#mode.value !== "after";
    this.#detaches.hidden = !this.#isLeased || !["never", "after"].includes(this.#mode.value);
  }
}

/** @param {KeyVersion} version */
export const describeExpiry = ({ lease, ttlMs }) =>
  lease ? `expires with the lease ${lease}` : ttlMs ? `expires in ${duration(ttlMs)}` : "never expires";

/** @param {KeyVersion | undefined} version */
function keepOption(version) {
  if (version?.lease) return h("option", { value: `lease ${version.lease}` }, "Keep the lease");
  return version?.ttlMs ? h("option", { value: "ttl" }, `Keep the TTL (${duration(version.ttlMs)} left)`) : null;
}
