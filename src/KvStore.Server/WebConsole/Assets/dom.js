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

/**
 * A button that ignores clicks while its action runs. It also ignores the second click of a double click, whose first
 * click may have moved this button under the pointer.
 * @param {string} label @param {() => unknown} action @param {string} className
 */
export function button(label, action, className = "") {
  let isRunning = false;
  /** @param {MouseEvent} event */
  const onclick = async event => {
    if (isRunning || event.detail > 1) return;
    isRunning = true;
    try {
      await action();
    } finally {
      isRunning = false;
    }
  };
  return h("button", { type: "button", onclick, className }, label);
}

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
 * @param {string} question @param {string} label
 * @param {AbortSignal} [signal] Cancels the question, which must not outlive the page that asks it.
 */
export const confirmAction = (question, label, signal) =>
  openDialog(question, close => [button("Cancel", () => close(false)), button(label, () => close(true), "danger")], signal);

/** Shows a message until the user closes it. @param {string} message */
export const showNotice = message => openDialog(message, close => [button("Close", () => close(false))]);

/**
 * @param {string} text @param {(close: (answer: boolean) => void) => Child[]} buttons @param {AbortSignal} [signal]
 * @returns {Promise<boolean>}
 */
async function openDialog(text, buttons, signal) {
  if (signal?.aborted) return false;
  const dialog = h("dialog", {}, h("p", {}, text));
  dialog.append(h("div", "toolbar", ...buttons(answer => dialog.close(answer ? "yes" : ""))));
  signal?.addEventListener("abort", () => dialog.close(), { once: true });
  document.body.append(dialog);
  dialog.showModal();

  await new Promise(resolve => dialog.addEventListener("close", resolve));
  dialog.remove();
  return dialog.returnValue === "yes";
}

/** @param {Child[]} children @returns {(Node | string)[]} */
const present = children => children.flatMap(child => child ? [child] : []);
