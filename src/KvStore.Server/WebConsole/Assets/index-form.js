// The query of an index. It is stored in the address: for field N, isN has the comparison, and valueN and toN the values.
import { addressOf } from "./address.js";
import { h } from "./dom.js";
import { toBinary, toText, visible } from "./format.js";

const comparisons = {
  Equal: "=", Below: "<", AtMost: "≤", Above: ">", AtLeast: "≥", Between: "between", StartsWith: "starts with",
};
/** @type {Record<string, string>} */
const examples = { Time: "2026-03-01T12:00:00Z", Boolean: "true or false" };
/** @param {IndexFieldInfo} field */
const labelOf = ({ pointer, type }) => type === "Tenant" ? "tenant" : visible(pointer);

/** @param {View} view @param {IndexInfo[]} indexes The indexes of the page's prefix. */
export function indexForm({ parameters }, indexes) {
  const index = indexes.find(each => each.name === parameters.get("index"));
  const place = { keyspace: parameters.get("keyspace") ?? "", prefix: parameters.get("prefix") ?? "" };
  const chooser = h("select", { name: "index", ariaLabel: "Index" }, h("option", { value: "" }, "No index"),
    ...indexes.map(each => h("option", { value: each.name, selected: each === index },
      `Index ${each.name}${each.state === "Ready" ? "" : ` (${each.state.toLowerCase()})`}`)));
  chooser.onchange = () => location.hash = addressOf("records", { ...place, index: chooser.value });
  const form = h("form", "card toolbar query", chooser,
    ...index?.fields.map((field, position) => fieldInputs(field, position, parameters)) ?? [],
    ...index ? [
      h("label", {}, h("input", { type: "checkbox", name: "descending", checked: parameters.has("descending") }), " Descending"),
      h("button", "primary", "Query"),
    ] : [h("span", "muted", "Choose an index to find records by their fields.")]);
  form.onsubmit = event => {
    event.preventDefault();
    const entered = [...new FormData(form)].map(([name, value]) => [name, toBinary(`${value}`)]);
    const address = addressOf("records", { ...place, ...Object.fromEntries(entered) });
    // The same query is run again, although the address does not change.
    if (address === location.hash) dispatchEvent(new HashChangeEvent("hashchange"));
    else location.hash = address;
  };
  return form;
}

/**
 * Returns the conditions of the address, or the reason why the index cannot evaluate them.
 * @param {URLSearchParams} parameters @param {IndexFieldInfo[]} fields
 */
export function conditionsOf(parameters, fields) {
  /** @type {QueryCondition[]} */
  const conditions = [];
  /** The first field without an equality. @type {IndexFieldInfo | undefined} */
  let open;
  for (const [position, field] of fields.entries()) {
    const { is, value, to } = enteredFor(position, parameters);
    /** @type {QueryCondition[]} */
    const entered = is === "Between" ? [{ is: "AtLeast", value }, { is: "AtMost", value: to }] : [{ is, value }];
    const given = entered.filter(condition => condition.value !== "");
    if (open && given.length > 0)
      return { conditions, problem: `A condition on ${labelOf(field)} needs ${labelOf(open)} to equal a `
        + "value, because the index is sorted by that field first." };
    conditions.push(...given);
    if (is !== "Equal" || given.length === 0) open ??= field;
  }
  return { conditions, problem: null };
}

/** @param {number} position @param {URLSearchParams} parameters */
const enteredFor = (position, parameters) => ({
  is: parameters.get(`is${position}`) ?? "Equal", value: toText(parameters.get(`value${position}`) ?? "") ?? "",
  to: toText(parameters.get(`to${position}`) ?? "") ?? "",
});

/** @param {IndexFieldInfo} field @param {number} position @param {URLSearchParams} parameters */
function fieldInputs(field, position, parameters) {
  const { is, value, to } = enteredFor(position, parameters), { type } = field, label = labelOf(field);
  const comparison = h("select", { name: `is${position}`, ariaLabel: `Comparison of ${label}` },
    ...Object.entries(comparisons).filter(([name]) => name !== "StartsWith" || type === "Text" || type === "Tenant")
      .map(([name, text]) => h("option", { value: name, selected: name === is }, text)));
  /** @param {string} name @param {string} ariaLabel @param {string} text */
  const input = (name, ariaLabel, text) =>
    h("input", { name, ariaLabel, value: text, placeholder: examples[type] ?? `any ${type.toLowerCase()}`, spellcheck: false });
  const upper = input(`to${position}`, `Upper bound of ${label}`, to);
  const showUpper = () => { upper.hidden = upper.disabled = comparison.value !== "Between"; };
  comparison.onchange = showUpper;
  showUpper();
  return h("span", "toolbar", h("code", {}, label), comparison, input(`value${position}`, `Value of ${label}`, value), upper);
}
