import { addressOf } from "./address.js";
import { call } from "./api.js";
import { card, h, note, show, table } from "./dom.js";
import { count, readable, visible } from "./format.js";

const tones = { Building: "accent", Ready: "good", Failed: "critical", Dropping: "warning" };

/** @param {View} view */
export function indexesPage(view) {
  if (view.session.whyKeysAreHidden) return card("Indexes", note(view.session.whyKeysAreHidden));
  const page = h("div", "stack");
  view.poll(2000, async () => {
    const indexes = await call("indexes");
    show(page, card("Indexes", indexes.length === 0 ? note("There are no indexes.") : table(
      ["Keyspace", "Prefix", "Name", "Fields", "Unique", "State", "Progress"], indexes.map(index => [
        visible(index.keyspace), prefixLink(index), queryLink(index), h("code", "lines", index.fields.map(describe).join("\n")),
        index.isUnique ? "yes" : "no", h("span", `chip ${tones[index.state]}`, index.state.toLowerCase()), progressOf(index),
      ]))));
  });
  return page;
}

/** @param {IndexInfo} index */
const prefixLink = ({ keyspace, prefix }) =>
  h("a", { href: addressOf("keys", { keyspace, prefix: atob(prefix) }) }, h("code", {}, readable(atob(prefix)) || "all keys"));

/** @param {IndexInfo} index */
const queryLink = ({ keyspace, prefix, name }) =>
  h("a", { href: addressOf("records", { keyspace, prefix: atob(prefix), index: name }), title: "Query this index" }, name);

/** @param {IndexFieldInfo} field */
const describe = ({ pointer, type, lowercase, each, fold, required, segments, subprefix }) => type === "Tenant"
  ? `tenant (in the key: ${"*/".repeat(segments)}${visible(subprefix)})`
  : `${visible(pointer)} (${required ? "required " : ""}${each ? "array of " : ""}${fold ? "folded " : lowercase ? "lowercase " : ""}${type.toLowerCase()})`;

/** @param {IndexInfo} index */
function progressOf({ state, recordsIndexed, recordsEstimate, failure }) {
  if (failure !== null) return h("p", "message narrow", visible(failure));
  if (state !== "Building") return "–";
  return h("label", "activity", `${count(recordsIndexed)}${recordsEstimate ? ` of about ${count(recordsEstimate)}` : ""} records`,
    h("progress", recordsEstimate ? { value: recordsIndexed / recordsEstimate } : {}));
}
