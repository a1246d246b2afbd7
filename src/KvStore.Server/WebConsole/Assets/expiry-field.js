import { h } from "./dom.js";
import { duration } from "./format.js";

const units = { seconds: 1000, minutes: 60_000, hours: 3_600_000, days: 86_400_000 };
const ttlMsMax = 9e12;

/** The part of the editor that keeps, sets or removes a key's time to live (TTL). */
export class ExpiryField {
  #mode = h("select", { ariaLabel: "Expiry" },
    h("option", { value: "never" }, "Never expires"), h("option", { value: "after" }, "Expires after"));
  #amount = h("input", { ariaLabel: "Time to live", type: "number", min: "0", step: "any", value: "1" });
  #unit = h("select", { ariaLabel: "Unit" }, ...Object.entries(units).map(([name, milliseconds]) =>
    h("option", { value: `${milliseconds}`, selected: name === "hours" }, name)));

  /** @param {KeyVersion | undefined} version The version that is edited, unless the key is new. */
  constructor(version) {
    const kept = version?.lease ? "Keep the lease" : version?.ttlMs ? `Keep the TTL (${duration(version.ttlMs)} left)` : "";
    if (kept) this.#mode.prepend(h("option", { value: "keep" }, kept));
    this.#mode.selectedIndex = 0;
    const detaches = h("span", "muted", "Saving detaches the key from its lease.");
    const update = this.#mode.onchange = () => {
      this.#amount.hidden = this.#unit.hidden = this.#mode.value !== "after";
      detaches.hidden = !version?.lease || this.#mode.value === "keep";
    };
    update();
    this.element = h("div", "toolbar", this.#mode, this.#amount, this.#unit, detaches);
  }

  /** Null keeps the TTL or the lease, and 0 removes it. It is NaN if the input is not valid. */
  get ttlMs() {
    // An unchanged mode also keeps a lease that another client has attached since the editor was opened.
    if (this.#mode.selectedIndex === 0) return null;
    if (this.#mode.value === "never") return 0;
    const milliseconds = Math.round(this.#amount.valueAsNumber * Number(this.#unit.value));
    return milliseconds >= 1 && milliseconds <= ttlMsMax ? milliseconds : NaN;
  }
}
