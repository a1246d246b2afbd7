import { ApiError, call, messageOf } from "./api.js";
import { button, confirmAction, h, note } from "./dom.js";
import { diff } from "./diff.js";
import { describeExpiry, ExpiryField } from "./expiry-field.js";
import { duration, fromHex, indentJson, readable, size, toBinary, toHex, toText, visible } from "./format.js";
import { trackEdit } from "./unsaved-edit.js";

/** Shows one key with its history, and edits it. */
export class KeyPanel {
  element = h("section", { className: "card stack", ariaLabel: "Selected key" });
  /** @type {string | null} */
  #key = null;
  /** @type {KeyVersion[]} */
  #versions = [];
  #isLoaded = false;
  #isEditing = false;

  /** @param {View} view @param {string} keyspace @param {(key: string) => Promise<unknown>} select */
  constructor(view, keyspace, select) {
    this.view = view;
    this.keyspace = keyspace;
    this.select = select;
  }

  /** Loads a key. A refresh leaves an open editor and an unchanged key alone. @param {string} key */
  async open(key) {
    const isOther = key !== this.#key;
    this.#key = key;
    if (isOther) {
      this.#isEditing = this.#isLoaded = false;
      this.#versions = [];
      this.element.replaceChildren(note("Loading…"));
    }
    const versions = key ? (await call("key", { keyspace: this.keyspace, key: btoa(key) })).versions : [];
    if (key !== this.#key || this.#isEditing) return;
    const isChanged = versions[0]?.revision !== this.#versions[0]?.revision;
    this.#versions = versions;
    if (!this.#isLoaded || isChanged) this.#showVersion(0, "");
    this.#isLoaded = true;
  }

  /** @param {string} prefix */
  create(prefix) {
    const name = h("input", { ariaLabel: "Key", value: toText(prefix) ?? "", spellcheck: false });
    this.#edit(name, () => toBinary(name.value), undefined);
    name.focus();
  }

  /** @param {number} index @param {string} chosen The format, or empty for the most suitable one. */
  #showVersion(index, chosen) {
    this.#isEditing = false;
    const key = this.#key ?? "", version = this.#versions[index], older = this.#versions[index + 1];
    const title = () => h("h2", "key", readable(key));
    if (!version)
      return this.element.replaceChildren(...key ? [title(), note("This key does not exist.")] : [note("Select a key.")]);
    const value = atob(version.value), text = toText(value), json = text === null ? null : indentJson(text);
    const formats = ["Text", ...json === null ? [] : ["JSON"], "Hex", ...older ? ["Diff"] : []];
    const format = formats.includes(chosen) ? chosen : text === null ? "Hex" : json === null ? "Text" : "JSON";
    const versions = h("select", { ariaLabel: "Version" }, ...this.#versions.map((each, position) =>
      h("option", { selected: position === index },
        `Version ${each.version}, revision ${each.revision}${position === 0 ? " (current)" : ""}`)));
    /** Shows another version or format, and returns the focus to the control that was used. */
    const change = (/** @type {string} */ next, /** @type {string} */ control) => {
      this.#showVersion(versions.selectedIndex, next);
      /** @type {HTMLElement | null} */ (this.element.querySelector(control))?.focus();
    };
    versions.onchange = () => change(format, "select");
    const mayWrite = index === 0 && !this.view.session.whyReadOnly;
    this.element.replaceChildren(title(),
      h("div", "toolbar", versions, h("span", "muted grow", [size(value.length),
        version.ttlMs && `expires in ${duration(version.ttlMs)}`, version.lease && `lease ${version.lease}`,
      ].filter(Boolean).join(" · ")),
      mayWrite && button("Edit", () => this.#edit(title(), () => key, version)),
      mayWrite && button("Delete", () => this.#delete(key, version.revision), "danger")),
      h("div", "tabs", ...formats.map(name => h("button", {
        type: "button", ariaPressed: `${name === format}`, onclick: () => change(name, "[aria-pressed=true]"),
      }, name))),
      h("pre", { tabIndex: 0, ariaLabel: "Value" }, ...format === "Diff"
        ? diff(comparable(atob(older?.value ?? "")), comparable(value))
        : [format === "Hex" ? toHex(value) : format === "JSON" ? visible(json ?? "", "\n") : readable(value, "\n\t")]));
  }

  /** @param {HTMLElement} heading @param {() => string} key @param {KeyVersion | undefined} version */
  #edit(heading, key, version) {
    this.#isEditing = true;
    const value = atob(version?.value ?? ""), expiry = new ExpiryField(version);
    // A text area changes line endings and hides control characters, so such values are edited as bytes.
    const text = toText(value), isText = text !== null && visible(text, "\n\t") === text;
    const editor = h("textarea", { ariaLabel: "Value", rows: 12, spellcheck: false, value: isText ? text : toHex(value) });
    // A conflict has a place of its own, so that it stays visible while the user corrects the input.
    const problem = h("div"), conflictBanner = h("div");
    /** @param {string} message */
    const warn = message => problem.replaceChildren(h("div", "banner warning", message));

    /** @param {{ key: string, revision: string }} [conflict] The version that the user has agreed to overwrite. */
    const save = async conflict => {
      const name = key(), binary = isText ? toBinary(editor.value) : fromHex(editor.value);
      if (binary === null) return warn("Enter pairs of hexadecimal digits.");
      if (expiry.problem) return warn(expiry.problem);
      problem.replaceChildren();

      const target = { keyspace: this.keyspace, key: btoa(name) };
      const revision = (conflict?.key === name ? conflict : version)?.revision ?? "0";
      if (await call("write", { ...target, value: btoa(binary), revision, ttlMs: expiry.ttlMs })) {
        this.#key = null;
        return this.select(name);
      }

      const [current] = (await call("key", target)).versions;
      expiry.rebase(current);
      const overwrite = () => save({ key: name, revision: current?.revision ?? "0" }).catch(showFailure);
      conflictBanner.replaceChildren(h("div", "banner warning", h("p", {}, h("strong", {}, "Conflict: "), current
        ? `the key has revision ${current.revision} now, and ${describeExpiry(current)}. Nothing was saved. `
          + "Your text differs from it as follows."
        : "the key was deleted. Nothing was saved."),
      current && h("pre", {}, ...diff(comparable(atob(current.value)), comparable(binary))),
      button("Overwrite", overwrite, "danger")));
    };
    /** @param {unknown} error */
    const showFailure = error => {
      warn(messageOf(error));
      // The frame asks the user to sign in again, and the text stays in the editor.
      if (error instanceof ApiError && error.status === 401) this.view.load(() => Promise.reject(error));
    };

    const alerts = h("div", { role: "alert" }, problem, conflictBanner);
    for (const input of [heading, editor, expiry.element]) trackEdit(input);
    this.element.replaceChildren(heading, editor, expiry.element, alerts, h("div", "toolbar",
      button("Save", () => save().catch(showFailure), "primary"),
      button("Cancel", () => (this.#showVersion(0, ""), this.view.load(() => this.open(this.#key ?? "")))),
      !isText && h("span", "muted", "The value is edited as hexadecimal bytes.")));
    editor.focus();
  }

  /** @param {string} key @param {string} revision */
  async #delete(key, revision) {
    const question = `Delete ${readable(key)} in the keyspace ${visible(this.keyspace)}?`;
    if (!await confirmAction(question, "Delete", this.view.signal)) return;
    await this.view.load(async () => {
      const isDeleted = await call("write", { keyspace: this.keyspace, key: btoa(key), revision });
      await this.select(key);
      if (!isDeleted)
        this.element.append(h("p", { className: "banner warning", role: "alert" },
          "Conflict: the key has changed, so it was not deleted."));
    });
  }
}

/** @param {string} binary */
function comparable(binary) {
  const text = toText(binary);
  return text === null ? toHex(binary) : visible(indentJson(text) ?? text, "\n\t");
}
