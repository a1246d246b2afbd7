import { h } from "./dom.js";

/** Larger comparisons show the differing block as removed and added, without looking for common lines in it. */
const comparisonsMax = 1_000_000;

/** Compares two texts by line, using their longest common subsequence. @param {string} before @param {string} after */
export function diff(before, after) {
  const a = before.split("\n"), b = after.split("\n"), width = b.length + 1;
  const common = new Uint32Array(a.length * b.length <= comparisonsMax ? (a.length + 1) * width : 0);
  const length = (/** @type {number} */ i, /** @type {number} */ j) => common[i * width + j] ?? 0;
  for (let i = common.length ? a.length - 1 : -1; i >= 0; i--)
    for (let j = b.length - 1; j >= 0; j--)
      common[i * width + j] = a[i] === b[j] ? length(i + 1, j + 1) + 1 : Math.max(length(i + 1, j), length(i, j + 1));

  /** @type {{ tag: "span" | "del" | "ins", text: string }[]} */
  const blocks = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const tag = a[i] === b[j] ? "span" : i < a.length && (j === b.length || length(i + 1, j) >= length(i, j + 1))
      ? "del" : "ins";
    const line = tag === "span" ? `  ${a[i++]}\n` : tag === "del" ? `- ${a[i++]}\n` : `+ ${b[j]}\n`;
    if (tag !== "del") j++;
    const last = blocks.at(-1);
    if (last?.tag === tag) last.text += line;
    else blocks.push({ tag, text: line });
  }
  return blocks.map(({ tag, text }) => h(tag, {}, text));
}
