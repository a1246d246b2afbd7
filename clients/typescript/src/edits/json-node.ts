import { stringifyJson } from "../json.js";
import { align } from "./alignment.js";
import { entriesOf, isObject } from "./collections.js";
import { requireDeclared, UnclearElementError } from "./undeclared.js";

/** A program leaves these values in a member that it has not set, so they identify nothing. */
const blanks = new Set(["null", "0", '""', '"00000000-0000-0000-0000-000000000000"']);

/** A value in the JSON of a model, before or after an edit, with links to its stored form and the program's object. */
export class JsonNode {
  readonly members: Map<string, JsonNode>;
  readonly items: JsonNode[];
  /** The program's object for the value, if it is known. */
  instance: object | undefined;
  /** After the edit: the node that had the same object before. */
  origin: JsonNode | undefined;
  /** Before the edit: whether the object is still in the record afterwards. */
  isReused = false;
  /** Before the edit: whether the result has a value that was written from the stored form. */
  isContinued = false;
  /** In the root before the edit: the stored record. */
  record: unknown;
  #text: string | undefined;
  #content: string | undefined;
  #storedItems: unknown[] | undefined;

  /** @param step The name or the position of the value in its parent. */
  constructor(readonly json: unknown, readonly parent?: JsonNode, readonly step: string | number = "") {
    this.members = new Map(entriesOf(json).map(([name, member]) => [name, new JsonNode(member, this, name)]));
    this.items = Array.isArray(json) ? json.map((item, at) => new JsonNode(item, this, at)) : [];
  }

  get isElement(): boolean {
    return typeof this.step === "number";
  }

  get isContainer(): boolean {
    return Array.isArray(this.json) || isObject(this.json);
  }

  get children(): JsonNode[] {
    return this.items.length > 0 ? this.items : [...this.members.values()];
  }

  get text(): string {
    return this.#text ??= stringifyJson(this.json);
  }

  /** The JSON of the member `id`, or empty if it is missing or blank. */
  get id(): string {
    const text = [...this.members].find(([name]) => name.toLowerCase() === "id")?.[1].text ?? "";
    return blanks.has(text) ? "" : text;
  }

  /** The members other than `id`, as a text for comparisons. */
  get content(): string {
    return this.#content ??= [...this.members].filter(([name]) => name.toLowerCase() !== "id")
      .map(([name, member]) => `${name}:${member.text}`).sort().join();
  }

  /** Before the edit: the value as it is stored, or undefined if it has no stored form. */
  get stored(): unknown {
    if (!this.parent) return this.record;
    if (typeof this.step === "number") return this.parent.storedItems[this.step];

    const members = this.parent.stored;
    return isObject(members) && Object.hasOwn(members, this.step) ? members[this.step] : undefined;
  }

  /** The stored elements in the model's order, or none if the model's elements cannot be traced to them. */
  get storedItems(): unknown[] {
    return this.#storedItems ??= this.#align();
  }

  get isFullyDeclared(): boolean {
    return this.walk().every(node => node.#findOwnUndeclared() === undefined);
  }

  /** Throws an `UnclearElementError` if a part that is not continued has a stored member that the model lacks. */
  requireDeclared(): void {
    for (const node of this.walk()) {
      const name = node.isContinued ? undefined : node.#findOwnUndeclared();
      if (name !== undefined) throw new UnclearElementError(name);
    }
  }

  walk(): JsonNode[] {
    const nodes: JsonNode[] = [this];
    for (const node of nodes) for (const child of node.children) nodes.push(child);
    return nodes;
  }

  /** A null counts as absent. */
  #findOwnUndeclared(): string | undefined {
    return entriesOf(this.stored).find(([name, member]) => member !== null && !this.members.has(name))?.[0];
  }

  #align(): unknown[] {
    const { stored } = this;
    if (!Array.isArray(stored)) return [];

    const read = this.items.map(item => item.json);
    const aligned = align(stored, read, new Set(this.items.map(item => item.text)).size);
    if (!aligned) requireDeclared([...new Map(stored.map(item => [stringifyJson(item), item])).values()], read);
    return aligned ?? [];
  }
}
