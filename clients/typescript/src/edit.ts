import { groupBy, isObject } from "./edits/collections.js";
import { linkOrigins } from "./edits/identity.js";
import type { JsonNode } from "./edits/json-node.js";
import { Matching, zip } from "./edits/matching.js";
import { UnclearElementError } from "./edits/undeclared.js";
import { parseVerbatim, stringifyJson } from "./json.js";
import { classOf } from "./platform.js";

/**
 * Applies the changes that a program has made to its model of a record, and keeps the rest of the record. `before` and
 * `after` are the JSON of the model. They lack the members that the model does not declare.
 */
export function applyEdit(key: string, stored: string, before: JsonNode, after: JsonNode): string {
  before.record = parseVerbatim(stored);
  linkOrigins(before, after);

  try {
    return stringifyJson(new Merger(before, after).mergeRecord());
  } catch (cause) {
    if (!(cause instanceof UnclearElementError)) throw cause;
    throw new TypeError(`The edit of the key '${key}' is refused, because it is unclear which array element keeps the `
      + `field '${cause.message}', which the codec does not read. Declare the elements with z.looseObject, whose `
      + "copies keep such fields. Or change the elements instead of copying them, and remove and add elements in "
      + "separate edits. See the upgrade steps of 0.10.0.", { cause });
  }
}

class Merger {
  /** Whether the result has an object that continues none, and so may be the copy of any element. */
  #hasNewObject = false;
  #elements: Record<"before" | "after", Map<string, JsonNode[]>> | undefined;

  constructor(readonly before: JsonNode, readonly after: JsonNode) {}

  mergeRecord(): unknown {
    const merged = this.#merge(this.before, this.after);

    // Beside a new object, a missing element may have been copied instead of removed.
    if (this.#hasNewObject)
      for (const node of this.before.walk()) if (node.isElement && !node.isContinued) node.requireDeclared();
    return merged;
  }

  /** Returns the JSON to store. The origin of an object takes precedence over the counterpart in its place. */
  #merge(counterpart: JsonNode | undefined, after: JsonNode): unknown {
    const before = after.origin ?? counterpart;
    const stored = before?.stored;
    if (!before || stored === undefined) return this.#add(after);
    before.isContinued ||= classOf(before.json) === classOf(after.json);

    if (isObject(stored) && isObject(before.json) && isObject(after.json))
      return this.#mergeMembers(stored, before, after);
    if (before.text === after.text && keepsObjects(before, after)) {
      for (const node of before.walk()) node.isContinued = true;
      return stored;
    }

    // Only objects and arrays have parts that the model may have omitted.
    const hasParts = Array.isArray(stored) && stored.some(item => isObject(item) || Array.isArray(item));
    const areArrays = Array.isArray(before.json) && Array.isArray(after.json);
    return hasParts && areArrays && before.storedItems.length > 0 ? this.#mergeItems(before, after) : this.#add(after);
  }

  /** A new value can contain elements that the edit has moved into it. */
  #add(after: JsonNode): unknown {
    if (after.items.length > 0) return after.items.map(item => this.#merge(undefined, item));
    if (!isObject(after.json)) return after.json;

    this.#hasNewObject = true;
    return Object.fromEntries([...after.members].map(([name, member]) => [name, this.#merge(undefined, member)]));
  }

  #mergeMembers(stored: object, before: JsonNode, after: JsonNode): unknown {
    const members = new Map<string, unknown>(Object.entries(stored));
    for (const name of before.members.keys()) if (!after.members.has(name)) members.delete(name);

    for (const [name, member] of after.members) {
      const old = before.members.get(name);
      if (members.has(name) || old?.text !== member.text) members.set(name, this.#merge(old, member));
      // A member that was absent stays so, although the model writes it as null.
      else if (member.json !== null) members.set(name, member.json);
    }
    return Object.fromEntries(members);
  }

  #mergeItems(before: JsonNode, after: JsonNode): unknown[] {
    const matching = new Matching(before.items, after.items, (old, successor) => this.#hasMoved(old, successor));
    const sources = new Map(matching.sources);

    // These pairs pass on no undeclared member. They only keep the stored digits of equal values.
    const added = matching.added();
    const spares = added.length > 0 ? matching.gone().filter(old => !old.isReused && old.isFullyDeclared) : [];
    for (const [item, spare] of zip(added, spares)) {
      sources.set(item, spare);
      this.#hasNewObject ||= item.isContainer;
    }

    return after.items.map(item => this.#merge(sources.get(item), item));
  }

  /** An element has moved if another has its position, and its id or value has not become rarer. */
  #hasMoved(old: JsonNode, successor: JsonNode): boolean {
    this.#elements ??= { before: elementsByLabel(this.before), after: elementsByLabel(this.after) };
    const { before, after } = this.#elements;
    const label = labelOf(old);

    return label !== labelOf(successor) && (after.get(label)?.length ?? 0) >= (before.get(label)?.length ?? 0);
  }
}

function labelOf(element: JsonNode): string {
  return element.id ? `id:${element.id}` : element.text;
}

function elementsByLabel(root: JsonNode): Map<string, JsonNode[]> {
  return groupBy(root.walk().filter(node => node.isElement), labelOf);
}

/** Equal JSON can hide an exchange of objects that differ only in their undeclared members. */
function keepsObjects(before: JsonNode, after: JsonNode): boolean {
  const { children } = before;
  return (after.origin ?? before) === before
    && after.children.every((child, at) => keepsObjects(children[at] ?? child, child));
}
