// Finds the element that each element of an edited array continues. docs/guide/records.md has the rules.
import { groupBy, single } from "./collections.js";
import type { Profile } from "./profile.js";
import { findRenumbered, isRenumberedInPlace, type Pairs } from "./renumbering.js";

/** Pairs the elements before an edit with those after it, from the strongest evidence to the weakest. */
export class Matching {
  readonly sources: Pairs = new Map();
  /** The pairs that do not rest on their position. */
  readonly anchors: Pairs;
  /** The elements that the identity of the objects has not decided. */
  readonly untracedOld: Profile[];
  readonly untracedNew: Profile[];
  /** The old elements whose ids and other values point to different elements. */
  readonly renumbered: Set<Profile>;
  readonly hasShrunk: boolean;
  /** Whether the edit may have done nothing but change and append elements. */
  readonly isInPlace: boolean;
  /** Two elements with the same gap follow the same anchor. */
  readonly gaps = new Map<Profile, number>();
  /** The number of old elements that have each value or name. */
  readonly #holders = new Map<string, number>();

  constructor(readonly old: Profile[], readonly current: Profile[]) {
    this.hasShrunk = current.length < old.length;
    for (const value of old.flatMap(each => [...new Set([...each.values, each.name])]))
      this.#holders.set(value, (this.#holders.get(value) ?? 0) + 1);

    this.#matchObjects();
    this.untracedOld = this.gone();
    this.untracedNew = this.added();

    this.#matchRenumberedInPlace();
    this.renumbered = this.#matchKeys();
    this.#matchEquals();

    this.anchors = new Map(this.sources);
    this.isInPlace = !this.hasShrunk && this.#keepsPositions();
    this.#findGaps();
    this.#matchPositions();
  }

  gone(): Profile[] {
    const kept = new Set(this.sources.values());
    return this.old.filter(each => !kept.has(each));
  }

  added(): Profile[] {
    return this.current.filter(each => !this.sources.has(each) && !each.node.origin);
  }

  /** Whether exactly one old element has the value or the name. */
  isUnique(value: string): boolean {
    return this.#holders.get(value) === 1;
  }

  #keepsPositions(): boolean {
    return [...this.sources].every(([item, source]) => item.position === source.position);
  }

  #matchObjects(): void {
    const profiles = new Map(this.old.map(each => [each.node, each]));
    for (const item of this.current) {
      const source = item.node.origin && profiles.get(item.node.origin);
      if (source) this.sources.set(item, source);
    }
  }

  #matchRenumberedInPlace(): void {
    const arePlacesFree = this.untracedOld.length === this.untracedNew.length
      && this.untracedOld.every((each, rank) => each.position === this.untracedNew[rank]?.position);
    if (arePlacesFree && isRenumberedInPlace(this.old, this.current))
      this.#matchInOrder(this.untracedOld, this.untracedNew);
  }

  #matchKeys(): Set<Profile> {
    const olds = groupBy(this.gone(), each => each.key);
    const pairs: Pairs = new Map();
    for (const [key, items] of groupBy(this.added(), each => each.key)) {
      const [item, source] = [single(items), single(olds.get(key))];
      if (key && item && source) pairs.set(item, source);
    }

    const renumbered = findRenumbered(this.old, this.current, pairs);
    const sources = new Set(renumbered.values());
    for (const [item, source] of pairs) {
      const isContradicted = renumbered.has(item) || sources.has(source);
      if (!isContradicted && (source.id || keepsFirstMember(source, item))) this.sources.set(item, source);
    }
    return sources;
  }

  #matchEquals(): void {
    const news = groupBy(this.added(), each => each.node.text);

    for (const [text, twins] of groupBy(this.gone(), each => each.node.text)) {
      const copies = news.get(text) ?? [];
      // If the number of equal elements has changed, those that stayed in their positions come first.
      const places = new Set(twins.length === copies.length ? [] : twins.map(each => each.position));
      const staying = new Set(copies.map(each => each.position).filter(position => places.has(position)));
      for (const stays of [true, false]) {
        const belongs = (each: Profile): boolean => staying.has(each.position) === stays;
        this.#matchInOrder(twins.filter(belongs), copies.filter(belongs));
      }
    }
  }

  #matchInOrder(sources: Profile[], items: Profile[]): void {
    items.forEach((item, rank) => {
      const source = sources[rank];
      if (source) this.sources.set(item, source);
    });
  }

  #findGaps(): void {
    const anchored = new Set(this.anchors.values());
    let gap = -1;
    for (const each of this.old) this.gaps.set(each, gap = anchored.has(each) ? each.position : gap);

    gap = -1;
    for (const each of this.current) this.gaps.set(each, gap = this.anchors.get(each)?.position ?? gap);
  }

  #matchPositions(): void {
    const added = new Map(this.added().map(each => [each.position, each]));
    for (const source of this.gone()) {
      const item = added.get(source.position);
      if (item && this.#isChangedCopy(source, item)) this.sources.set(item, source);
    }
  }

  #isChangedCopy(old: Profile, item: Profile): boolean {
    const keepsOwnName = item.names.includes(old.name) && this.isUnique(old.name);
    if (old.hasOtherId(item)) return !this.hasShrunk && (keepsOwnName || (this.isInPlace && old.hasSameValues(item)));
    if (keepsOwnName || old.node.isReused || this.hasShrunk) return keepsOwnName;

    if (this.isInPlace) {
      const hasOnlyPosition = old.isAnonymous && item.isAnonymous && this.current.length === this.old.length;
      return hasOnlyPosition || old.countShared(item) > 0;
    }
    return old.significant.some(value => item.values.has(value) && this.isUnique(value));
  }
}

/** A number in the first place, such as that of a line, may be the true identity. */
function keepsFirstMember(old: Profile, item: Profile): boolean {
  const first = old.node.children.find(member => member.json !== null);
  return !first || first.isContainer || first.text === item.node.members.get(String(first.step))?.text;
}
