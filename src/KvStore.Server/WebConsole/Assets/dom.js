/**
 * Creates an element. Strings become text nodes, so data is never parsed as markup.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag @param {Partial<HTMLElementTagNameMap[Tag]> | string} properties A string is the class.
 * @param {Child[]} children
 */
export function h(tag, properties = {}, ...children) {
  const element = document.createElement(tag);
  Object.assign(element, typeof properties === "string" ? { className: properties } : properties);
  element.append(...present(children));
  return element;
}

/**
 * Replaces the children that differ, so that a refresh keeps the focus and the selection.
 * @param {Element} parent @param {Child[]} children
 */
export function show(parent, ...children) {
  const wanted = [...h("div", {}, ...children).childNodes];
  while (parent.childNodes.length > wanted.length) parent.lastChild?.remove();
  wanted.forEach((node, index) => {
    const existing = parent.childNodes[index];
    if (!existing) parent.append(node);
    else if (!existing.isEqualNode(node)) existing.replaceWith(node);
  });
}

/** @param {string} title @param {Child[]} children */
export const card = (title, ...children) => h("section", "card", h("h2", {}, title), ...children);

/** @param {string} text */
export const note = text => h("p", "muted", text);

/** @param {string} label @param {() => unknown} action @param {string} className */
export const button = (label, action, className = "") =>
  h("button", { type: "button", onclick: action, className }, label);

/**
 * Links that choose between views.
 * @param {string} label @param {[string, string, boolean][]} choices The text, the address, and whether it is chosen.
 */
export const tabs = (label, choices) => h("nav", { className: "tabs", ariaLabel: label },
  ...choices.map(([text, href, isChosen]) => h("a", { href, ariaCurrent: isChosen ? "true" : null }, text)));

/** A bar of coloured parts. @param {[string, number][]} parts The class and the fraction of each part. */
export const bar = parts => h("div", { className: "bar", ariaHidden: "true" }, ...parts.map(([className, fraction]) => {
  const part = h("span", className);
  part.style.width = `${(100 * fraction || 0).toFixed(1)}%`;
  return part;
}));

/** @param {string[]} headings A leading ">" aligns the column to the right. @param {Child[][]} rows */
export function table(headings, rows) {
  const align = (/** @type {number} */ column) => headings[column]?.startsWith(">") ? "number" : "";
  return h("table", {},
    h("thead", {}, h("tr", {}, ...headings.map((text, column) => h("th", align(column), text.replace(/^>/, ""))))),
    h("tbody", {}, ...rows.map(row => h("tr", {}, ...row.map((cell, column) => h("td", align(column), cell))))));
}

/**
 * Asks before a destructive action.
 * @param {string} question @param {string} label @returns {Promise<boolean>}
 */
export function confirmAction(question, label) {
  /** @type {HTMLDialogElement} */
  const dialog = h("dialog", {}, h("p", {}, question), h("div", "toolbar",
    button("Cancel", () => dialog.close()), button(label, () => dialog.close("yes"), "danger")));
  document.body.append(dialog);
  dialog.showModal();
  return new Promise(resolve => dialog.addEventListener("close", () => {
    dialog.remove();
    resolve(dialog.returnValue === "yes");
  }));
}

/** @param {Child[]} children @returns {(Node | string)[]} */
const present = children => children.flatMap(child => child ? [child] : []);
