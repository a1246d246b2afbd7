import { unclearElements } from "./edits/ambiguity.js";
import { isObject } from "./edits/collections.js";
import { linkOrigins } from "./edits/identity.js";
import type { JsonNode } from "./edits/json-node.js";
import { Matching } from "./edits/matching.js";
import { Moves } from "./edits/moves.js";
import { Profile, type Paths } from "./edits/profile.js";
import { UnclearElementError } from "./edits/undeclared.js";
import { parseVerbatim, stringifyJson } from "./json.js";

/**
 * Applies the changes that a program has made to its model of a record, and keeps the rest of the record. `before` and
 * `after` are the JSON of the model. They lack the members that the model does not declare.
 */
export function applyEdit(key: string, stored: string, before: JsonNode, after: JsonNode): string {
  before.record = parseVerbatim(stored);
  linkOrigins(before, after);

  try {
    return stringifyJson(new Merger().mergeRecord(before, after));
  } catch (cause) {
    if (!(cause instanceof UnclearElementError)) throw cause;
    throw new TypeError(`The edit of the key '${key}' is refused, because it is unclear which array element keeps the `
      + `field '${cause.message}', which the codec does not read. Declare that field, change the elements instead of `
      + "copying them, or remove, add and change elements in separate edits.", { cause });
  }
}

class Merger {
  readonly #paths: Paths = new Map();
  readonly #moves = new Moves();

  mergeRecord(before: JsonNode, after: JsonNode): unknown {
    const merged = this.#merge(before, after);
    this.#moves.check(before, this.#paths);
    return merged;
  }

  /** Returns the JSON to store. The origin of an object takes precedence over the counterpart in its place. */
  #merge(counterpart: JsonNode | undefined, after: JsonNode): unknown {
    const before = after.origin ?? counterpart;
    const stored = before?.stored;
    if (!before || stored === undefined) return this.#add(after);

    if (isObject(stored) && isObject(before.json) && isObject(after.json))
      return this.#mergeMembers(stored, before, after);
    if (before.text === after.text && keepsObjects(before, after)) return stored;

    // Only objects and arrays have parts that the model may have omitted.
    const hasParts = Array.isArray(stored) && stored.some(item => isObject(item) || Array.isArray(item));
    const areArrays = Array.isArray(before.json) && Array.isArray(after.json);
    return hasParts && areArrays && before.storedItems.length > 0 ? this.#mergeItems(before, after) : this.#add(after);
  }

  /** A new value can contain elements that the edit has moved into it. */
  #add(after: JsonNode): unknown {
    if (after.items.length > 0) return after.items.map(item => this.#merge(undefined, item));
    if (after.members.size === 0) return after.json;

    this.#moves.noteAdded(after);
    return Object.fromEntries([...after.members].map(([name, member]) => [name, this.#merge(undefined, member)]));
  }

  #mergeMembers(stored: object, before: JsonNode, after: JsonNode): unknown {
    const members = new Map<string, unknown>(Object.entries(stored));
    for (const name of before.members.keys()) if (!after.members.has(name)) members.delete(name);

    for (const [name, member] of after.members) {
      const old = before.members.get(name);
      // A member that was absent stays so, although the model writes it as null.
      if (members.has(name) || member.json !== null || old?.json !== null) members.set(name, this.#merge(old, member));
    }
    return Object.fromEntries(members);
  }

  #mergeItems(before: JsonNode, after: JsonNode): unknown[] {
    const profilesOf = (array: JsonNode): Profile[] => array.items.map(item => new Profile(item, this.#paths));
    const matching = new Matching(profilesOf(before), profilesOf(after));
    const unclear = unclearElements(matching);
    for (const { node } of unclear) node.requireDeclared();
    this.#moves.noteArray(matching);

    // The unclear elements have no undeclared members, so these pairs only keep the stored form of equal values.
    const spare = matching.gone().filter(each => unclear.has(each));
    const spareSources = new Map(matching.added().slice(0, spare.length).map((item, rank) => [item, spare[rank]]));
    for (const { node } of spareSources.keys()) this.#moves.noteAdded(node);

    return matching.current.map(item =>
      this.#merge((matching.sources.get(item) ?? spareSources.get(item))?.node, item.node));
  }
}

/** Equal JSON can hide an exchange of objects that differ only in their undeclared members. */
function keepsObjects(before: JsonNode, after: JsonNode): boolean {
  const { children } = before;
  return (after.origin ?? before) === before
    && after.children.every((child, at) => keepsObjects(children[at] ?? child, child));
}
