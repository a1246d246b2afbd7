import { groupBy } from "./collections.js";
import type { Matching } from "./matching.js";
import type { Profile } from "./profile.js";

/** A value that more changed elements have points to none of them. The limit keeps the search linear. */
const holdersMax = 16;

/** Checks the pairs of array elements that rest on their position against all other possible pairs. */
export class Rivals {
  readonly #matching: Matching;
  readonly #changed: Profile[];
  readonly #names: Set<string>;
  /** The resemblance of each such pair, under both of its elements. */
  readonly #fits = new Map<Profile, number>();
  readonly #holders: Map<string, { holder: Profile }[]>;

  constructor(matching: Matching) {
    this.#matching = matching;
    this.#changed = matching.untracedNew.filter(each => !matching.anchors.has(each));
    this.#names = new Set(this.#changed.flatMap(each => each.names));
    for (const item of this.#changed) {
      const source = matching.sources.get(item);
      if (source) this.#fits.set(item, source.resemblance(item)).set(source, source.resemblance(item));
    }

    const anchored = new Set(matching.anchors.values());
    const candidates = matching.untracedOld.filter(each => !anchored.has(each) && !each.node.isReused);
    const holdings = candidates.flatMap(holder => [...holder.values].map(value => ({ holder, value })));
    this.#holders = groupBy(holdings, each => each.value);
  }

  /** Returns the old elements for which another pairing is at least as plausible. */
  contested(): Profile[] {
    return this.#changed.flatMap(item => {
      const groups = [...item.values].map(value => this.#holders.get(value) ?? []);
      const holders = groups.filter(group => group.length <= holdersMax).flat().map(each => each.holder);
      const rivals = [...new Set(holders)].filter(rival => rival.position !== item.position)
        .filter(rival => this.#fitsBetter(rival, item) || this.#passesOnName(rival, item));

      const source = this.#matching.sources.get(item);
      return source && rivals.length > 0 ? [...rivals, source] : rivals;
    });
  }

  #fitsBetter(rival: Profile, item: Profile): boolean {
    const current = [rival, item].flatMap(each => this.#fits.get(each) ?? []);
    if (current.length === 0) return false;

    // After the same anchor, an insertion or a removal may have shifted the element, so a tie is enough.
    const mayHaveShifted = current.length === 1 && this.#matching.gaps.get(rival) === this.#matching.gaps.get(item);
    const advantage = rival.resemblance(item) - Math.max(...current);
    return advantage > 0 || (mayHaveShifted && advantage === 0);
  }

  /** Whether an element has taken the name of a rival, and another element has taken its own. */
  #passesOnName(rival: Profile, item: Profile): boolean {
    const passed = this.#matching.sources.get(item)?.name;
    if (passed === undefined) return false;

    const areUnique = this.#matching.isUnique(rival.name) && this.#matching.isUnique(passed);
    return areUnique && item.names.includes(rival.name) && !item.names.includes(passed) && this.#names.has(passed);
  }
}
