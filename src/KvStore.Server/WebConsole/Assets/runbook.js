// Shows the runbook of one problem. The node embeds the manual's page on monitoring, so no internet access is needed.
import { runbooks } from "./api.js";
import { card, h, note, show } from "./dom.js";
import { visible } from "./format.js";

/** @param {View} view */
export function runbookPage(view) {
  const name = view.parameters.get("name") ?? "", page = h("div", "stack");
  view.load(async () => {
    const section = (await runbooks()).split(/^#+ /m).find(each => each.startsWith(`${name}\n`));
    show(page, section ? card(`Runbook: ${name}`, ...section.slice(name.length).trim().split("\n\n").map(block))
      : note(`There is no runbook ${visible(name)}.`));
  });
  return page;
}

/** Renders a Markdown paragraph or list. @param {string} text */
const block = text => text.startsWith("* ")
  ? h("ul", {}, ...text.split("\n").map(item => h("li", {}, ...inline(item.slice(2)))))
  : h("p", {}, ...inline(text));

/** Renders code spans. A link becomes its text and the path of its page in the manual. @param {string} text */
const inline = text => text
  .replace(/\[([^\]]+)\]\(([^)]+)\)/g, (_, label, target) =>
    `${label} (\`${new URL(target, "file:///docs/operating/monitoring.md").href.slice("file:///".length)}\`)`)
  .split("`").map((part, index) => index % 2 ? h("code", {}, part) : part);
