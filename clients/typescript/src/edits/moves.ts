import { groupBy, single } from "./collections.js";
import type { JsonNode } from "./json-node.js";
import type { Matching } from "./matching.js";
import { Profile, type Paths } from "./profile.js";

/** Refuses an edit that may have moved a copy of an element, which would leave the undeclared members behind. */
export class Moves {
  /** The removed elements, and those that only their position has paired with a successor. */
  readonly #missing: Profile[] = [];
  readonly #added: JsonNode[] = [];
  /** Whether an object has left its array. A copy with a missing element's name may then have moved too. */
  #hasMovedObjects = false;

  noteAdded(node: JsonNode): void {
    this.#added.push(node);
  }

  noteArray(matching: Matching): void {
    for (const old of matching.gone()) {
      if (old.node.isReused) this.#hasMovedObjects = true;
      else this.#missing.push(old);
    }

    for (const [item, old] of matching.sources) {
      if (matching.anchors.has(item) || old.isAnonymous || item.names.includes(old.name)) continue;
      this.#missing.push(old);
      this.#added.push(item.node);
    }
  }

  /** Throws an `UnclearElementError` if an element with undeclared members reappears elsewhere in the record. */
  check(before: JsonNode, paths: Paths): void {
    if (this.#added.length === 0 || this.#missing.length === 0) return;

    const originals = before.walk().filter(node => node.members.size > 0).map(node => new Profile(node, paths));
    const keys = groupBy(originals, each => each.key);
    const added = this.#added.map(node => new Profile(node, paths));
    const [addedKeys, addedLabels] = [new Set(added.map(each => each.key)), new Set(added.map(label))];
    const suspectNames = new Set(this.#hasMovedObjects ? added.map(each => each.name) : []);

    for (const old of this.#missing) {
      const hasMovedId = old.id && single(keys.get(old.key)) && addedKeys.has(old.key);
      if (hasMovedId || addedLabels.has(label(old)) || suspectNames.has(old.name)) old.node.requireDeclared();
    }
  }
}

/** Each array may number its own elements, so an id counts together with the name. */
function label(profile: Profile): string {
  return profile.id ? `${profile.key},${profile.name}` : profile.key || profile.node.text;
}
