// Asks before the changes in an open editor are discarded.
import { confirmAction } from "./dom.js";

/** The part of an editor that the user has changed. It counts only while it is on the page. @type {HTMLElement | null} */
let changed = null;

/** @param {HTMLElement} part An input of an editor, or an element that contains inputs. */
export const trackEdit = part => part.addEventListener("input", () => changed = part);

/** Resolves to true if nothing is unsaved, or if the user agrees to lose it. */
export async function mayDiscardEdit() {
  if (changed?.isConnected && !await confirmAction("Discard your unsaved changes?", "Discard")) return false;
  changed = null;
  return true;
}

addEventListener("beforeunload", event => {
  if (changed?.isConnected) event.preventDefault();
});
